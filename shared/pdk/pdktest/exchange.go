package pdktest

import (
	"cmp"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/budget"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Start is the default start time of an exchange.
var Start = time.Date(2026, 11, 23, 16, 15, 1, 0, time.UTC)

// Request describes a client request.
type Request struct {
	// Method is the request method. The default is GET.
	Method string
	// Path is the path and query. The default is "/".
	Path string
	// Header holds the headers, except Host, as name and value pairs. As in the gateway, identity headers are dropped.
	Header [][2]string
	// Host is the Host header. The default is proxy.test.
	Host string
	Body string
	// Chunked sends the body without Content-Length.
	Chunked bool
	// Proto is the HTTP version: 10, 11 or 20. The default is 11.
	Proto int
	// Client is the client's IP address. The default is 127.0.0.1.
	Client string
	// At is the arrival time of the request. The default is Start.
	At time.Time
	// MemoryBudget is the node's memory budget in bytes, of which one request may hold 75%; 0 means
	// no limit. A refused Reserve does not wait. Fill ignores it.
	MemoryBudget int64
}

// Response describes an upstream response.
type Response struct {
	// Status is the status code. The default is 200.
	Status int
	Header [][2]string
	Body   string
}

// Result is the outcome of an exchange.
type Result struct {
	// Status, Header and Body are the response that the client receives.
	Status int
	Header [][2]string
	Body   string
	// Called reports whether the upstream was called. If so, Upstream is the request that it received.
	Called   bool
	Upstream UpstreamRequest
	// Exchange is the exchange after its log phase. It has not been reset.
	Exchange *pdk.Exchange
	// Err is the first error that a phase returned.
	Err error
	// PeakReserved is the exchange's peak memory reservation, in bytes.
	PeakReserved int64
	// Aborted is true if the memory budget was exceeded after the response headers were sent. Body is
	// then what the client received before the abort.
	Aborted bool
	// Host holds what the access phase asked of the host.
	Host HostRecord
}

// UpstreamRequest is the request that the upstream receives.
type UpstreamRequest struct {
	Method, URL string
	Header      [][2]string
	Body        string
}

// Get returns the first value of a response header, or "".
func (r *Result) Get(name string) string { return firstHeaderValue(r.Header, name) }

// Get returns the first value of a request header, or "".
func (s *UpstreamRequest) Get(name string) string { return firstHeaderValue(s.Header, name) }

// Has reports whether the request has the header.
func (s *UpstreamRequest) Has(name string) bool {
	return slices.ContainsFunc(s.Header, func(l [2]string) bool { return pdk.EqualFold(l[0], name) })
}

func firstHeaderValue(lines [][2]string, name string) string {
	for _, l := range lines {
		if pdk.EqualFold(l[0], name) {
			return l[1]
		}
	}
	return ""
}

// NewExchange returns an exchange for r, with the route, service and view from the plugin's Options.
func (p *Plugin) NewExchange(r Request) *pdk.Exchange {
	x := new(pdk.Exchange)
	Fill(x, r)
	x.SetBudget(budget.New(budget.Options{Limit: cmp.Or(r.MemoryBudget, 1<<50)}))
	hostOf(x).o = p.o
	x.View = p.o.View
	x.Route = p.o.Route
	x.Service = p.o.Service
	return x
}

// Fill initializes x from r, reusing the memory that x already has.
func Fill(x *pdk.Exchange, r Request) {
	or := func(s, fallback string) string {
		if s == "" {
			return fallback
		}
		return s
	}

	hostOf(x).reset()
	path, query, hasQuery := strings.Cut(or(r.Path, "/"), "?")
	q := &x.Request
	q.Method = or(r.Method, "GET")
	q.Scheme = "http"
	q.Host = or(r.Host, "proxy.test")
	q.RawPath = path
	q.Path = urlpath.Normalize(path)
	q.RawQuery = query
	q.HasQuery = hasQuery
	q.Proto = 11
	if r.Proto != 0 {
		q.Proto = r.Proto
	}

	for _, l := range r.Header {
		q.Header.Add(l[0], l[1])
	}
	q.Header.DelReserved()
	q.Header.TrackEdits()
	if r.Body != "" {
		q.ContentLength = int64(len(r.Body))
		q.Body = strings.NewReader(r.Body)
		if r.Chunked {
			q.ContentLength = -1
		}
	}

	q.Client = netip.AddrPortFrom(netip.MustParseAddr(or(r.Client, "127.0.0.1")), 40000)
	q.Peer = q.Client
	q.Local = netip.MustParseAddrPort("127.0.0.1:8000")
	q.Port = 8000
	q.ForwardedProto = "http"
	q.ForwardedHost = q.Host
	q.ForwardedPort = 8000

	x.Upstream = pdk.Upstream{Scheme: "http", Method: q.Method, Path: path, RawQuery: query, HasQuery: hasQuery}
	x.ID = "0123456789abcdef0123456789abcdef"
	x.Start = r.At
	if x.Start.IsZero() {
		x.Start = Start
	}
}

// Do runs r through the plugin, with an upstream that responds with status 200 and the body "hello".
func (p *Plugin) Do(r Request) *Result {
	p.t.Helper()
	return p.DoWith(r, func(*pdk.Exchange) Response {
		return Response{Header: [][2]string{{"Content-Type", "text/plain"}}, Body: "hello"}
	})
}

// DoWith is like Do, but calls upstream to produce the response.
func (p *Plugin) DoWith(r Request, upstream func(x *pdk.Exchange) Response) *Result {
	p.t.Helper()
	return Run(p.t, p.NewExchange(r), []*Plugin{p}, upstream)
}

// Run runs x through a chain of plugins in descending order of priority, calling upstream to produce
// the response.
func Run(t testing.TB, x *pdk.Exchange, chain []*Plugin, upstream func(x *pdk.Exchange) Response) *Result {
	t.Helper()
	chain = slices.Clone(chain)
	slices.SortStableFunc(chain, func(a, b *Plugin) int { return b.Order - a.Order })
	r := &Result{Exchange: x}
	h := hostOf(x)
	h.chain = chain

	handleErr := func(err error) {
		x.ReleaseTemporary()
		if x.FailOverloaded() {
			return
		}
		if h.failIfCallsAborted() {
			return
		}
		if err == nil {
			return
		}
		if r.Err == nil {
			r.Err = err
		}
		_ = x.Fail(500, "")
	}

	for _, phase := range []func(p *Plugin) func(*pdk.Exchange) error{
		func(p *Plugin) func(*pdk.Exchange) error { return p.Phases.Rewrite },
		func(p *Plugin) func(*pdk.Exchange) error { return p.Phases.Access },
		func(*Plugin) func(*pdk.Exchange) error { return x.Serve },
		func(p *Plugin) func(*pdk.Exchange) error { return p.Phases.Serve },
	} {
		for _, p := range chain {
			if fn := phase(p); fn != nil && !x.Exited() {
				handleErr(fn(x))
				h.runRechecks(handleErr)
			}
		}
	}

	x.AccessDone = x.Start
	if !x.Exited() {
		h.runAfterAccess()
		h.runRechecks(handleErr)
	}
	r.Host = h.record

	if !x.Exited() {
		if x.Cache != nil {
			x.Cache.Prepare(x, true) // the upstream is always called in the foreground
		}
		var err error
		if r.Upstream, err = upstreamRequest(t, x); err != nil {
			_ = x.Fail(413, "") // never fails
			x.Source = pdk.SourceError
		}
	}

	if !x.Exited() {
		r.Called = true
		setUpstreamResponse(x, upstream(x))
		if !x.FailOverloaded() && x.Cache != nil {
			if respond := x.Cache.Substitute(x); respond != nil {
				x.Response.Header.Reset()
				respond()
			}
		}

		for _, p := range chain {
			if fn := p.Phases.Response; fn != nil && x.Upstream.BufferResponse && !x.Exited() {
				handleErr(fn(x))
			}
		}
	}

	cached := !x.Exited() && slices.ContainsFunc(chain, func(p *Plugin) bool { return p.Phases.Capture != nil })
	for i, p := range chain {
		if !cached || !p.Phases.SkipsCacheHits {
			continue
		}
		chain[i] = &Plugin{Phases: pdk.Phases{Log: p.Phases.Log}}
		if fn := p.Phases.HeaderFilter; fn != nil {
			handleErr(fn(x))
		}
		x.Response.Buffered = []byte(runBodyFilters(t, x, []*Plugin{p}))
		x.Response.Body = nil
	}

	for _, p := range chain {
		if fn := p.Phases.Capture; fn != nil && !x.Exited() {
			handleErr(fn(x))
		}
	}
	for _, p := range chain {
		if fn := p.Phases.HeaderFilter; fn != nil {
			handleErr(fn(x))
		}
	}
	x.ForbidSharing()

	r.Body = runBodyFilters(t, x, chain)
	r.Aborted = x.Overloaded() != nil
	r.Status = x.Response.Status
	for _, f := range x.Response.Header.Fields() {
		r.Header = append(r.Header, [2]string{f.Name, f.Value})
	}

	for _, p := range chain {
		if p.Phases.Log != nil {
			p.Phases.Log(x)
		}
	}
	if memory := x.Budget(); memory != nil {
		r.PeakReserved = memory.Stats().Peak
	}
	return r
}

// upstreamRequest returns the request that the upstream receives. The only error is pdk.ErrBodyTooLarge
// from a plugin's body reader.
func upstreamRequest(t testing.TB, x *pdk.Exchange) (UpstreamRequest, error) {
	t.Helper()
	s := UpstreamRequest{Method: x.Upstream.Method, URL: x.Upstream.Path, Body: string(x.Request.Buffered)}
	if x.Upstream.HasQuery {
		s.URL += "?" + x.Upstream.RawQuery
	}

	for _, f := range x.Request.Header.Fields() {
		s.Header = append(s.Header, [2]string{f.Name, f.Value})
	}

	if x.Request.Body != nil {
		b, err := io.ReadAll(x.Request.Body)
		if errors.Is(err, pdk.ErrBodyTooLarge) {
			return UpstreamRequest{}, err
		}
		if err != nil && x.Overloaded() == nil {
			t.Errorf("read request body: %v", err)
		}
		s.Body = string(b)
	}
	return s, nil
}

func setUpstreamResponse(x *pdk.Exchange, r Response) {
	x.Source = pdk.SourceUpstream
	x.Response.Status = r.Status
	if r.Status == 0 {
		x.Response.Status = 200
	}

	x.Response.UpstreamStatus = x.Response.Status
	x.UpstreamSent = x.Start
	x.UpstreamFirst = x.Start
	prior := x.Response.Header.Len()
	for _, l := range r.Header {
		x.Response.Header.Add(l[0], l[1])
	}

	x.SaveUpstreamHeader(prior)
	x.Response.ContentLength = int64(len(r.Body))
	if x.Upstream.BufferResponse {
		x.Response.Buffered = []byte(r.Body)
		_ = x.Reserve(int64(len(r.Body))) // Run handles an exceeded budget
		return
	}
	x.Response.Body = strings.NewReader(r.Body)
}

// runBodyFilters passes the response body through the body filters in small chunks.
func runBodyFilters(t testing.TB, x *pdk.Exchange, chain []*Plugin) string {
	t.Helper()
	all := x.Response.Buffered
	if x.Response.Body != nil {
		b, err := io.ReadAll(x.Response.Body)
		if err != nil && x.Overloaded() == nil {
			t.Errorf("read response body: %v", err)
		}
		all = b
	}
	if x.Request.Method == "HEAD" {
		return ""
	}

	var out []byte
	pass := func(chunk []byte, last bool) {
		for _, p := range chain {
			if x.Overloaded() != nil {
				return
			}
			if p.Phases.BodyFilter == nil {
				continue
			}

			before := string(chunk)
			next, err := p.Phases.BodyFilter(x, chunk, last)
			x.ReleaseTemporary()
			if x.Overloaded() != nil {
				return
			}

			if err != nil {
				t.Errorf("%s: body filter: %v", p.Name, err)
			}
			if p.Phases.KeepsBody && string(next) != before {
				t.Errorf("%s: KeepsBody, but %q became %q", p.Name, before, next)
			}
			chunk = next
		}
		out = append(out, chunk...)
	}

	for len(all) > 0 {
		n := min(len(all), 100)
		chunk := slices.Clone(all[:n])
		pass(chunk, false)
		clear(chunk) // catches filters that keep a chunk, which is valid only during the call
		all = all[n:]
	}
	pass(nil, true)
	return string(out)
}
