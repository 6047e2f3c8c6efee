package transport_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
)

// fakeClient is a client that disconnects on demand.
type fakeClient struct {
	mu      sync.Mutex
	watcher h2.Watcher
	gone    bool
}

func (c *fakeClient) Watch(w h2.Watcher) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watcher = w; c.gone && w != nil {
		go w.Gone()
	}
	return !c.gone
}

func (c *fakeClient) disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = true
	if c.watcher != nil { // otherwise the next call to Watch reports it
		c.watcher.Gone()
	}
}

// TestClientDisconnect checks that a disconnect aborts the upstream request at once, before the headers
// or mid-body, and causes no retry.
func TestClientDisconnect(t *testing.T) {
	type side struct {
		endpoint  *transport.Endpoint
		requested <-chan struct{} // the upstream received the request
		aborted   <-chan struct{} // the upstream saw the abort
	}

	http1 := func(t *testing.T, sendsHeaders bool) side {
		requested, aborted := make(chan struct{}), make(chan struct{})
		u := listen(t, func(c net.Conn, nth int) {
			b := make([]byte, 4096)
			if _, err := c.Read(b); err != nil {
				return // the transport may replace the aborted connection, and leave the new one idle
			}
			if nth > 1 {
				t.Error("it is sent again")
				return
			}

			close(requested)
			if sendsHeaders {
				_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\npart")
			}
			_, _ = c.Read(b)
			close(aborted)
		})
		return side{plainEndpoint(newTransport(t, transport.Options{}), u.address()), requested, aborted}
	}

	framed := func(t *testing.T, sendsHeaders bool) side {
		requested, aborted := make(chan struct{}), make(chan struct{})
		return side{frameUpstream(t, func(f *http2.Framer) {
			_ = f.WriteSettings()
			for {
				frame, err := f.ReadFrame()
				if err != nil {
					return
				}

				switch frame := frame.(type) {
				case *http2.HeadersFrame:
					if frame.StreamID > 1 {
						t.Error("it is sent again")
					}
					close(requested)
					if sendsHeaders {
						_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: encodeHeaders(":status", "200"), EndHeaders: true})
						_ = f.WriteData(1, false, []byte("part"))
					}
				case *http2.RSTStreamFrame:
					if frame.ErrCode != http2.ErrCodeCancel {
						t.Errorf("reset with %v", frame.ErrCode)
					}
					close(aborted)
				}
			}
		}), requested, aborted}
	}

	for name, upstream := range map[string]func(*testing.T, bool) side{"HTTP/1.1": http1, "HTTP/2": framed} {
		t.Run(name, func(t *testing.T) {
			up := upstream(t, false)
			x, call, c := newExchange(nil, 0), newCall(), &fakeClient{}
			defer x.Reset()
			call.Timeouts.Read, call.Client = 0, c
			go func() {
				<-up.requested
				c.disconnect()
			}()

			if err := up.endpoint.RoundTrip(x, call); err == nil || err.Kind != transport.ErrClient {
				t.Errorf("RoundTrip = %v", err)
			}
			<-up.aborted
		})

		t.Run(name+" with a head", func(t *testing.T) {
			up := upstream(t, true)
			x, call, c := newExchange(nil, 0), newCall(), &fakeClient{}
			defer x.Reset()
			call.Timeouts.Read, call.Client = 0, c

			if err := up.endpoint.RoundTrip(x, call); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(x.Response.Body, make([]byte, 4)); err != nil {
				t.Fatal(err)
			}

			go c.disconnect()
			if n, err := x.Response.Body.Read(make([]byte, 4)); err == nil {
				t.Errorf("Read = %d", n)
			}
			<-up.aborted
		})
	}
}

// TestClientDisconnectWhileDialing checks that a disconnect also ends the wait for a connection.
func TestClientDisconnectWhileDialing(t *testing.T) {
	for _, protocol := range []string{transport.HTTP1, transport.H2C} {
		t.Run(protocol, func(t *testing.T) {
			c, dials := &fakeClient{}, 0
			e := newTransport(t, transport.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
				dials++
				go c.disconnect()
				<-ctx.Done()
				return nil, ctx.Err()
			}}).Endpoint(transport.EndpointKey{Network: "tcp", Address: "127.0.0.1:1", Protocol: protocol}, nil)
			x, call := newExchange(nil, 0), newCall()
			defer x.Reset()
			call.Timeouts.Connect, call.Client = 10*time.Second, c
			if err := e.RoundTrip(x, call); err == nil || err.Kind != transport.ErrClient || dials != 1 {
				t.Errorf("RoundTrip = %v after %d dials", err, dials)
			}
		})
	}
}

// TestOtherClientDisconnectWhileDialing checks that a request waiting on another request's dial still
// gets a connection if that request is canceled.
func TestOtherClientDisconnectWhileDialing(t *testing.T) {
	var dialing chan struct{} // for the first dial only
	o := transport.Options{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if first := dialing; first != nil {
			dialing = nil
			close(first)
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return testnet.Dial(ctx, network, address)
	}}

	simulateEachHTTP2(t, func(http.ResponseWriter, *http.Request) {}, o, func(t *testing.T, e *transport.Endpoint) {
		c, left, begun := &fakeClient{}, make(chan struct{}), make(chan struct{})
		dialing = begun
		go func() {
			defer close(left)
			x, call := newExchange(nil, 0), newCall()
			defer x.Reset()
			call.Timeouts.Connect, call.Client = time.Minute, c
			if err := e.RoundTrip(x, call); err == nil || err.Kind != transport.ErrClient {
				t.Errorf("RoundTrip = %v", err)
			}
		}()

		<-begun
		time.AfterFunc(shortTimeout, c.disconnect)
		if _, err := get(t, e); err != nil {
			t.Errorf("the other RoundTrip = %v", err)
		}
		<-left
	})
}

// TestClientHalfCloseAfterBody checks that the upstream gets the whole body when an HTTP/1.1 client
// half-closes after it, which is detected before the body has been read.
func TestClientHalfCloseAfterBody(t *testing.T) {
	got := make(chan string, 1)
	u := listen(t, func(c net.Conn, _ int) {
		r, err := http.ReadRequest(bufio.NewReader(c))
		if err != nil {
			t.Error(err)
			return
		}
		b, _ := io.ReadAll(r.Body)
		got <- string(b)
		_, _ = c.Read(make([]byte, 1)) // blocks until the request is aborted
	})
	c := &fakeClient{}
	body := io.MultiReader(strings.NewReader("one "), disconnectingReader{c}, strings.NewReader("two"))
	x, call := newExchange(&streamedBody{body}, 7), newCall()
	defer x.Reset()
	call.Client = c
	if err := plainEndpoint(newTransport(t, transport.Options{}), u.address()).RoundTrip(x, call); err == nil || err.Kind != transport.ErrClient {
		t.Errorf("RoundTrip = %v", err)
	}
	if b := <-got; b != "one two" {
		t.Errorf("the upstream gets %q", b)
	}
}

// disconnectingReader is an empty body part that disconnects the client when read.
type disconnectingReader struct{ c *fakeClient }

func (l disconnectingReader) Read([]byte) (int, error) {
	l.c.disconnect()
	return 0, io.EOF
}
