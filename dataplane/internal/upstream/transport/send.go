package transport

import (
	"errors"
	"io"
	"strconv"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

const (
	// maxInlineBody is the largest body that is sent in the same write as the headers.
	maxInlineBody = 16 << 10
	// chunkSize is the buffer size for copying a streamed body.
	chunkSize = 32 << 10
	// responseWaitAfterWriteError is how long to wait for a response from an upstream that stopped reading
	// the request.
	responseWaitAfterWriteError = time.Second
)

// writeAndRead writes the request and waits for the response in one poller call. It is the fast path
// for a plaintext request that fits in one buffer.
func (t *roundTrip) writeAndRead(now time.Time, reused bool) *Error {
	cn := t.cn
	cn.armReadDeadline(now, t.timeouts.headerTimeout())
	written, n, err := cn.writeThenRead(t.out, t.in, reused)
	t.sent = written > 0
	if written == len(t.out) && n == 0 && err != nil && isTimeout(err) {
		n, err = cn.readWithShortDeadline(t.in)
	}

	switch {
	case err == nil && written == len(t.out):
		t.complete = true
		t.noResponse = false
		t.n = n
		return nil
	case err == nil:
		err = t.writeRest(t.out[written:])
		return t.finishSend(err, nil)
	case written == len(t.out) || errors.Is(err, errClosedWhileIdle) || isTimeout(err):
		return t.readError(err)
	}
	return t.finishSend(err, nil)
}

// send writes the headers and then the body. It is the general path.
func (t *roundTrip) send(now time.Time, reused bool) *Error {
	if reused && t.cn.isStale() {
		return t.readError(errClosedWhileIdle)
	}
	t.cn.armWriteDeadline(now, t.timeouts.Write)
	err := t.write(t.out)
	if err == nil && t.inline != nil {
		err = t.write(t.inline)
	}
	var fault *Error
	if err == nil && t.stream != nil {
		err, fault = t.copyBody()
	}
	return t.finishSend(err, fault)
}

// finishSend stops the early response watcher and returns the result of sending. err is an upstream
// error, and fault a client error. A nil result means that the caller should read the response.
func (t *roundTrip) finishSend(err error, fault *Error) *Error {
	readErr := t.early.stop()
	if t.early.bodyClosed {
		t.bodyConsumed = true
		t.early.bodyClosed = false
	}
	if t.n > 0 {
		t.noResponse = false
	}

	t.complete = err == nil && fault == nil
	switch {
	case hasFinalResponse(t.in[:t.n]):
		return nil
	case fault != nil:
		fault.Sent = t.sent
		return fault
	case readErr != nil && err == nil:
		return t.readError(readErr)
	case err == nil:
		return nil
	case readErr != nil:
		if err == errEarlyResponse || isTimeout(err) { //nolint:errorlint // our own error, never wrapped
			return t.readError(readErr)
		}
		return t.writeError(err)
	case isTimeout(err):
		return t.writeError(err)
	}

	// The upstream may have responded before it stopped reading.
	cn := t.cn
	cn.readDeadline = zeroDeadline
	cn.armReadDeadline(time.Now(), responseWaitAfterWriteError)
	n, _ := cn.Read(t.in[t.n:])
	if n == 0 {
		return t.writeError(err)
	}
	t.n += n
	t.noResponse = false
	return nil
}

// write writes all of p. If the write would block, it also watches for an early response.
func (t *roundTrip) write(p []byte) error {
	if t.cn.raw != nil {
		n, err := t.cn.tryWrite(p)
		t.sent = t.sent || n > 0
		if err != nil || n == len(p) {
			return err
		}
		p = p[n:]
	}
	return t.writeRest(p)
}

func (t *roundTrip) writeRest(p []byte) error {
	t.early.start()
	if t.early.responded.Load() {
		return errEarlyResponse
	}

	for len(p) > 0 {
		// The timeout applies between two writes, so split large ones.
		part := p[:min(len(p), 8*chunkSize)]
		t.cn.armWriteDeadline(clock.Now(), t.timeouts.Write)
		n, err := t.cn.Write(part)
		t.sent = t.sent || n > 0
		if err != nil {
			return err
		}

		// A response after the last byte is not an early response.
		p = p[n:]
		if len(p) > 0 && t.early.responded.Load() {
			return errEarlyResponse
		}
	}

	return nil
}

// copyBody streams the request body. err is an upstream error, and fault a client error.
func (t *roundTrip) copyBody() (err error, fault *Error) { //nolint:revive,staticcheck // returns two distinct errors
	borrowed := rawio.GetBuffer(chunkSize)
	defer rawio.PutBuffer(borrowed)
	buf := *borrowed

	s, replayable := t.stream.(*storedBody)
	_, closable := t.stream.(io.Closer)
	if replayable {
		s.offset = 0
	} else if closable || t.cn.raw == nil {
		t.early.start() // an early response can interrupt the wait for the client
	}

	const before, after = 8, 2 // bytes left free around the data, for the chunk-size line and the final CRLF
	total := int64(0)
	for left := t.length; ; {
		dst := buf[before : len(buf)-after]
		if t.length >= 0 {
			if left == 0 {
				return nil, nil
			}
			dst = dst[:min(int64(len(dst)), left)]
		}

		n, readErr := readBody(t.x, t.stream, dst)
		if !replayable && !t.early.running && t.cn.isStale() {
			t.early.start() // data has arrived and may be an early response
		}
		if t.early.responded.Load() {
			if n > 0 && !replayable {
				t.bodyConsumed = true
			}
			return errEarlyResponse, nil
		}

		if n > 0 {
			t.bodyConsumed = t.bodyConsumed || !replayable
			total += int64(n)
			if t.limit > 0 && total > t.limit {
				return nil, &Error{Kind: ErrBodyTooLarge, BodyConsumed: true, Err: errTooLarge}
			}
			p := dst[:n]
			if t.length < 0 {
				p = frameChunk(buf, n, before)
			}
			left -= int64(n)
			t.cn.armWriteDeadline(clock.Now(), t.timeouts.Write)
			if err := t.write(p); err != nil {
				return err, nil
			}
		}

		switch ended := errors.Is(readErr, io.EOF); {
		case readErr == nil:
			continue
		case ended && t.length < 0:
			return t.write(appendLastChunk(buf[:0], t.request)), nil
		case ended && left > 0:
			readErr = io.ErrUnexpectedEOF
		case ended:
			return nil, nil
		}
		return nil, bodyError(readErr)
	}
}

// frameChunk adds chunked encoding, in place, around the n bytes of buf that start at offset
// before.
func frameChunk(buf []byte, n, before int) []byte {
	var hex [8]byte
	size := strconv.AppendUint(hex[:0], uint64(n), 16)
	start := before - 2 - len(size)
	copy(buf[start:], size)
	copy(buf[before-2:], "\r\n")
	copy(buf[before+n:], "\r\n")
	return buf[start : before+n+2]
}
