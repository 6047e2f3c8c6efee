package transport_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// frameUpstream starts a frame-level HTTP/2 upstream that calls serve for each connection.
func frameUpstream(t *testing.T, serve func(f *http2.Framer)) *transport.Endpoint {
	t.Helper()
	l := testnet.Listen(t)
	var wait sync.WaitGroup
	wait.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			wait.Go(func() {
				defer func() { _ = nc.Close() }()
				_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
				hello := make([]byte, len(http2.ClientPreface))
				if _, err := io.ReadFull(nc, hello); err != nil || string(hello) != http2.ClientPreface {
					t.Errorf("preface %q, %v", hello, err)
					return
				}
				serve(http2.NewFramer(nc, nc))
			})
		}
	})

	tr := transport.New(transport.Options{Dial: testnet.Dial})
	t.Cleanup(func() {
		_ = l.Close()
		_ = tr.Close()
		wait.Wait()
	})
	return tr.Endpoint(transport.EndpointKey{Network: "tcp", Address: l.Addr().String(), Protocol: transport.H2C}, nil)
}

// encodeHeaders returns an HPACK header block.
func encodeHeaders(pairs ...string) []byte {
	var b bytes.Buffer
	enc := hpack.NewEncoder(&b)
	for i := 0; i < len(pairs); i += 2 {
		_ = enc.WriteField(hpack.HeaderField{Name: pairs[i], Value: pairs[i+1]})
	}
	return b.Bytes()
}

// TestSettingsAreAwaited checks that concurrent requests wait for a new connection's SETTINGS and
// respect its stream limit.
func TestSettingsAreAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := frameUpstream(t, func(f *http2.Framer) {
			opened, settled := 0, false
			for {
				frame, err := f.ReadFrame()
				if err != nil {
					return
				}
				h, ok := frame.(*http2.HeadersFrame)
				if !ok {
					continue
				}

				if opened++; opened > 1 && !settled {
					t.Error("a second stream before SETTINGS")
				}
				if !settled {
					time.Sleep(shortTimeout) // any excess streams would have arrived by now
					settled = true
					_ = f.WriteSettings(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: 2})
				}

				if err := f.WriteHeaders(http2.HeadersFrameParam{
					StreamID:      h.StreamID,
					BlockFragment: encodeHeaders(":status", "200"),
					EndStream:     true,
					EndHeaders:    true,
				}); err != nil {
					return
				}
			}
		})

		var done sync.WaitGroup
		for range 20 {
			done.Go(func() {
				x := newExchange(nil, 0)
				defer x.Reset()
				if err := e.RoundTrip(x, newCall()); err != nil || x.Response.Status != 200 {
					t.Errorf("RoundTrip = %v, status %d", err, x.Response.Status)
				}
			})
		}
		done.Wait()
	})
}

// TestRequestTrailers checks that request trailers reach an HTTP/2 upstream however the body is sent,
// except for forbidden fields.
func TestRequestTrailers(t *testing.T) {
	type seen struct {
		body    int
		trailer []pdk.Field
		ended   bool
	}

	requests := make(chan seen, 1)
	e := frameUpstream(t, func(f *http2.Framer) {
		_ = f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20})
		_ = f.WriteWindowUpdate(0, 1<<20)
		decoder := hpack.NewDecoder(4096, nil)
		var s seen
		for heads := 0; ; {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}

			switch frame := frame.(type) {
			case *http2.DataFrame:
				s.body += len(frame.Data())
				s.ended = frame.StreamEnded()
			case *http2.HeadersFrame:
				fields, err := decoder.DecodeFull(frame.HeaderBlockFragment())
				if err != nil {
					t.Error(err)
				}
				if heads++; heads%2 == 0 {
					for _, f := range fields {
						s.trailer = append(s.trailer, pdk.Field{Name: f.Name, Value: f.Value})
					}
				}
				s.ended = frame.StreamEnded()
			default:
				continue
			}

			if s.ended {
				requests <- s
				s = seen{}
				_ = f.WriteHeaders(http2.HeadersFrameParam{
					StreamID:      frame.Header().StreamID,
					BlockFragment: encodeHeaders(":status", "204"),
					EndStream:     true,
					EndHeaders:    true,
				})
			}
		}
	})

	for name, tt := range map[string]struct {
		proto  int
		buffer bool
		body   string
	}{
		"streamed":              {20, false, strings.Repeat("x", 100_000)},
		"read whole, small":     {11, true, "abc"},
		"read whole, large":     {11, true, strings.Repeat("x", 50_000)},
		"read whole, in a file": {11, true, strings.Repeat("x", 200_000)},
		"nothing but trailers":  {11, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			x := newExchange(nil, 0)
			defer x.Reset()
			initExchange(x, &trailerBody{Reader: strings.NewReader(tt.body), to: &x.Request.Trailer}, -1)
			x.Request.Proto = tt.proto
			c := newCall()
			c.BufferRequest = tt.buffer

			if err := e.RoundTrip(x, c); err != nil {
				t.Fatal(err)
			}
			want := seen{len(tt.body), []pdk.Field{{Name: "x-checksum", Value: "abc"}}, true}
			if diff := cmp.Diff(want, <-requests, cmp.AllowUnexported(seen{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// trailerBody is a body with trailers.
type trailerBody struct {
	io.Reader

	to *pdk.Header
}

func (r *trailerBody) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == io.EOF && r.to.Len() == 0 {
		r.to.Add("X-Checksum", "abc")
		r.to.Add("Content-Length", "7")
	}
	return n, err
}

// TestUnexpectedResponseBody checks that data after a response that must have no body is discarded.
func TestUnexpectedResponseBody(t *testing.T) {
	var status string
	e := frameUpstream(t, func(f *http2.Framer) {
		_ = f.WriteSettings()
		for {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}
			h, ok := frame.(*http2.HeadersFrame)
			if !ok {
				continue
			}

			_ = f.WriteHeaders(http2.HeadersFrameParam{
				StreamID:      h.StreamID,
				BlockFragment: encodeHeaders(":status", status, "content-length", "3"),
				EndHeaders:    true,
			})
			_ = f.WriteData(h.StreamID, false, []byte("HTTP/1.1 200 OK\r\n\r\n"))
			_ = f.WriteData(h.StreamID, true, []byte("abc"))
		}
	})

	for _, tt := range []struct{ method, status string }{{"GET", "204"}, {"GET", "304"}, {"HEAD", "200"}} {
		status = tt.status
		for range 2 {
			x := newExchange(nil, 0)
			x.Upstream.Method = tt.method
			if err := e.RoundTrip(x, newCall()); err != nil {
				t.Fatalf("%s %s: %v", tt.method, tt.status, err)
			}
			if x.Response.Body != nil {
				t.Errorf("%s %s has a body", tt.method, tt.status)
			}
			x.Reset()
		}
	}
}

// interimNotifier signals each forwarded interim response.
type interimNotifier chan struct{}

func (c interimNotifier) Informational(int, *pdk.Header) error {
	c <- struct{}{}
	return nil
}

// TestEndlessInterimResponses checks that interim responses cannot keep a request open forever.
func TestEndlessInterimResponses(t *testing.T) {
	interims, done := make(interimNotifier), make(chan struct{})
	e := frameUpstream(t, func(f *http2.Framer) {
		_ = f.WriteSettings()
		for {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}
			if _, ok := frame.(*http2.HeadersFrame); ok {
				break
			}
		}

		for range 100 {
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: encodeHeaders(":status", "103"), EndHeaders: true})
			select {
			case <-interims:
			case <-done:
				return
			}
		}
		t.Error("a hundred were passed on")
	})

	x, c := newExchange(nil, 0), newCall()
	defer x.Reset()
	c.Informational = interims
	if err := e.RoundTrip(x, c); err == nil || err.Kind != transport.ErrBadResponse {
		t.Errorf("RoundTrip = %v", err)
	}
	close(done)
}

// TestUpstreamAllowsNoStreams checks that connections with a stream limit of zero are closed. Otherwise
// they would accumulate with every request.
func TestUpstreamAllowsNoStreams(t *testing.T) {
	var opened, open atomic.Int32
	e := frameUpstream(t, func(f *http2.Framer) {
		opened.Add(1)
		open.Add(1)
		defer open.Add(-1)
		_ = f.WriteSettings(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: 0})
		for {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}
			if h, ok := frame.(*http2.HeadersFrame); ok {
				_ = f.WriteRSTStream(h.StreamID, http2.ErrCodeRefusedStream)
			}
		}
	})
	for range 3 {
		if _, err := get(t, e); err == nil || err.Sent {
			t.Errorf("RoundTrip = %v", err)
		}
	}
	testkit.Eventually(t, func() error {
		if n := open.Load(); n > 0 {
			return fmt.Errorf("%d of %d connections are kept", n, opened.Load())
		}
		return nil
	})
}
