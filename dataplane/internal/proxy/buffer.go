package proxy

import (
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

var errResponseTooLarge = fmt.Errorf("the body is larger than %d bytes", pdk.MaxBufferedResponse)

// hasResponsePhase reports whether a plugin has to see the whole response before the client does.
func (resp *clientResponse) hasResponsePhase(x *pdk.Exchange) bool {
	return x.Upstream.BufferResponse && slices.ContainsFunc(resp.rc.plugins, func(i *plan.Instance) bool { return i.Phases.Response != nil })
}

// buffer takes over the result of the upstream call. If a plugin asked for the whole response, it reads
// that and runs the response phases.
func (resp *clientResponse) buffer(x *pdk.Exchange) forward.Outcome {
	resp.upstreamBody = x.Response.Body
	shed := resp.rc.p.errors.ShedIfOverloaded(x)
	if shed || !x.Upstream.BufferResponse {
		return forward.ResponseReady
	}
	result := resp.readBody(x)
	if result == forward.ResponseReady {
		resp.processBuffered(x)
	}
	return result
}

// readBody reads the whole response body before the header filters run. A body that is too large
// is streamed, unless a response phase has to see it.
func (resp *clientResponse) readBody(x *pdk.Exchange) forward.Outcome {
	rc := resp.rc
	r := &x.Response
	if x.Source != pdk.SourceUpstream || resp.isGRPCStream(x) {
		x.Upstream.BufferResponse = false
		return forward.ResponseReady
	}
	if r.Body == nil {
		return forward.ResponseReady
	}

	body, err := x.ReadAll(bufferingReader{x}, r.ContentLength, pdk.MaxBufferedResponse)
	if shed := rc.p.errors.ShedIfOverloaded(x); shed {
		return forward.ResponseReady
	}
	switch tooLarge := errors.Is(err, pdk.ErrBodyTooLarge); {
	case err == nil:
		r.Buffered = body
		r.Body = nil
		r.ContentLength = int64(len(body))
	case errors.Is(err, pdk.ErrOpenStream):
		r.Header.Reset()
		_ = x.RefuseStream() // the result is the same error as err
	case tooLarge && resp.hasResponsePhase(x):
		resp.reject(x, errResponseTooLarge)
	case tooLarge:
		rc.p.log.Warn("response is too large to buffer", "request_id", strings.Clone(x.ID), "limit", pdk.MaxBufferedResponse)
		x.Upstream.BufferResponse = false
		r.Body = &prefixedBody{prefix: body, rest: r.Body}
	case rc.upstream.ClientGone():
		return forward.ClientLeft
	default:
		rc.p.log.Warn("upstream failed", "request_id", strings.Clone(x.ID), "address", rc.upstream.Target(), "step", "body", "error", err)
		r.UpstreamStatus = 0
		status := 502
		if rc.upstream.Deadlines.TryExpired() {
			status = 504
		}
		resp.bodyFailed = true
		rc.p.errors.FailGateway(x, status, "read the response body: "+rc.upstream.DescribeBodyFailure(x, err))
	}
	return forward.ResponseReady
}

// bufferingReader reads a response body for buffering. It fails with pdk.ErrOpenStream on an open gRPC
// stream, whose client may be waiting for a message before it sends more.
type bufferingReader struct{ x *pdk.Exchange }

// Read implements pdk.Body.
func (b bufferingReader) Read(p []byte) (int, error) {
	n, err := b.x.Response.Body.Read(p)
	if err == nil && n > 0 && b.x.IsOpenStream() && strings.HasPrefix(b.x.Response.Header.Get("Content-Type"), "application/grpc") {
		err = pdk.ErrOpenStream
	}
	return n, err
}

// isGRPCStream reports whether the response is a gRPC stream, which may never end and is therefore not
// buffered. If a plugin has a response phase, the route must also be a gRPC route. Otherwise a client
// could bypass that plugin by sending a gRPC request.
func (resp *clientResponse) isGRPCStream(x *pdk.Exchange) bool {
	isGRPC := strings.HasPrefix(x.Upstream.Scheme, "grpc") && strings.HasPrefix(x.Response.Header.Get("Content-Type"), "application/grpc")
	if !isGRPC {
		return false
	}
	return resp.rc.route.GRPC != 0 || !resp.hasResponsePhase(x)
}

// reject replaces a response that the response phases cannot inspect with a 502.
func (resp *clientResponse) reject(x *pdk.Exchange, err error) {
	resp.rc.p.log.Error("cannot pass the response to a plugin's response phase", "request_id", strings.Clone(x.ID), "error", err)
	resp.rc.p.errors.FailGateway(x, 502, "cannot pass the response to a plugin: "+err.Error())
}

// processBuffered runs the response phases on a buffered response. The body is decompressed
// first, so that a client cannot hide it from plugins by requesting compression. If the plugins leave
// the body unchanged, the original compressed bytes are sent.
func (resp *clientResponse) processBuffered(x *pdk.Exchange) {
	if x.Source != pdk.SourceUpstream || !resp.hasResponsePhase(x) {
		return
	}

	r := &x.Response
	codings := payload.Codings(r.Header.Fields())
	if len(codings) == 0 || len(r.Buffered) == 0 {
		resp.runResponsePhases()
		return
	}

	encoded := r.Buffered
	decoded, err := payload.DecodeFor(x, &r.Header, encoded, pdk.MaxBufferedResponse)
	var charge pdk.Reservation
	_ = charge.Update(x, int64(cap(decoded))) // ShedIfOverloaded handles a failure
	if resp.rc.p.errors.ShedIfOverloaded(x) {
		return
	}
	if errors.Is(err, pdk.ErrBodyTooLarge) {
		err = errResponseTooLarge
	}
	if err != nil {
		resp.reject(x, err)
		return
	}

	r.Header.Del("Content-Encoding")
	setBufferedBody(x, decoded)
	seed := maphash.MakeSeed()
	sum := maphash.Bytes(seed, decoded) // detect changes by hash, because a Go plugin may edit the body in place
	resp.runResponsePhases()
	if !x.Exited() && r.Body == nil && !r.Header.Has("Content-Encoding") && maphash.Bytes(seed, r.Buffered) == sum {
		r.Header.Set("Content-Encoding", strings.Join(codings, ", "))
		setBufferedBody(x, encoded)
		_ = charge.Update(x, 0) // shrinking cannot fail
	}
}

func setBufferedBody(x *pdk.Exchange, body []byte) {
	r := &x.Response
	r.Buffered = body
	r.ContentLength = int64(len(body))
	if r.Header.Has("Content-Length") {
		r.Header.Set("Content-Length", x.Text.Int(r.ContentLength))
	}
}

func (resp *clientResponse) runResponsePhases() {
	rc := resp.rc
	rc.timing.BeginStep("response")
	defer rc.timing.EndStep()

	for _, i := range rc.plugins {
		if i.Phases.Response == nil {
			continue
		}

		if rc.timing != nil {
			rc.timing.BeginPlugin(i)
		}

		ok := rc.runPhase(i, i.Phases.Response)
		if rc.timing != nil {
			rc.timing.EndPlugin()
		}
		if !ok {
			return
		}
	}
}

// prefixedBody is a partly read body. It returns the bytes already read, then the rest.
type prefixedBody struct {
	prefix []byte
	rest   pdk.Body
}

// Read implements pdk.Body.
func (b *prefixedBody) Read(p []byte) (int, error) {
	if len(b.prefix) > 0 {
		n := copy(p, b.prefix)
		b.prefix = b.prefix[n:]
		return n, nil
	}
	return b.rest.Read(p)
}
