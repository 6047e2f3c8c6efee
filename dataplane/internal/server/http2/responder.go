package http2

import (
	"errors"
	"io"
	"strconv"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// responder writes the response of one stream.
type responder struct {
	e      *Engine
	s      Stream
	isHead bool // the request's method is HEAD
	// body is the client's data stream, and key is the Sec-WebSocket-Key that is sent to the upstream.
	// Both are set only for a WebSocket request.
	body *requestBody
	key  string
}

var _ proxy.AbortableResponder = (*responder)(nil)

// Abort implements proxy.AbortableResponder.
func (r *responder) Abort() { r.s.Reset(h2.Cancel) }

// Watch implements transport.Client.
func (r *responder) Watch(w h2.Watcher) bool { return r.s.Watch(w) }

// isConnectionHeader reports whether a header is connection-specific, which HTTP/2 and HTTP/3 forbid.
func isConnectionHeader(name string) bool {
	switch len(name) {
	case len("Connection"), len("Proxy-Connection"), len("Transfer-Encoding"), len("Upgrade"):
		return pdk.EqualFold(name, "Connection") || pdk.EqualFold(name, "Keep-Alive") || pdk.EqualFold(name, "Proxy-Connection") ||
			pdk.EqualFold(name, "Transfer-Encoding") || pdk.EqualFold(name, "Upgrade")
	}
	return false
}

// responseFields returns a function that emits the status and headers of a response, omitting the
// headers for which skip returns true. It adds a Date header to a final response that has none, and
// Content-Length unless length is negative. The returned function also adds the headers' HTTP/1 size to
// *size.
func responseFields(status int, header *pdk.Header, length int64, skip func(name string) bool, size *int64) h2.Fields {
	return func(add func(name, value string, secret bool)) {
		var digits [20]byte
		add(":status", string(strconv.AppendInt(digits[:0], int64(status), 10)), false)
		list := header.Fields()
		hasDate := status < 200
		for i := range list {
			f := &list[i]
			hasDate = hasDate || (len(f.Name) == len("Date") && pdk.EqualFold(f.Name, "Date"))
			if !isConnectionHeader(f.Name) && !skip(f.Name) {
				if !message.ValidName(f.Name) {
					continue
				}
				add(h2.LowerHeaderName(f.Name), message.EscapeValue(f.Value), false)
				*size += int64(len(f.Name) + len(f.Value) + len(": \r\n"))
			}
		}

		if !hasDate {
			add("date", message.Date(clock.Now()), false)
		}
		if length >= 0 {
			add("content-length", string(strconv.AppendInt(digits[:0], length, 10)), true)
		}
	}
}

func isContentLength(name string) bool {
	return len(name) == len("Content-Length") && pdk.EqualFold(name, "Content-Length")
}

// isBodyHeader reports whether a header describes a body, which 1xx responses do not have.
func isBodyHeader(name string) bool { return isContentLength(name) || pdk.EqualFold(name, "Trailer") }

// Send implements proxy.Responder.
func (r *responder) Send(x *pdk.Exchange, filter func(chunk []byte, last bool) ([]byte, error)) error {
	resp := &x.Response
	if r.body != nil && resp.Status/100 == 2 {
		resp.Status = 502 // a plugin's 2xx would complete the WebSocket handshake, which only Hijack may do
	}

	bodiless := r.isHead || resp.Status == 204 || resp.Status == 304
	if filter != nil && !bodiless && resp.Body == nil && len(resp.Buffered) == 0 && resp.Trailer.Len() == 0 {
		// Run the filter before sending the headers, so that they can end the stream if the body stays
		// empty. gRPC clients require such a trailers-only response for an immediate error.
		p, err := filter(nil, true)
		if err != nil {
			r.s.Reset(h2.InternalError)
			return &proxy.SendError{Upstream: true, Err: err}
		}
		resp.Buffered = p
		resp.ContentLength = int64(len(p))
		filter = nil
	}

	length := resp.ContentLength
	switch {
	case filter != nil:
	case resp.Buffered != nil:
		length = int64(len(resp.Buffered))
	case resp.Body == nil:
		length = 0
	}
	declaredLength := int64(-1)
	hasTrailers := resp.Trailer.Len() > 0
	isLocalHead := r.isHead && x.Source != pdk.SourceUpstream
	knowsLength := length >= 0 && (!bodiless || isLocalHead)
	if knowsLength && !hasTrailers {
		isEmptyGRPC := length == 0 && x.IsGRPC()
		if !isEmptyGRPC {
			declaredLength = length
		}
	}

	isEmpty := length == 0 && filter == nil && resp.Body == nil && !hasTrailers
	endStream := bodiless || isEmpty
	skip := isContentLength
	omitsBody := r.isHead || resp.Status == 304
	if omitsBody && declaredLength < 0 && resp.Status != 204 {
		skip = func(string) bool { return false } // keep the Content-Length that a GET would have
	}
	if err := r.s.WriteHeaders(responseFields(resp.Status, &resp.Header, declaredLength, skip, &resp.Bytes), endStream); err != nil {
		return &proxy.SendError{Err: err}
	}
	resp.HeadSent = true
	if endStream {
		return nil
	}

	if err := r.writeBody(resp, filter, length); err != nil {
		r.s.Reset(h2.InternalError) // so that the client cannot mistake a partial body for a complete one
		return err
	}

	var err error
	if resp.Trailer.Len() > 0 {
		err = r.s.WriteHeaders(func(add func(name, value string, secret bool)) {
			for _, f := range resp.Trailer.Fields() {
				if message.ValidName(f.Name) && !message.IsForbiddenTrailer(f.Name) {
					add(h2.LowerHeaderName(f.Name), message.EscapeValue(f.Value), false)
				}
			}
		}, true)
	} else {
		_, err = r.s.Write(nil, true, r.e.o.WriteTimeout)
	}
	if err != nil {
		return &proxy.SendError{Err: err}
	}
	return nil
}

const copyBufferSize = 32 << 10

var (
	errBodyTooShort = errors.New("body is shorter than Content-Length")
	errBodyTooLong  = errors.New("body is longer than Content-Length")
)

// readyReporter is a body that can report whether Read would block.
type readyReporter interface{ Ready() bool }

// writeBody writes the response body, whose expected length is remaining, or -1 if unknown.
func (r *responder) writeBody(resp *pdk.Response, filter func(chunk []byte, last bool) ([]byte, error), remaining int64) error {
	write := func(p []byte, last bool) error {
		if filter != nil {
			var err error
			if p, err = filter(p, last); err != nil {
				return &proxy.SendError{Upstream: true, Err: err}
			}
		}
		if remaining >= 0 {
			remaining -= int64(len(p))
			if remaining < 0 {
				return &proxy.SendError{Upstream: true, Err: errBodyTooLong}
			}
		}
		if len(p) == 0 {
			return nil
		}

		n, err := r.s.Write(p, false, r.e.o.WriteTimeout)
		resp.Bytes += int64(n)
		resp.Sent += int64(n)
		if err != nil {
			return &proxy.SendError{Err: err}
		}
		return nil
	}

	if resp.Body == nil {
		if err := write(resp.Buffered, false); err != nil {
			return err
		}
	} else if err := r.copyBody(resp.Body, remaining, write); err != nil {
		return err
	}

	if filter != nil {
		if err := write(nil, true); err != nil {
			return err
		}
	}
	if remaining > 0 {
		return &proxy.SendError{Upstream: true, Err: errBodyTooShort}
	}
	return nil
}

// copyBody passes a body to write as it arrives. It flushes before any read that may block on the upstream. A
// body of unknown length may stay idle for long, so it is awaited without a buffer.
func (r *responder) copyBody(body pdk.Body, length int64, write func(p []byte, last bool) error) error {
	reporter, _ := body.(readyReporter)
	for {
		if reporter == nil || !reporter.Ready() {
			r.s.Flush()
			if length < 0 {
				message.AwaitData(body)
			}
		}

		buf := rawio.GetBuffer(copyBufferSize)
		n, readErr := body.Read(*buf)
		var writeErr error
		if n > 0 {
			writeErr = write((*buf)[:n], false)
		}
		rawio.PutBuffer(buf)

		switch {
		case writeErr != nil:
			return writeErr
		case readErr == io.EOF: //nolint:errorlint // the error is never wrapped
			return nil
		case readErr != nil:
			return &proxy.SendError{Upstream: true, Err: readErr}
		}
	}
}

// Informational implements proxy.Responder.
func (r *responder) Informational(status int, header *pdk.Header) error {
	var size int64
	if err := r.s.WriteInterim(responseFields(status, header, -1, isBodyHeader, &size)); err != nil {
		return err
	}
	r.s.Flush()
	return nil
}
