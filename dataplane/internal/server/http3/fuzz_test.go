package http3

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/quic-go/qpack"
)

// FuzzFrames reads frames and decodes their headers. It checks that each byte is read once, that
// headers stay within the size limit, and that accepted ones are safe to write as HTTP/1 lines.
func FuzzFrames(f *testing.F) {
	var block bytes.Buffer
	e := qpack.NewEncoder(&block)
	for _, pair := range [][2]string{
		{":method", "POST"}, {":scheme", "https"}, {":authority", "a.test"}, {":path", "/"}, {"content-length", "3"}, {"x", " a\t"},
	} {
		_ = e.WriteField(qpack.HeaderField{Name: pair[0], Value: pair[1]})
	}

	request := append([]byte{frameHeaders, byte(block.Len())}, block.Bytes()...)
	f.Add(append(request, frameData, 3, 'a', 'b', 'c', 0x21, 1, 0, frameHeaders, 0))
	f.Add(append([]byte{0x40, 0x21, 0x80, 0, 0, 2, 0, 0}, request...))

	const maxList = 64 << 10
	f.Fuzz(func(t *testing.T, stream []byte) {
		r := bytes.NewReader(stream)
		frames := frameReader{r: struct{ io.Reader }{r}}
		for trailers := false; ; trailers = true {
			before := r.Len()
			kind, err := frames.Next()
			if err != nil {
				if r.Len() > 0 || errors.Is(err, io.EOF) && len(frames.header) > 0 {
					t.Fatalf("%v with %d bytes left", err, r.Len())
				}
				return
			}

			if r.Len() >= before {
				t.Fatal("a frame of nothing")
			}
			if kind != frameHeaders {
				continue
			}

			truncated := frames.remaining > maxList
			part, err := io.ReadAll(io.LimitReader(&frames, maxList))
			if err != nil {
				return
			}
			h, err := decodeFields(part, maxList, trailers, truncated)
			if err != nil && !truncated || h.Malformed != "" {
				continue
			}

			size := 0
			for _, f := range h.Fields {
				if size += int(f.Size()); f.Name == "" || strings.ContainsAny(f.Name+f.Value, "\r\n\x00") {
					t.Fatalf("%q got through", f)
				}
			}
			if size > maxList {
				t.Fatalf("%d bytes of fields", size)
			}
		}
	})
}
