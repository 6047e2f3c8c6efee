package message

import (
	"io"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Limits of a chunked body, in bytes.
const (
	maxChunkLine = 256     // one chunk-size line, including its extensions
	maxExtension = 8 << 10 // the total of all chunk extensions in a body
	maxTrailer   = 8 << 10
)

// States of the decoder.
const (
	chunkSize = iota
	chunkPadding
	chunkExtension
	chunkSizeLF
	chunkData
	chunkCR
	chunkLF
	chunkEnd
	chunkEndLF
	chunkTrailer
	chunkDone
)

// chunkDecoder decodes the chunked transfer coding. The zero value is ready to use.
type chunkDecoder struct {
	state      uint8
	digits     uint8
	padded     bool // allow spaces between a chunk size and its CR
	line       int  // bytes in the current chunk-size line
	extensions int  // bytes in all extensions so far
	left       int64
	lines      []byte // the trailer section so far
	trailer    *pdk.Header
}

// decode copies chunk data from src to dst, and returns the bytes written and consumed. It returns
// io.EOF at the end of the body. dst may be src, because it never writes ahead of what it has consumed.
func (c *chunkDecoder) decode(dst, src []byte) (n, consumed int, err error) {
	i := 0
	for i < len(src) {
		ch := src[i]
		switch c.state {
		case chunkSize:
			switch {
			case isInCharClass(ch, classHex):
				if c.digits == 15 { // another digit could overflow int64
					return n, i, ErrChunkSize
				}
				c.digits++
				c.left = c.left<<4 | int64(unhex(ch))
			case c.digits == 0:
				return n, i, ErrChunkSize
			case ch == '\r':
				c.state = chunkSizeLF
			case ch == ';':
				c.state = chunkExtension
			case c.padded && (ch == ' ' || ch == '\t'):
				c.state = chunkPadding
			default:
				return n, i, ErrChunkSize
			}

			c.line++
			i++
		case chunkPadding:
			c.line++
			switch {
			case ch == '\r':
				c.state = chunkSizeLF
			case c.line > maxChunkLine, ch != ' ' && ch != '\t':
				return n, i, ErrChunkSize
			}
			i++
		case chunkExtension:
			c.line++
			c.extensions++
			switch {
			case ch == '\r':
				c.state = chunkSizeLF
			case c.line > maxChunkLine, c.extensions > maxExtension, ch < 0x20 && ch != '\t', ch == 0x7f:
				return n, i, ErrChunkLine
			}
			i++
		case chunkSizeLF:
			if ch != '\n' {
				return n, i, ErrChunkSize
			}
			i++
			if c.left == 0 {
				c.state = chunkEnd
			} else {
				c.state = chunkData
			}
		case chunkData:
			if n == len(dst) {
				return n, i, nil
			}
			m := copy(dst[n:], src[i:min(int64(len(src)), int64(i)+c.left)])
			n += m
			i += m
			c.left -= int64(m)
			if c.left == 0 {
				c.state = chunkCR
			}
		case chunkCR:
			if ch != '\r' {
				return n, i, ErrChunkEnd
			}
			c.state = chunkLF
			i++
		case chunkLF:
			if ch != '\n' {
				return n, i, ErrChunkEnd
			}
			c.state = chunkSize
			c.digits = 0
			c.line = 0
			i++
		case chunkEnd: // most bodies have no trailer section
			if ch != '\r' {
				c.state = chunkTrailer
				continue
			}
			c.state = chunkEndLF
			i++
		case chunkEndLF:
			if ch != '\n' {
				return n, i, ErrLineEnd
			}
			c.state = chunkDone
			return n, i + 1, io.EOF
		case chunkTrailer:
			i++
			c.lines = append(c.lines, ch)
			if len(c.lines) > maxTrailer {
				return n, i, ErrTrailerSize
			}
			if ch != '\n' {
				continue
			}

			done, err := c.parseTrailerIfComplete()
			if err != nil {
				return n, i, err
			}
			if done {
				c.state = chunkDone
				return n, i, io.EOF
			}
		default:
			return n, i, io.EOF
		}
	}

	return n, i, nil
}

// parseTrailerIfComplete parses the trailer section if all of it has arrived, and reports whether it
// has.
func (c *chunkDecoder) parseTrailerIfComplete() (done bool, err error) {
	b := c.lines
	if len(b) < 2 || b[len(b)-2] != '\r' {
		return false, ErrLineEnd
	}
	if string(b[max(0, len(b)-4):]) != "\r\n\r\n" {
		return false, nil
	}

	var f framingHeaders
	var h pdk.Header
	if err := f.parseFields(b, &h, false); err != nil {
		return false, err
	}

	if c.trailer != nil {
		for _, field := range h.Fields() {
			if !IsForbiddenTrailer(field.Name) {
				c.trailer.Add(field.Name, field.Value)
			}
		}
	}
	return true, nil
}

func unhex(c byte) byte {
	switch {
	case c <= '9':
		return c - '0'
	case c <= 'F':
		return c - 'A' + 10
	}
	return c - 'a' + 10
}
