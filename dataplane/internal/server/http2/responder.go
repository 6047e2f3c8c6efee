package http2

import (
	"errors"
	"io"
	"strconv"

	"github.com/sluice-gateway/sluice/dataplane/internal/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/message"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// responder answers one stream.
type responder struct {
	e    *Engine
	s    Stream
	head bool // the request's method is HEAD
	// body of a stream that opens a WebSocket, nil for others, and the key that its
	// upstream has to prove.
	body *requestBody
	key  string
}

var _ proxy.Responder = (*responder)(nil)

// Watch implements transport.Client, which the proxy looks for.
func (r *responder) Watch(w h2.Watcher) bool { return r.s.Watch(w) }

// hop tells whether a field is about an HTTP/1 connection.
func hop(name string) bool {
	switch len(name) {
	case len("Connection"), len("Proxy-Connection"), len("Transfer-Encoding"), len("Upgrade"):
		return pdk.EqualFold(name, "Connection") || pdk.EqualFold(name, "Keep-Alive") || pdk.EqualFold(name, "Proxy-Connection") ||
			pdk.EqualFold(name, "Transfer-Encoding") || pdk.EqualFold(name, "Upgrade")
	}
	return false
}

// fields writes a status and the lines of a header, but for those that skip is true for, with a
// date unless it is interim. To size it adds what they would take in HTTP/1.
func fields(status int, header *pdk.Header, length int64, skip func(name string) bool, size *int64) h2.Fields {
	return func(add func(name, value string, secret bool)) {
		var digits [20]byte
		add(":status", string(strconv.AppendInt(digits[:0], int64(status), 10)), false)
		list, dated := header.Fields(), status < 200
		for i := range list {
			f := &list[i]
			dated = dated || len(f.Name) == len("Date") && pdk.EqualFold(f.Name, "Date")
			if !hop(f.Name) && !skip(f.Name) {
				if !message.ValidName(f.Name) {
					continue
				}
				add(h2.Lower(f.Name), message.PlainValue(f.Value), false)
				*size += int64(len(f.Name) + len(f.Value) + len(": \r\n"))
			}
		}
		if !dated {
			add("date", message.Date(clock.Now()), false)
		}
		if length >= 0 {
			add("content-length", string(strconv.AppendInt(digits[:0], length, 10)), true)
		}
	}
}

func isLength(name string) bool {
	return len(name) == len("Content-Length") && pdk.EqualFold(name, "Content-Length")
}

// ofFinal tells whether a field is about a body, which interim responses have none of.
func ofFinal(name string) bool { return isLength(name) || pdk.EqualFold(name, "Trailer") }

// Send implements proxy.Responder.
func (r *responder) Send(x *pdk.Exchange, filter func(piece []byte, last bool) ([]byte, error)) error {
	resp := &x.Response
	bodiless := r.head || resp.Status == 204 || resp.Status == 304
	if filter != nil && !bodiless && resp.Body == nil && len(resp.Buffered) == 0 && resp.Trailer.Len() == 0 {
		// Whether a filter adds something is known before the head: a call of gRPC that failed at
		// once ends with that, and clients take no other end for one.
		p, err := filter(nil, true)
		if err != nil {
			r.s.Reset(h2.InternalError)
			return &proxy.SendError{Upstream: true, Err: err}
		}
		resp.Buffered, resp.ContentLength, filter = p, int64(len(p)), nil
	}
	length := resp.ContentLength
	switch {
	case filter != nil:
	case resp.Buffered != nil:
		length = int64(len(resp.Buffered))
	case resp.Body == nil:
		length = 0
	}
	shown := int64(-1)
	if length >= 0 && (!bodiless || r.head && x.Source != pdk.SourceUpstream) && resp.Trailer.Len() == 0 && !(length == 0 && x.IsGRPC()) {
		shown = length
	}
	ends := bodiless || length == 0 && filter == nil && resp.Body == nil && resp.Trailer.Len() == 0
	skip := isLength
	if (r.head || resp.Status == 304) && shown < 0 && resp.Status != 204 {
		skip = func(string) bool { return false } // what a GET would have
	}
	if err := r.s.WriteHead(fields(resp.Status, &resp.Header, shown, skip, &resp.Bytes), ends); err != nil {
		return &proxy.SendError{Err: err}
	}
	resp.HeadSent = true
	if ends {
		return nil
	}
	if err := r.send(resp, filter, length); err != nil {
		r.s.Reset(h2.InternalError) // the client must not take a part for the whole
		return err
	}
	var err error
	if resp.Trailer.Len() > 0 {
		err = r.s.WriteHead(func(add func(name, value string, secret bool)) {
			for _, f := range resp.Trailer.Fields() {
				if message.ValidName(f.Name) && !message.TrailerRefused(f.Name) {
					add(h2.Lower(f.Name), message.PlainValue(f.Value), false)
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

const pieceSize = 32 << 10

var (
	errShort = errors.New("body is shorter than Content-Length")
	errLong  = errors.New("body is longer than Content-Length")
)

// ready is a body that knows whether its Read would wait.
type ready interface{ Ready() bool }

// send writes the body, of which left bytes are announced or -1. What there is is written
// before the upstream is waited for.
func (r *responder) send(resp *pdk.Response, filter func(piece []byte, last bool) ([]byte, error), left int64) error {
	write := func(p []byte, last bool) error {
		if filter != nil {
			var err error
			if p, err = filter(p, last); err != nil {
				return &proxy.SendError{Upstream: true, Err: err}
			}
		}
		if left >= 0 {
			if left -= int64(len(p)); left < 0 {
				return &proxy.SendError{Upstream: true, Err: errLong}
			}
		}
		if len(p) == 0 {
			return nil
		}
		n, err := r.s.Write(p, false, r.e.o.WriteTimeout)
		resp.Bytes += int64(n)
		if resp.Sent += int64(n); err != nil {
			return &proxy.SendError{Err: err}
		}
		return nil
	}
	if resp.Body == nil {
		if err := write(resp.Buffered, false); err != nil {
			return err
		}
	} else {
		buf := pieces.get()
		defer pieces.put(buf)
		knows, _ := resp.Body.(ready)
		for {
			if knows == nil || !knows.Ready() {
				r.s.Flush()
			}
			n, err := resp.Body.Read(*buf)
			if n > 0 {
				if err := write((*buf)[:n], false); err != nil {
					return err
				}
			}
			if err == io.EOF { //nolint:errorlint // readers return it bare
				break
			}
			if err != nil {
				return &proxy.SendError{Upstream: true, Err: err}
			}
		}
	}
	if filter != nil {
		if err := write(nil, true); err != nil {
			return err
		}
	}
	if left > 0 {
		return &proxy.SendError{Upstream: true, Err: errShort}
	}
	return nil
}

// Informational implements proxy.Responder.
func (r *responder) Informational(status int, header *pdk.Header) error {
	var size int64
	if err := r.s.WriteInterim(fields(status, header, -1, ofFinal, &size)); err != nil {
		return err
	}
	r.s.Flush()
	return nil
}
