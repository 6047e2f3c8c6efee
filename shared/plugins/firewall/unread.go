package firewall

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// Files and streams pass unread. Their first bytes are checked, so that a client cannot hide JSON under another type.

const (
	// sniffSize is how many bytes of a body can show that it is a file.
	sniffSize = 512
	// A client that has sent no byte of a body after streamPause may be waiting for the response.
	streamPause = time.Second
	streamPoll  = 5 * time.Millisecond
)

var errDisguised = errors.New("the body does not begin as its Content-Type declares")

// skipMessages passes gRPC messages without waiting for a stream of them.
func (in *inspection) skipMessages() {
	q := &in.x.Request
	in.x.Note("gRPC messages are not inspected")

	// The first byte is a message's flags, or their first character in base64.
	isDisguised := func(start []byte) bool { return len(start) > 0 && start[0] > 0x03 && start[0] != 'A' }
	switch {
	case q.ContentLength < 0:
		in.guardStream(isDisguised)
	case isDisguised(peek(q)):
		in.reportGap(malformed("it is declared as gRPC messages, but does not begin like one"))
	}
}

// skipFile reports whether a body of a type that is not text passes unread.
func (in *inspection) skipFile() (isSkipped bool, _ error) {
	q := &in.x.Request
	codings := payload.Codings(q.Header.Fields())
	_, err := payload.NewDecoder(bytes.NewReader(nil), codings)

	var start []byte
	switch {
	case len(codings) > 0 && !errors.Is(err, payload.ErrCoding):
		if start, err = in.decodedStart(codings); err != nil {
			return false, err
		}
	case isPausedStream(q):
		in.x.Note("the body is a stream, whose contents are not inspected")
		in.guardStream(mayBeJSON)
		return true, nil
	default:
		start = peek(q)
	}

	if len(trimStart(start)) == 0 || mayBeJSON(start) || isWideJSON(start) {
		return false, nil
	}
	in.x.Note("the body is a file, whose contents are not inspected")
	return true, nil
}

// decodedStart returns the first decompressed bytes of the body. It buffers the whole body, because any amount of
// compressed input may be needed to produce them.
func (in *inspection) decodedStart(codings []string) ([]byte, error) {
	body, err := in.x.BufferBody(in.MaxUploadSize)
	if err != nil {
		return nil, err
	}
	decoder, err := payload.NewDecoderFor(in.x, bytes.NewReader(body), codings)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(decoder, sniffSize))
}

// isPausedStream waits for the first bytes of an HTTP/2 body of unknown length, and reports whether none came.
// It polls, because a Read cannot be given up without ending the stream.
func isPausedStream(q *pdk.Request) bool {
	if q.Proto != 20 || q.ContentLength >= 0 || q.Header.Has("Expect") {
		return false
	}

	body := pdk.WrappedBody{Body: q.Body}
	for waited := time.Duration(0); waited < streamPause && !body.Ready(); waited += streamPoll {
		time.Sleep(streamPoll)
	}
	return !body.Ready()
}

// peek returns the first bytes of the body, which the upstream still gets.
func peek(q *pdk.Request) []byte {
	if q.Body == nil {
		return q.Buffered
	}

	start := make([]byte, sniffSize)
	n, err := q.Body.Read(start)
	q.Body = &peekedBody{WrappedBody: pdk.WrappedBody{Body: q.Body}, start: start[:n], err: err}
	return start[:n]
}

// peekedBody replays one Read of a body.
type peekedBody struct {
	pdk.WrappedBody

	start []byte
	err   error
}

// Ready reports whether Read would return without blocking.
func (b *peekedBody) Ready() bool { return len(b.start) > 0 || b.err != nil || b.WrappedBody.Ready() }

func (b *peekedBody) Read(p []byte) (int, error) {
	switch {
	case len(b.start) > 0:
		n := copy(p, b.start)
		b.start = b.start[n:]
		return n, nil
	case b.err != nil:
		return 0, b.err
	}
	return b.Body.Read(p)
}

// guardStream checks the first bytes of a stream as they go by.
func (in *inspection) guardStream(isDisguised func(start []byte) bool) {
	if q := &in.x.Request; !in.passive && !in.PassUninspected {
		q.Body = &guardedBody{WrappedBody: pdk.WrappedBody{Body: q.Body}, isDisguised: isDisguised}
	}
}

// guardedBody fails if the first Read that has more than white space is disguised.
type guardedBody struct {
	pdk.WrappedBody

	// isDisguised is nil after that Read.
	isDisguised func(start []byte) bool
	err         error
}

func (b *guardedBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}

	n, err := b.Body.Read(p)
	if b.isDisguised == nil {
		return n, err
	}

	switch {
	case b.isDisguised(p[:n]):
		b.err = errDisguised
		return 0, b.err
	case len(trimStart(p[:n])) > 0:
		b.isDisguised = nil
	}
	return n, err
}
