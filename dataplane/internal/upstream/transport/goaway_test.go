package transport_test

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestHTTP2Retries checks which unanswered requests are sent again: any that the upstream did not
// process, and idempotent ones when a reused connection closes.
func TestHTTP2Retries(t *testing.T) {
	respond := func(f *http2.Framer, id uint32) {
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: encodeHeaders(":status", "200"), EndHeaders: true})
		_ = f.WriteData(id, true, []byte("fine"))
	}

	for _, test := range []struct {
		name   string
		method string
		body   pdk.Body
		// do handles the second request on the first connection. Returning false closes the connection.
		do   func(f *http2.Framer, id uint32) bool
		want transport.ErrorKind // 0 for success
		sent int32
	}{
		{"refuses the stream", "POST", nil, func(f *http2.Framer, id uint32) bool { return f.WriteRSTStream(id, http2.ErrCodeRefusedStream) == nil }, 0, 3},
		{"has not taken it", "POST", nil, func(f *http2.Framer, id uint32) bool { return f.WriteGoAway(id-2, http2.ErrCodeNo, nil) == nil }, 0, 3},
		{"has not taken it, in memory", "POST", bytes.NewReader(make([]byte, 30000)), func(f *http2.Framer, id uint32) bool {
			return f.WriteGoAway(id-2, http2.ErrCodeNo, nil) == nil
		}, 0, 3},
		{"has not taken it, streaming", "POST", &streamedBody{strings.NewReader("body")}, func(f *http2.Framer, id uint32) bool {
			// Wait until part of the body has been sent.
			for {
				frame, err := f.ReadFrame()
				if err != nil {
					return false
				}
				if _, ok := frame.(*http2.DataFrame); ok {
					return f.WriteGoAway(id-2, http2.ErrCodeNo, nil) == nil
				}
			}
		}, 0, 3},
		{"refuses it after an interim response", "POST", nil, func(f *http2.Framer, id uint32) bool {
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: encodeHeaders(":status", "103"), EndHeaders: true})
			return f.WriteRSTStream(id, http2.ErrCodeRefusedStream) == nil
		}, transport.ErrRead, 2},
		{"goes after it took a stream", "POST", &streamedBody{strings.NewReader("body")}, func(f *http2.Framer, id uint32) bool {
			_ = f.WriteGoAway(id, http2.ErrCodeNo, nil)
			return false
		}, transport.ErrRead, 2},
		{"answers and goes", "POST", nil, func(f *http2.Framer, id uint32) bool {
			_ = f.WriteGoAway(id, http2.ErrCodeNo, nil)
			respond(f, id)
			return true
		}, 0, 2},
		{"goes after it took a GET", "GET", nil, func(*http2.Framer, uint32) bool { return false }, 0, 3},
		{"goes after it took a POST", "POST", nil, func(*http2.Framer, uint32) bool { return false }, transport.ErrRead, 2},
		{"resets it", "GET", nil, func(f *http2.Framer, id uint32) bool { return f.WriteRSTStream(id, http2.ErrCodeInternal) == nil }, transport.ErrRead, 2},
		{"answers before the body", "POST", &endlessBody{}, func(f *http2.Framer, id uint32) bool {
			respond(f, id)
			return f.WriteRSTStream(id, http2.ErrCodeNo) == nil
		}, 0, 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			var requests atomic.Int32
			e := frameUpstream(t, func(f *http2.Framer) {
				_ = f.WriteSettings()
				for {
					frame, err := f.ReadFrame()
					if err != nil {
						return
					}
					if h, ok := frame.(*http2.HeadersFrame); ok {
						if requests.Add(1) != 2 {
							respond(f, h.StreamID)
						} else if !test.do(f, h.StreamID) {
							return
						}
					}
				}
			})

			if got, err := get(t, e); err != nil || got != "fine" {
				t.Fatalf("the first: %q, %v", got, err)
			}

			x := newExchange(test.body, -1)
			x.Request.Proto, x.Upstream.Method = 20, test.method
			if _, ok := test.body.(*bytes.Reader); ok {
				x.Request.Proto = 11 // an HTTP/1.1 body is buffered first
			}
			defer x.Reset()

			err := e.RoundTrip(x, newCall())
			switch {
			case test.want == 0 && err != nil, test.want != 0 && (err == nil || err.Kind != test.want):
				t.Errorf("RoundTrip = %v, want kind %d", err, test.want)
			case err == nil && readAll(t, x) != "fine":
				t.Error("another answer")
			}
			if n := requests.Load(); n != test.sent {
				t.Errorf("%d requests came, want %d", n, test.sent)
			}
		})
	}
}

// endlessBody is a body that does not end until it is closed.
type endlessBody struct{ closed atomic.Bool }

func (b *endlessBody) Read(p []byte) (int, error) {
	if b.closed.Load() {
		return 0, io.ErrClosedPipe
	}
	return len(p), nil
}

func (b *endlessBody) Close() error {
	b.closed.Store(true)
	return nil
}
