package subrequest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// Call is the Responder of a request that a plugin sends to the node's own routes. It is served in
// its own goroutine, and shares no memory with the plugin's exchange, which may end first.
type Call struct {
	respond.ContextClient
	// Exchange is the request to serve.
	Exchange *pdk.Exchange

	// response receives the response when its headers are ready. It is closed when the request ends.
	response chan *http.Response
	body     *io.PipeWriter
	reader   *io.PipeReader
	// result is what the body's reader gets after the last byte.
	result error
}

// NewCall returns the Call for r, which a plugin sends for the request from. realIPHeader is the node's setting.
func NewCall(r *http.Request, from *pdk.Request, realIPHeader string) (*Call, error) {
	ctx := r.Context()
	reader, writer := io.Pipe()
	context.AfterFunc(ctx, func() { // package relay always cancels it
		writer.CloseWithError(context.Cause(ctx))
		if r.Body != nil {
			_ = r.Body.Close()
		}
	})

	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	x, err := newExchange(r, from, realIPHeader)
	if err != nil {
		return nil, err
	}

	return &Call{
		ContextClient: respond.ContextClient{Context: ctx},
		Exchange:      x,
		response:      make(chan *http.Response, 1),
		body:          writer,
		reader:        reader,
		result:        io.ErrUnexpectedEOF,
	}, nil
}

// Await waits for the response's headers.
func (s *Call) Await() (*http.Response, error) {
	ctx := s.Context
	select {
	case response := <-s.response:
		if response != nil {
			response.Body = s.reader
			return response, nil
		}
	case <-ctx.Done():
	}
	return nil, cmp.Or(context.Cause(ctx), errors.New("the route did not respond"))
}

// Finish tells the plugin that the request has ended.
func (s *Call) Finish() {
	close(s.response)
	s.body.CloseWithError(s.result)
}

// requestOnConnectionOf returns a request for target that has the addresses and TLS state of from.
func requestOnConnectionOf(from *pdk.Request, target string) pdk.Request {
	path, query, hasQuery := strings.Cut(target, "?")
	return pdk.Request{
		RawPath:        path,
		RawQuery:       query,
		HasQuery:       hasQuery,
		Proto:          11,
		Scheme:         strings.Clone(from.Scheme),
		Peer:           from.Peer,
		Client:         from.Client,
		Disputed:       from.Disputed,
		Local:          from.Local,
		ProxyHeader:    from.ProxyHeader,
		SNI:            strings.Clone(from.SNI),
		TLSVersion:     from.TLSVersion,
		TLSCipher:      from.TLSCipher,
		ClientChain:    from.ClientChain,
		ClientVerified: from.ClientVerified,
		PrivatePools:   from.PrivatePools,
	}
}

// newExchange returns an exchange for r, as if it had arrived on the client's connection.
func newExchange(r *http.Request, from *pdk.Request, realIPHeader string) (*pdk.Exchange, error) {
	if from.IsStream() {
		return nil, errors.New("a stream cannot call HTTP routes")
	}

	target := strings.Clone(r.URL.RequestURI())
	x := &pdk.Exchange{Request: requestOnConnectionOf(from, target)}
	q := &x.Request
	q.Method = strings.Clone(cmp.Or(r.Method, http.MethodGet))
	q.Host = strings.Clone(cmp.Or(r.Host, r.URL.Host, from.Host))
	if !message.ValidMethod(q.Method) || !httpguts.ValidHostHeader(q.Host) || !message.ValidTarget(target) || target[0] != '/' {
		return nil, errors.New("invalid method, host or path")
	}

	configured := relay.ToolOf(r.Context()).Headers
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		if isOtherSpelling(name, configured) {
			continue
		}
		for _, value := range r.Header[name] {
			if !message.ValidName(name) || !message.ValidValue(value) {
				return nil, fmt.Errorf("invalid header %q", name)
			}
			if !headers.DescribesConnection(name, realIPHeader) {
				q.Header.Add(strings.Clone(name), strings.Clone(value))
			}
		}
	}

	if from.Trusted || from.ForwardedProto != from.Scheme { // the ingress_nginx filter may have trusted the peer
		q.Header.Set("X-Forwarded-Proto", strings.Clone(from.ForwardedProto))
		q.Header.Set("X-Forwarded-Port", strconv.Itoa(from.ForwardedPort))
	}
	if r.URL.Scheme == "https" && from.ForwardedProto != "https" {
		q.Scheme = "https"
		q.Header.Del("X-Forwarded-Proto")
	}

	if r.Body != nil && r.Body != http.NoBody {
		q.Body = r.Body
		q.ContentLength = cmp.Or(r.ContentLength, -1)
	}
	if q.ContentLength > 0 {
		q.Header.Set("Content-Length", x.Text.Int(q.ContentLength))
	}
	return x, nil
}

// isOtherSpelling reports whether name, which may come from the client, passes for one of the configured names without being one.
func isOtherSpelling(name string, configured []string) bool {
	isConfigured := slices.ContainsFunc(configured, func(own string) bool { return pdk.EqualFold(own, name) })
	return !isConfigured && auth.MatchesHeader(name, configured...)
}

// Send implements Responder.
func (s *Call) Send(x *pdk.Exchange, filter func(chunk []byte, last bool) ([]byte, error)) error {
	r := &x.Response
	header := http.Header{}
	for _, f := range r.Header.Fields() {
		header.Add(strings.Clone(f.Name), strings.Clone(f.Value))
	}
	relay.RemoveHopByHopHeaders(header)
	s.response <- &http.Response{StatusCode: r.Status, Header: header, ContentLength: r.ContentLength}
	r.HeadSent = true
	if x.Request.Method == http.MethodHead || r.Status == http.StatusNoContent || r.Status == http.StatusNotModified {
		s.result = nil
	} else {
		s.result = s.sendBody(r, filter)
	}
	return s.result
}

func (s *Call) sendBody(r *pdk.Response, filter func(chunk []byte, last bool) ([]byte, error)) error {
	write := func(chunk []byte, last bool) (err error) {
		if filter != nil && (last || len(chunk) > 0) {
			if chunk, err = filter(chunk, last); err != nil {
				return &respond.SendError{Upstream: true, Err: err}
			}
		}
		if len(chunk) == 0 {
			return nil
		}
		n, err := s.body.Write(chunk)
		r.Sent += int64(n)
		r.Bytes += int64(n)
		return err
	}

	body := r.Body
	if body == nil {
		body = bytes.NewReader(r.Buffered)
	}
	buffer := make([]byte, 16<<10)
	for {
		n, readErr := body.Read(buffer)
		if err := write(buffer[:n], false); err != nil {
			return err
		}
		if readErr == io.EOF { //nolint:errorlint // a wrapped EOF is a truncated body
			return write(nil, true)
		}
		if readErr != nil {
			return &respond.SendError{Upstream: true, Err: readErr}
		}
	}
}

// Informational implements Responder. The caller gets only the final response.
func (*Call) Informational(int, *pdk.Header) error { return nil }

// Hijack implements Responder.
func (*Call) Hijack(*pdk.Exchange) (net.Conn, []byte, error) {
	return nil, nil, errors.New("a subrequest cannot be upgraded")
}

// Abort implements AbortableResponder, so that a subrequest ends when its own credential is revoked.
func (s *Call) Abort() { s.body.CloseWithError(io.ErrUnexpectedEOF) }
