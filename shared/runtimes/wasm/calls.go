package wasm

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// callResult is the result of a filter's HTTP call or foreign function call.
type callResult struct {
	token           uint32
	header, trailer []pdk.Field
	body            []byte
	// foreign is set for the result of a foreign function.
	foreign bool
}

// maxCallTime caps the timeout that a filter may set for an HTTP call.
const maxCallTime = 10 * time.Minute

// maxCallsInFlight bounds the calls in flight across all filters.
const maxCallsInFlight = 4096

// dispatcher sends the HTTP calls of filters.
type dispatcher struct {
	connect  func(ctx context.Context, network, address string) (net.Conn, error)
	r        *Runtime
	client   *http.Client
	tokens   atomic.Uint32
	inFlight atomic.Int64
}

// dialTarget holds the address to connect to and the TLS server name to verify.
type dialTarget struct{ address, serverName string }

type dialTargetKey struct{}

func (s *dispatcher) initForRuntime(r *Runtime) {
	s.r = r
	s.client = tlsclient.HTTP(tlsclient.HTTPOptions{
		Connect:      timeoutOrDefault(r.o.ConnectTimeout),
		Idle:         time.Minute,
		Verification: r.verification(),
		Roots:        r.o.Roots,
	})
	if t, ok := s.client.Transport.(*http.Transport); ok {
		s.connect = t.DialContext
		t.DialContext = s.dial
		t.DialTLSContext = s.dialTLS
	}
}

func (s *dispatcher) close() { s.client.CloseIdleConnections() }

var errResolve = errors.New("resolver failure")

// dial connects to the dialTarget in ctx, ignoring the host in the request URL.
func (s *dispatcher) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	target, _ := ctx.Value(dialTargetKey{}).(dialTarget)
	host, port, err := net.SplitHostPort(target.address)
	if err != nil {
		return nil, err
	}
	if s.r.o.Resolve != nil {
		ip, err := s.resolve(ctx, host)
		if err != nil {
			return nil, errResolve
		}
		host = ip.String()
	}
	conn, err := s.connect(ctx, network, net.JoinHostPort(host, port))
	if _, failed := errors.AsType[*net.DNSError](err); failed {
		return nil, errResolve
	}
	return conn, err
}

func (s *dispatcher) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	plain, err := s.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	target, _ := ctx.Value(dialTargetKey{}).(dialTarget)
	ctx, cancel := context.WithTimeout(ctx, timeoutOrDefault(s.r.o.ConnectTimeout))
	defer cancel()
	conn, err := tlsclient.Handshake(ctx, plain, s.r.verification().Config(target.serverName, s.r.o.Roots))
	if err != nil {
		return nil, fmt.Errorf("tls: %w", err)
	}
	return conn, nil
}

func (s *dispatcher) resolve(ctx context.Context, host string) (netip.Addr, error) {
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return ip.Unmap(), nil
	}
	if s.r.o.Resolve != nil {
		return s.r.o.Resolve(ctx, host)
	}
	list, err := dial.LookupHost(ctx, host)
	if err != nil || len(list) == 0 {
		return netip.Addr{}, errResolve
	}
	return netip.ParseAddr(list[0])
}

func timeoutOrDefault(d time.Duration) time.Duration {
	if d <= 0 {
		return time.Minute
	}
	return d
}

// httpCall implements proxy_http_call. It sends the request in the background, and the filter is called
// back with the response.
func httpCall(c *call) status {
	server, ok := c.stringArg(0)
	headerBytes, headersOK := c.bytesArg(2)
	body, bodyOK := c.bytesArg(4)
	if !ok || !headersOK || !bodyOK {
		return statusInvalidMemory
	}
	headers, ok := unmarshalHeaders(headerBytes)
	if !ok {
		return statusParseFailure
	}
	if !c.mayCallOut() {
		return c.fail("can only send HTTP dispatch during requests and in the background")
	}

	request, target, err := newRequest(server, headers, bytes.Clone(body))
	if err != nil {
		return c.fail("dispatch failed: " + err.Error())
	}
	timeout := min(time.Duration(c.arg(8))*time.Millisecond, maxCallTime)
	if timeout == 0 {
		timeout = timeoutOrDefault(c.i.m.r.o.ReadTimeout)
	}

	s := &c.i.m.r.calls
	filter := c.g.f.Name
	token := s.tokens.Add(1)
	memory := c.newMemoryAccount()
	if !memory.TryReserve(int64(len(body))) {
		return statusFailure
	}
	var origin relay.Origin
	if x := c.exchange(); x != nil {
		origin = relay.OriginOf(x)
	}

	started := c.runAsync(func(ctx context.Context) *callResult {
		defer memory.Reset() // release the reservation: the filter receives the response right after this returns
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		a, err := s.roundTrip(origin, memory, request.WithContext(context.WithValue(ctx, dialTargetKey{}, target)))
		if err != nil {
			s.r.log.Error("dispatch failed", "filter", filter, "server", server, "error", err)
			a = &callResult{header: []pdk.Field{{Name: ":dispatch_status", Value: dispatchStatus(err)}}}
		}
		a.token = token
		return a
	})
	if !started {
		memory.Reset()
		return statusFailure
	}
	return c.writeUint32(9, token)
}

// mayCallOut reports whether the filter may start an asynchronous call: in the background, or before the
// response phases of an exchange.
func (c *call) mayCallOut() bool {
	if c.g.run != nil && c.exchange() == nil {
		return false
	}
	return c.phase() <= phaseRequestBody
}

// newMemoryAccount returns a placeholder Exchange that is charged for the memory of an HTTP call. The real
// exchange cannot be used, because the call may outlive its request. Calls made outside a request have
// no budget.
func (c *call) newMemoryAccount() *pdk.Exchange {
	memory := new(pdk.Exchange)
	if x := c.exchange(); x != nil {
		memory.SetBudget(x.Budget())
		memory.Route = x.Route
		memory.Request.Client = x.Request.Client
	}
	return memory
}

// runAsync runs work in the background and calls the filter back with the result. It returns false if
// too many calls are in flight or the runtime is closed.
func (c *call) runAsync(work func(ctx context.Context) *callResult) bool {
	g := c.g
	r := c.i.m.r
	if c.isValidatingConfig() {
		return true // no calls are made during validation
	}
	if g.pending >= maxCalls || r.calls.inFlight.Load() >= maxCallsInFlight {
		r.log.Error("too many filter calls in flight", "filter", g.f.Name)
		return false
	}

	deliver := func(a *callResult) { g.runLocked(func() error { return g.deliverResult(a) }) }
	if g.run != nil {
		if g.results == nil {
			g.results = make(chan *callResult, maxCalls)
		}
		results := g.results
		deliver = func(a *callResult) { results <- a }
	}

	r.calls.inFlight.Add(1)
	started := r.runInBackground(func(ctx context.Context) {
		defer r.calls.inFlight.Add(-1)
		deliver(work(ctx))
	})
	if !started {
		r.calls.inFlight.Add(-1)
		return false
	}

	g.pending++
	return true
}

// newRequest builds the HTTP request for a filter's call and returns it with its dial target.
func newRequest(server string, headers []pdk.Field, body []byte) (r *http.Request, target dialTarget, err error) {
	var method, path, authority string
	scheme := "http"
	header := http.Header{}
	for _, l := range headers {
		switch name := strings.ToLower(l.Name); {
		case name == ":method":
			method = l.Value
		case name == ":path":
			path = l.Value
		case name == ":authority":
			authority = l.Value
		case name == ":scheme":
			scheme = l.Value
		case strings.HasPrefix(name, ":"), name == "host", name == "connection", name == "content-length", name == "transfer-encoding":
		default:
			header.Add(l.Name, l.Value)
		}
	}
	if scheme != "https" {
		scheme = "http"
	}

	switch {
	case method == "":
		return nil, target, errors.New("no :method")
	case !strings.HasPrefix(path, "/"):
		return nil, target, errors.New("no :path")
	case server == "":
		return nil, target, errors.New("no host")
	}
	if authority == "" {
		authority = server
	}

	target.address = withPort(server, scheme)
	r, err = http.NewRequest(method, scheme+"://"+target.address+path, bytes.NewReader(body))
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err
		}
		return nil, target, err
	}

	if scheme == "https" { // verify the certificate against the authority, not the address
		target.serverName, _, _ = net.SplitHostPort(withPort(authority, scheme))
		r.URL.Host = target.serverName + " " + target.address // the connection pool key must include both name and address
	}
	r.Header = header
	r.Host = authority
	if header.Get("User-Agent") == "" {
		r.Header["User-Agent"] = nil // suppresses Go's default User-Agent
	}
	return r, target, nil
}

func withPort(host, scheme string) string {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host
	}
	port := "80"
	if scheme == "https" {
		port = "443"
	}
	return net.JoinHostPort(strings.Trim(host, "[]"), port)
}

// roundTrip sends a request and reads the whole response.
func (s *dispatcher) roundTrip(origin relay.Origin, memory *pdk.Exchange, r *http.Request) (*callResult, error) {
	resp, err := origin.Send(r, s.client.Do)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // drop the URL from the error: it may contain client data
		}
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	body, err := memory.ReadAll(resp.Body, resp.ContentLength, maxBodyBytes)
	if err == nil {
		err = reserveGuestCopy(memory, len(body))
	}
	if errors.Is(err, pdk.ErrBodyTooLarge) {
		return nil, fmt.Errorf("the response is larger than %d bytes", maxBodyBytes)
	}
	if err != nil {
		return nil, err
	}

	header := append([]pdk.Field{{Name: ":status", Value: strconv.Itoa(resp.StatusCode)}}, headerFields(resp.Header)...)
	return &callResult{header: header, body: body, trailer: headerFields(resp.Trailer)}, nil
}

func headerFields(h http.Header) []pdk.Field {
	var out []pdk.Field
	for name, values := range h {
		for _, v := range values {
			out = append(out, pdk.Field{Name: strings.ToLower(name), Value: v})
		}
	}
	slices.SortStableFunc(out, func(a, b pdk.Field) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// dispatchStatus returns the :dispatch_status value for a failed call, using the strings that filters
// expect.
func dispatchStatus(err error) string {
	var network net.Error
	var unknown x509.UnknownAuthorityError
	var name x509.HostnameError
	var record tls.RecordHeaderError
	switch {
	case errors.Is(err, errResolve):
		return "resolver failure"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &network) && network.Timeout():
		return "timeout"
	case errors.As(err, &unknown), errors.As(err, &name), errors.As(err, &record), strings.Contains(err.Error(), "tls: "):
		return "tls handshake failure"
	case errors.As(err, &network), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "broken connection"
	}
	return "reader failure"
}

// callForeign implements proxy_call_foreign_function. The only function is Kong's resolve_lua, which
// resolves a host name.
func callForeign(c *call) status {
	name, ok := c.stringArg(0)
	host, hostOK := c.stringArg(2)
	if !ok || !hostOK {
		return statusInvalidMemory
	}
	if name != "resolve_lua" {
		c.i.log(levelError, "unknown foreign function "+name)
		return statusNotFound
	}

	if host == "" {
		return statusBadArgument
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return c.returnBytes(4, 5, ip.Unmap().AsSlice())
	}
	if !c.mayCallOut() {
		return c.fail("can only call resolve_lua during requests and in the background")
	}

	s := &c.i.m.r.calls
	started := c.runAsync(func(ctx context.Context) *callResult {
		ctx, cancel := context.WithTimeout(ctx, timeoutOrDefault(s.r.o.ConnectTimeout))
		defer cancel()
		ip, err := s.resolve(ctx, host)
		var address []byte
		if err == nil {
			address = ip.Unmap().AsSlice()
		}
		return &callResult{foreign: true, body: slices.Concat([]byte{byte(len(address))}, address, []byte(host))}
	})
	if !started {
		return statusFailure
	}
	return c.returnBytes(4, 5, nil) // the result arrives in a callback
}

// verification returns that of the servers that filters call.
func (r *Runtime) verification() tlsclient.Verification {
	return tlsclient.ByField("nginx_wasm_tls_verify_cert", r.o.Verify)
}
