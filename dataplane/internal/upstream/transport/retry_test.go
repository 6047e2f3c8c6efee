package transport_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// refuseFirstStream is an HTTP/2 server that refuses the first stream after 32 KiB of its body, which is more
// than a client can copy without a reservation, or at its end. It responds to the others with their body length.
func refuseFirstStream(c net.Conn, _ int) {
	preface := make([]byte, len(http2.ClientPreface))
	if _, err := io.ReadFull(c, preface); err != nil {
		return
	}

	f := http2.NewFramer(c, c)
	_ = f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20})
	_ = f.WriteWindowUpdate(0, 1<<20)

	sizes, streams := map[uint32]int{}, 0
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return
		}

		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if !frame.IsAck() {
				_ = f.WriteSettingsAck()
			}
		case *http2.HeadersFrame:
			streams++
			sizes[frame.StreamID] = 0
		case *http2.DataFrame:
			sizes[frame.StreamID] += len(frame.Data())
			if streams == 1 && (sizes[frame.StreamID] >= 32<<10 || frame.StreamEnded()) {
				_ = f.WriteRSTStream(frame.StreamID, http2.ErrCodeRefusedStream)
				streams++
				continue
			}

			if frame.StreamEnded() && frame.StreamID > 1 {
				var b bytes.Buffer
				e := hpack.NewEncoder(&b)
				_ = e.WriteField(hpack.HeaderField{Name: ":status", Value: "200"})
				_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: frame.StreamID, BlockFragment: b.Bytes(), EndHeaders: true})
				_ = f.WriteData(frame.StreamID, true, fmt.Append(nil, sizes[frame.StreamID]))
			}
		}
	}
}

// A buffered body is sent again if the upstream refused the stream.
func TestRefusedStreamIsRetried(t *testing.T) {
	for _, size := range []int{100, 300 << 10} {
		u := listen(t, refuseFirstStream)
		e := newTransport(t, transport.Options{TempDir: t.TempDir()}).Endpoint(
			transport.EndpointKey{Network: "tcp", Address: u.address(), Protocol: transport.H2C}, nil)
		x, c := newExchange(&patternBody{n: size}, int64(size)), newCall()
		c.BufferRequest = true
		if err := e.RoundTrip(x, c); err != nil {
			t.Fatalf("RoundTrip = %v", err)
		}
		if got, want := readAll(t, x), fmt.Sprint(size); got != want {
			t.Errorf("upstream saw %s bytes, want %s", got, want)
		}
		x.Reset()
	}
}

// A connection gets no more requests after the upstream sends GOAWAY.
func TestHTTP2GoAway(t *testing.T) {
	forEachHTTP2(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		_, _ = io.Copy(w, r.Body)
	}, transport.Options{}, func(t *testing.T, e *transport.Endpoint) {
		for range 3 {
			x := newExchange(&patternBody{n: 100}, 100)
			if err := e.RoundTrip(x, newCall()); err != nil {
				t.Fatalf("RoundTrip = %v", err)
			}
			if n := len(readAll(t, x)); n != 100 {
				t.Errorf("body = %d bytes", n)
			}
			x.Reset()
		}
	})
}

// After a stale connection, a buffered body is sent again, and a streamed body has not yet been
// consumed.
func TestStaleConnectionAndBodies(t *testing.T) {
	for _, buffer := range []bool{true, false} {
		for _, size := range []int{100, 300 << 10} {
			u := listen(t, func(c net.Conn, nth int) {
				if nth > 1 {
					checksumHandler()(c, nth)
					return
				}
				_, _ = c.Read(make([]byte, 4096))
				_, _ = io.WriteString(c, okResponse)
			})
			e := plainEndpoint(newTransport(t, transport.Options{TempDir: t.TempDir()}), u.address())
			if _, err := get(t, e); err != nil {
				t.Fatal(err)
			}
			transport.WaitForIdleInput(t, e)
			p := &patternBody{n: size}
			x, c := newExchange(p, int64(size)), newCall()
			c.BufferRequest = buffer
			if err := e.RoundTrip(x, c); err != nil {
				t.Fatal(err)
			}
			if got, want := readAll(t, x), fmt.Sprintf("%d %d %d []", size, p.sum(), size); got != want {
				t.Errorf("upstream saw %q, want %q", got, want)
			}
			x.Reset()
		}
	}
}

func TestUnixSocket(t *testing.T) {
	ln, err := net.Listen("unix", testkit.SocketPath(t))
	if err != nil {
		t.Fatal(err)
	}
	u := serve(t, ln, alwaysRespond(okResponse))
	e := newTransport(t, transport.Options{}).Endpoint(transport.EndpointKey{Network: "unix", Address: u.address(), Protocol: transport.HTTP1}, nil)
	for range 3 {
		if body, err := get(t, e); err != nil || body != "ok" {
			t.Errorf("RoundTrip = %q, %v", body, err)
		}
	}
	if n := u.accepted.Load(); n != 1 {
		t.Errorf("connections = %d, want 1", n)
	}
}

// An unused endpoint is removed from the transport, but still works for callers that hold a pointer to
// it.
func TestUnusedEndpointIsUnregistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := listen(t, alwaysRespond(okResponse))
		tr := newTransport(t, transport.Options{})
		old := plainEndpoint(tr, u.address())
		time.Sleep(10 * time.Minute)
		if plainEndpoint(tr, u.address()) == old {
			t.Fatal("the endpoint is still registered")
		}
		for range 2 {
			if body, err := get(t, old); err != nil || body != "ok" {
				t.Errorf("RoundTrip = %q, %v", body, err)
			}
		}
	})
}

// Concurrent clients share the pool.
func TestConcurrentRoundTrips(t *testing.T) {
	u := listen(t, checksumHandler())
	e := plainEndpoint(newTransport(t, transport.Options{PoolSize: 4, MaxRequests: 10}), u.address())

	done := make(chan error, 8)
	for n := range cap(done) {
		go func() {
			for i := range 50 {
				p := &patternBody{n: 1 + n*1000 + i*100}
				length := int64(p.n)
				if i%2 == 0 {
					length = -1
				}

				x := newExchange(p, length)
				if err := e.RoundTrip(x, newCall()); err != nil {
					done <- err
					return
				}

				b, err := io.ReadAll(x.Response.Body)
				if want := fmt.Sprintf("%d %d ", p.n, p.sum()); err != nil || !bytes.HasPrefix(b, []byte(want)) {
					done <- fmt.Errorf("body = %q, %w, want %q", b, err, want)
					return
				}
				x.Reset()
			}
			done <- nil
		}()
	}

	for range cap(done) {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
