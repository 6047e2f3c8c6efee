package subrequest

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/diagnose"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// Reroute is a request that a plugin has handed to another route. Unlike other subrequests, this one runs in its
// parent's goroutine and is released with it, so it can use the parent's strings, body and connection.
type Reroute struct {
	// Child is the request to serve.
	Child pdk.Exchange

	parent *pdk.Exchange
	by     *plan.Instance
}

// NewReroute returns a copy of x for the path and query in target. by is the plugin config that reroutes it.
func NewReroute(x *pdk.Exchange, by *plan.Instance, target string) *Reroute {
	from := &x.Request
	r := &Reroute{parent: x, by: by}
	q := &r.Child.Request
	*q = requestOnConnectionOf(from, target)
	q.Method = from.Method
	q.Host = from.Host
	q.Proto = from.Proto
	q.WebSocket = from.WebSocket
	q.Header.CopyFrom(&from.Header)
	q.Header.InheritEdits(&from.Header)
	q.Header.Del("Connection") // its list must not remove the headers that plugins have added since
	q.ContentLength = from.ContentLength
	q.Body = from.Body
	q.Buffered = from.Buffered
	return r
}

// AddGatewayHeaders sets the child's X-Sluice-Hops header, and "Connection: Upgrade" if the parent requests an upgrade.
func (r *Reroute) AddGatewayHeaders(hops string) {
	q := &r.Child.Request
	from := &r.parent.Request
	q.Header.Set(relay.HopsHeader, hops)
	if from.Header.HasToken("Connection", "upgrade") {
		q.Header.Set("Connection", "Upgrade")
	}
}

// Release implements pdk.Releaser.
func (r *Reroute) Release() { r.Child.Reset() }

// RelayHeaders gives the parent the child's status, headers and rule matches.
func (r *Reroute) RelayHeaders() {
	x := r.parent
	from := &r.Child.Response
	for _, f := range from.Header.Fields() {
		x.Response.Header.Del(f.Name)
	}
	for _, f := range from.Header.Fields() {
		x.Response.Header.Add(f.Name, f.Value)
	}
	x.ClearExit()
	_ = x.ExitBody(from.Status, "", nil) // always returns nil
	diagnose.AttributeExit(x, r.by, 0)
	x.Relayed = true
	from.HeadSent = true
	r.relayRuleMatches()
}

// relayRuleMatches gives the parent the child's matches, because the response's headers have the parent's ID. It
// skips those that the parent has, as when both routes run the same rules.
func (r *Reroute) relayRuleMatches() {
	for _, m := range r.Child.RuleMatches() {
		known := slices.ContainsFunc(r.parent.RuleMatches(), func(own pdk.RuleMatch) bool { return own.Rule == m.Rule && own.Part == m.Part })
		if !known {
			r.parent.AddRuleMatch(m)
		}
	}
}

// RelayResponse gives the parent the child's status, headers, body and trailers. If filter is not nil, it is applied to the body.
func (r *Reroute) RelayResponse(filter respond.Filter) {
	child := &r.Child
	x := r.parent
	from := &child.Response
	to := &x.Response
	r.RelayHeaders()

	// By default, the parent streams the child's body through the filter.
	body := &reroutedBody{source: from.Body, filter: filter, from: from, to: to}
	if from.Body == nil {
		body.source = bytes.NewReader(from.Buffered)
	}
	to.ContentLength = from.ContentLength
	to.Body = body

	switch {
	case x.Request.Method == http.MethodHead:
		// No body is sent, so report the length that a GET would have, or -1 if the upstream did not send it.
		if length, err := strconv.ParseInt(from.Header.Get("Content-Length"), 10, 64); err == nil {
			to.ContentLength = length
		} else if child.Source == pdk.SourceUpstream && from.Buffered == nil {
			to.ContentLength = -1
		}
	case from.Body != nil, from.Status == http.StatusNoContent, from.Status == http.StatusNotModified:
		// Keep the default: the body is already a stream, or the status has no body to measure.
	case filter == nil:
		// The body is in memory and needs no filtering, so hand over the buffer.
		to.Body = nil
		to.Buffered = from.Buffered
		to.ContentLength = int64(len(from.Buffered))
		to.Trailer.CopyFrom(&from.Trailer)
	case len(from.Buffered) == 0:
		// The body is empty, but the filter may add to it. Reading an empty source needs no buffer and returns
		// EOF at once, so fill(nil) makes the filter's final call and shows whether there is anything to send.
		body.fill(nil)
		if body.pending.Len() == 0 && body.err == io.EOF { //nolint:errorlint // a wrapped EOF is a truncated body
			to.Body = nil // gRPC needs the headers of an immediate error to end the stream
			to.ContentLength = 0
		}
	}
}

// reroutedBody is the child's response body after the child's filter, which may be nil.
type reroutedBody struct {
	source   pdk.Body
	filter   respond.Filter
	from, to *pdk.Response
	// pending is the unread part of one filtered chunk, and err what follows it.
	pending bytes.Buffer
	err     error
}

// Read implements pdk.Body.
func (b *reroutedBody) Read(p []byte) (int, error) {
	for b.pending.Len() == 0 && len(p) > 0 {
		if b.err != nil {
			return 0, b.err
		}
		b.fill(p)
	}
	return b.pending.Read(p)
}

// AwaitData waits for the body; see message.AwaitData.
func (b *reroutedBody) AwaitData() bool {
	return b.pending.Len() > 0 || b.err != nil || message.AwaitData(b.source)
}

// fill reads one chunk. After the last, it passes on the trailers.
func (b *reroutedBody) fill(scratch []byte) {
	var n int
	n, b.err = b.source.Read(scratch)
	if n > 0 {
		b.add(scratch[:n], false)
	}
	if b.err == io.EOF { //nolint:errorlint // a wrapped EOF is a truncated body
		b.add(nil, true)
		b.to.Trailer.CopyFrom(&b.from.Trailer)
	}
}

func (b *reroutedBody) add(chunk []byte, last bool) {
	if b.filter != nil {
		var err error
		if chunk, err = b.filter(chunk, last); err != nil {
			b.err = err
			return
		}
	}
	b.pending.Write(chunk)
}
