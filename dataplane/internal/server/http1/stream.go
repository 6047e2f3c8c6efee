package http1

import (
	"errors"
	"io"
	"strconv"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// minReadSpace is the least free space in the write buffer, in bytes, that a body is read into.
	minReadSpace = 1 << 10
	// maxChunkFraming is enough bytes for a chunk's size line and end, followed by the last chunk.
	maxChunkFraming = 32
	// maxFilteredChunk is the number of filtered bytes sent at a time. It leaves space for the headers.
	maxFilteredChunk = copyBufferSize - 2<<10
)

// doneReporter is a body that can report its end without another Read.
type doneReporter interface{ Done() bool }

// bodyEnded reports whether the Read that returned err reached the end of the body. reporter may be nil.
func bodyEnded(reporter doneReporter, err error) bool {
	if err != nil {
		return err == io.EOF
	}
	return reporter != nil && reporter.Done()
}

var (
	errBodyTooShort = errors.New("body is shorter than Content-Length")
	errBodyTooLong  = errors.New("body is longer than Content-Length")
)

// copyBody streams an unfiltered response body to the client.
func (c *conn) copyBody(x *pdk.Exchange, length int64) error {
	r := &x.Response
	reporter, _ := r.Body.(doneReporter)
	remaining := length
	for lastRead := 0; ; {
		c.prepareToRead(r.Body, remaining, lastRead)
		buf := c.out[:cap(c.out)]
		at := len(c.out)
		n, err := c.readChunk(r, buf, &at)
		lastRead = n
		c.out = c.out[:0]

		if length >= 0 {
			if excess := int64(n) - remaining; excess > 0 {
				return c.abortResponse(r, buf[:at-int(excess)], int(remaining), errBodyTooLong)
			}
			remaining -= int64(n)
		}
		out := buf[:at]
		ended := bodyEnded(reporter, err)
		switch {
		case length >= 0 && remaining == 0:
		case err != nil && err != io.EOF:
			return c.abortResponse(r, out, n, err)
		case ended && length >= 0:
			return c.abortResponse(r, out, n, errBodyTooShort)
		case ended:
			if c.chunked {
				out = c.appendLastChunk(out, &r.Trailer)
			}
			return c.writeBody(r, out, n)
		}
		if err := c.writeBody(r, out, n); err != nil {
			return err
		}
		if remaining == 0 {
			return nil
		}
	}
}

// prepareToRead makes space in the write buffer for the next read of a body. remaining is -1 if the body's
// length is unknown.
func (c *conn) prepareToRead(body pdk.Body, remaining int64, lastRead int) {
	large := remaining > int64(writeBufferSize-len(c.out))
	if remaining < 0 {
		// A body that cannot be awaited keeps the buffer while it is idle, so small events get a small one.
		arrived := c.awaitData(body)
		large = arrived || lastRead >= writeBufferSize/2
	}

	size := writeBufferSize
	if large {
		size = copyBufferSize
	}
	c.growWriteBuffer(max(size, len(c.out)+minReadSpace))
}

// awaitData calls message.AwaitData without holding the write buffer. It is for bodies of unknown length,
// such as event streams, which may stay idle for long.
func (c *conn) awaitData(body pdk.Body) bool {
	if len(c.out) > 0 {
		return false // the headers are still here because the body came with them
	}

	c.releaseWriteBuffer()
	return message.AwaitData(body)
}

// writeBody writes p and counts n of its bytes as body bytes.
func (c *conn) writeBody(r *pdk.Response, p []byte, n int) error {
	if len(p) > 0 {
		if err := c.write(p); err != nil {
			return &proxy.SendError{Err: err}
		}
		r.HeadSent = true
	}
	r.Sent += int64(n)
	return nil
}

// readChunk reads once from the body into buf[*at:] and advances *at. It adds chunk framing if the
// response is chunked.
func (c *conn) readChunk(r *pdk.Response, buf []byte, at *int) (int, error) {
	if !c.chunked {
		n, err := r.Body.Read(buf[*at:])
		*at += n
		return n, err
	}

	const prefixLen, suffixLen = 6, 2
	n, err := r.Body.Read(buf[*at+prefixLen : min(len(buf)-suffixLen, *at+prefixLen+0xffff)])
	if n > 0 {
		var hex [4]byte
		size := strconv.AppendUint(hex[:0], uint64(n), 16)
		copy(buf[*at:], size)
		copy(buf[*at+len(size):], "\r\n")
		if gap := prefixLen - len(size) - 2; gap > 0 {
			copy(buf[*at+len(size)+2:], buf[*at+prefixLen:*at+prefixLen+n])
		}
		*at += len(size) + 2 + n
		*at += copy(buf[*at:], "\r\n")
	}

	return n, err
}

// abortResponse sends p and marks the connection for closing after a body error, so that the client can
// detect the truncation. If the client has disconnected, it sends nothing and does not attribute the
// error to the upstream.
func (c *conn) abortResponse(r *pdk.Response, p []byte, n int, cause error) error {
	c.keepAlive = false
	if c.isClientGone() {
		c.done = true
		c.out = c.out[:0]
		return &proxy.SendError{Err: cause}
	}
	err := c.writeBody(r, p, n)
	c.done = true
	c.out = c.out[:0]
	if err != nil {
		return err
	}
	return &proxy.SendError{Upstream: true, Err: cause}
}

// appendLastChunk appends the last chunk and the trailer section.
func (c *conn) appendLastChunk(b []byte, trailer *pdk.Header) []byte {
	b = append(b, "0\r\n"...)
	for _, f := range trailer.Fields() {
		if !message.ValidName(f.Name) || !message.ValidValue(f.Value) || message.IsForbiddenTrailer(f.Name) {
			continue
		}
		b = append(b, f.Name...)
		b = append(b, ": "...)
		b = append(b, f.Value...)
		b = append(b, "\r\n"...)
	}
	return append(b, "\r\n"...)
}

// copyFiltered streams a response body through filter. length is -1 unless the filter preserves the
// length.
func (c *conn) copyFiltered(x *pdk.Exchange, filter func(chunk []byte, last bool) ([]byte, error), length int64) error {
	r := &x.Response
	reporter, _ := r.Body.(doneReporter)
	remaining := length
	applyFilter := func(p []byte, last bool) error {
		out, err := filter(p, last)
		if err == nil && length >= 0 && int64(len(out)) > remaining {
			err = errBodyTooLong
		}
		if err != nil {
			return c.abortResponse(r, c.out, 0, err)
		}

		remaining -= int64(len(out))
		for len(out) > maxFilteredChunk { // avoid copying all of it into c.out
			c.appendChunk(out[:maxFilteredChunk])
			if err := c.flush(r, maxFilteredChunk); err != nil {
				return err
			}
			out = out[maxFilteredChunk:]
		}
		c.appendChunk(out)
		r.Sent += int64(len(out))
		return nil
	}

	if r.Body == nil && len(r.Buffered) > 0 {
		if err := applyFilter(r.Buffered, false); err != nil {
			return err
		}
	}

	for done := r.Body == nil; !done; {
		if length < 0 {
			c.awaitData(r.Body)
		}

		buf := rawio.GetBuffer(copyBufferSize)
		n, readErr := r.Body.Read((*buf)[:maxFilteredChunk])
		if n > 0 {
			if err := applyFilter((*buf)[:n], false); err != nil {
				return err
			}
		}
		rawio.PutBuffer(buf)

		done = bodyEnded(reporter, readErr)
		switch {
		case done:
		case readErr != nil:
			return c.abortResponse(r, c.out, 0, readErr)
		default:
			if err := c.flush(r, 0); err != nil {
				return err
			}
		}
	}

	if err := applyFilter(nil, true); err != nil {
		return err
	}
	if length >= 0 && remaining != 0 {
		return c.abortResponse(r, c.out, 0, errBodyTooShort)
	}
	if c.chunked {
		c.out = c.appendLastChunk(c.out, &r.Trailer)
	}
	return c.flush(r, 0)
}

// appendChunk appends body bytes to c.out, with chunk framing if the response is chunked.
func (c *conn) appendChunk(p []byte) {
	if len(p) == 0 {
		return
	}

	c.growWriteBuffer(len(c.out) + len(p) + maxChunkFraming)
	if !c.chunked {
		c.out = append(c.out, p...)
		return
	}
	c.out = strconv.AppendUint(c.out, uint64(len(p)), 16)
	c.out = append(c.out, "\r\n"...)
	c.out = append(c.out, p...)
	c.out = append(c.out, "\r\n"...)
}
