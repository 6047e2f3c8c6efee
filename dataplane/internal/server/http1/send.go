package http1

import (
	"bytes"
	"errors"
	"os"
	"strconv"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

var _ proxy.AbortableResponder = (*conn)(nil)

var errPreface = errors.New("invalid connection preface")

// copyBufferSize is the number of body bytes copied at a time.
const copyBufferSize = 64 << 10

// Abort implements proxy.AbortableResponder.
func (c *conn) Abort() { c.abort() }

// Send implements proxy.Responder.
func (c *conn) Send(x *pdk.Exchange, filter func(chunk []byte, last bool) ([]byte, error)) error {
	r := &x.Response
	bodiless := c.req.Method == "HEAD" || r.Status < 200 || r.Status == 204 || r.Status == 304
	if !c.allowsKeepAlive() {
		c.keepAlive = false
	}
	if c.req.Length != 0 && !c.body.beginResponse() {
		c.keepAlive = false // the unread body would precede the next request
	}

	if r.Buffered != nil && filter == nil && !bodiless {
		// Fast path for a buffered body, as in most responses that the gateway generates.
		c.chunked = r.Trailer.Len() > 0 && c.req.Proto >= 11
		if c.chunked {
			c.appendHeaders(x, -1, false)
			c.appendChunk(r.Buffered)
			c.out = c.appendLastChunk(c.out, &r.Trailer)
			return c.flush(r, int64(len(r.Buffered)))
		}

		c.appendHeaders(x, int64(len(r.Buffered)), false)
		n := min(len(r.Buffered), max(writeBufferSize-len(c.out), 0))
		c.out = append(c.out, r.Buffered[:n]...)
		if err := c.flush(r, int64(n)); err != nil {
			return err
		}
		return c.writeBody(r, r.Buffered[n:], len(r.Buffered)-n)
	}

	if bodiless {
		c.appendHeaders(x, -1, true)
		return c.flush(r, 0)
	}

	// With a filter, ContentLength is -1 unless the filter preserves the body's length.
	length := r.ContentLength
	if r.Buffered == nil && r.Body == nil && filter == nil {
		length = 0
	}
	c.chunked = length < 0 && c.req.Proto >= 11
	if length < 0 && !c.chunked {
		c.keepAlive = false
	}

	c.appendHeaders(x, length, false)
	if length != 0 && r.Body != nil && !bodyStarted(r.Body) {
		// Send the headers now: the body may be slow to start, as in an event stream.
		if err := c.flush(r, 0); err != nil {
			return err
		}
	}

	if filter != nil {
		return c.copyFiltered(x, filter, length)
	}
	if length == 0 {
		return c.flush(r, 0)
	}
	return c.copyBody(x, length)
}

// bodyStarted reports whether the first bytes of a body are known to have arrived.
func bodyStarted(body pdk.Body) bool {
	b, ok := body.(interface{ Begun() bool })
	return ok && b.Begun()
}

// appendHeaders writes the status line and headers to c.out. length is the body's length, or -1 if
// unknown. If bodiless is set, the response's own Content-Length is kept.
func (c *conn) appendHeaders(x *pdk.Exchange, length int64, bodiless bool) {
	r := &x.Response
	reason := ""
	if r.Status == r.UpstreamStatus {
		reason = r.Reason
	}
	b := message.AppendStatusLine(c.emptyWriteBuffer(), r.Status, reason)
	start := len(b)

	hasDate := false
	declaredLength := ""
	lines := 0
	fields := r.Header.Fields()
	for i := range fields {
		f := &fields[i]
		switch len(f.Name) {
		case len("Date"):
			hasDate = hasDate || pdk.EqualFold(f.Name, "Date")
		case len("Connection"), len("Content-Length"), len("Transfer-Encoding"):
			if pdk.EqualFold(f.Name, "Content-Length") {
				declaredLength = f.Value
				continue
			}
			if pdk.EqualFold(f.Name, "Connection") && !pdk.EqualFold(f.Value, "Upgrade") {
				continue
			}
			if pdk.EqualFold(f.Name, "Transfer-Encoding") || pdk.EqualFold(f.Name, "Keep-Alive") {
				continue
			}
		}

		b = append(b, f.Name...)
		b = append(b, ": "...)
		b = append(b, f.Value...)
		b = append(b, "\r\n"...)
		lines++
	}

	if bytes.Count(b[start:], lineFeed) != lines || bytes.Count(b[start:], carriageReturn) != lines {
		sanitizeHeaders(&r.Header) // a header contains CR or LF, possibly from user input through a plugin
		c.appendHeaders(x, length, bodiless)
		return
	}

	if !hasDate {
		b = append(b, "Date: "...)
		b = append(b, message.Date(x.Start)...)
		b = append(b, "\r\n"...)
	}

	switch {
	case bodiless:
		knowsLength := r.ContentLength > 0 || (r.ContentLength == 0 && x.Source != pdk.SourceUpstream)
		if declaredLength != "" && r.Status != 204 && r.Status >= 200 {
			b = append(b, "Content-Length: "...)
			b = append(b, message.EscapeValue(declaredLength)...)
			b = append(b, "\r\n"...)
		} else if c.req.Method == "HEAD" && knowsLength && r.Status != 204 && r.Status != 304 {
			b = append(b, "Content-Length: "...)
			b = strconv.AppendInt(b, r.ContentLength, 10)
			b = append(b, "\r\n"...)
		}
	case length >= 0:
		b = append(b, "Content-Length: "...)
		b = strconv.AppendInt(b, length, 10)
		b = append(b, "\r\n"...)
	case c.chunked:
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	}

	r.KeepAlive = c.keepAlive
	if c.req.Length < 0 {
		x.Request.Bytes += c.body.chunkedRead.Swap(0)
	}
	if c.keepAlive {
		b = append(b, "Connection: keep-alive\r\n\r\n"...)
	} else {
		b = append(b, "Connection: close\r\n\r\n"...)
	}
	c.out = b
}

var lineFeed, carriageReturn = []byte{'\n'}, []byte{'\r'}

// sanitizeHeaders prevents response splitting: it escapes values and removes headers with invalid
// names.
func sanitizeHeaders(h *pdk.Header) {
	h.DelFunc(func(f *pdk.Field) bool {
		f.Value = message.EscapeValue(f.Value)
		return !message.ValidName(f.Name)
	})
}

// flush writes c.out to the client.
func (c *conn) flush(r *pdk.Response, bodyBytes int64) error {
	err := c.write(c.out)
	c.out = c.out[:0]
	if err != nil {
		return &proxy.SendError{Err: err}
	}
	r.HeadSent = true
	r.Sent += bodyBytes
	return nil
}

// write writes all of p. The timeout applies between successive writes, so a slow client that keeps
// reading gets everything.
func (c *conn) write(p []byte) error {
	if c.suppressResponse {
		return errPreface
	}

	sent := &c.x.Response.Bytes
	if c.inRawRead {
		n, err := rawio.Write(c.fd, p)
		*sent += int64(n)
		if err != nil && err != rawio.ErrAgain {
			c.done = true
			return err
		}
		p = p[n:]
	}

	for len(p) > 0 {
		if at, ok := c.writeDeadline.Due(clock.Now(), c.e.o.WriteTimeout); ok {
			_ = c.nc.SetWriteDeadline(at)
		}
		n, err := c.nc.Write(p[:min(len(p), copyBufferSize)])
		*sent += int64(n)
		p = p[n:]
		if err == nil {
			continue
		}
		if n > 0 && c.raw != nil && errors.Is(err, os.ErrDeadlineExceeded) {
			continue // a partial write can be resumed on a plain socket, but not on TLS
		}
		c.done = true
		return err
	}

	return nil
}
