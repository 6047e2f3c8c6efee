package message

import (
	"io"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Body framing types.
const (
	bodyNone = iota
	bodyLength
	bodyChunked
	bodyClose
)

// Body reads the body of one message from a connection, without consuming any bytes of the next. The
// zero value is an empty body. It is not safe for concurrent use.
type Body struct {
	source io.Reader
	buf    []byte // buf[r:w] was read from source but not consumed
	r, w   int
	kind   uint8
	chunks chunkDecoder
	left   int64 // remaining bytes of a fixed-length body
	max    int64 // size limit of a chunked body; 0 means none
	total  int64
	err    error
}

// ErrTooLarge is returned for a chunked body that exceeds its size limit.
var ErrTooLarge = &Refusal{413, "body is larger than allowed"}

// Start initializes the body.
//
// buf[r:w] holds the bytes that were already read from source after the headers. The rest of buf is
// used for further reads. length is the Content-Length, or -1 for a chunked body. untilClose is set for
// a response that ends when the connection closes. trailer receives the trailer fields; nil drops them.
// limit is the maximum size of a chunked body in bytes; 0 means no limit.
func (b *Body) Start(source io.Reader, buf []byte, r, w int, length int64, untilClose bool, trailer *pdk.Header, limit int64) {
	*b = Body{source: source, buf: buf, r: r, w: w, left: length, max: limit}
	switch {
	case untilClose:
		b.kind = bodyClose
	case length < 0:
		b.kind = bodyChunked
		b.chunks = chunkDecoder{trailer: trailer}
	case length > 0:
		b.kind = bodyLength
	default:
		b.err = io.EOF
	}
}

// AllowChunkPadding accepts spaces after chunk sizes, which some servers pad to a fixed width. Call it
// after Start, and never for requests, where it could enable request smuggling.
func (b *Body) AllowChunkPadding() { b.chunks.padded = true }

// SetTrailer sets the Header that receives the trailer fields, in place of the one passed to Start.
func (b *Body) SetTrailer(trailer *pdk.Header) { b.chunks.trailer = trailer }

// Source returns the underlying reader.
func (b *Body) Source() io.Reader { return b.source }

// Done reports whether the body was read to its end.
func (b *Body) Done() bool { return b.err == io.EOF }

// Err returns the error that ended the body, including io.EOF, or nil if it has not ended.
func (b *Body) Err() error { return b.err }

// Unread returns the buffered bytes that were not consumed. After the body, they are the start of the
// next message, and may be more than the buffer passed to Start can hold.
func (b *Body) Unread() []byte { return b.buf[b.r:b.w] }

// Buffered returns the number of bytes that were read from the connection but not consumed.
func (b *Body) Buffered() int { return b.w - b.r }

// Remaining returns the number of body bytes left, or -1 if it is unknown.
func (b *Body) Remaining() int64 {
	switch {
	case b.err != nil:
		return 0
	case b.kind == bodyLength:
		return b.left
	}
	return -1
}

// FullyBuffered reports whether the rest of the body is available without reading from the connection.
func (b *Body) FullyBuffered() bool {
	return b.err == io.EOF || (b.kind == bodyLength && b.left <= int64(b.w-b.r))
}

// Begun reports whether the body has ended or some of its bytes are buffered, as when they arrived
// together with the headers.
func (b *Body) Begun() bool { return b.err != nil || b.w > b.r }

// Ready reports whether Read would return without reading from the connection.
func (b *Body) Ready() bool {
	if b.err != nil || b.kind != bodyChunked {
		return b.Begun()
	}
	// The buffer may hold only framing. Given no space for data, a copy of the decoder stops at the first
	// data byte.
	probe := b.chunks
	probe.trailer = nil
	_, consumed, err := probe.decode(nil, b.Unread())
	return err != nil || consumed < b.Buffered()
}

// Whole consumes and returns the rest of a fixed-length body if it is fully buffered.
func (b *Body) Whole() ([]byte, bool) {
	if b.err != nil || b.kind != bodyLength || b.left > int64(b.w-b.r) {
		return nil, false
	}
	p := b.buf[b.r : b.r+int(b.left)]
	b.r += int(b.left)
	b.total += b.left
	b.left = 0
	b.err = io.EOF
	return p, true
}
