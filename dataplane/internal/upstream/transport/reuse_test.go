package transport_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// Extra data after a response over TLS must not become the next client's response.
func TestExtraDataAfterTLSResponse(t *testing.T) {
	const evil = "HTTP/1.1 200 Evil\r\nContent-Length: 4\r\n\r\nevil"
	for _, mode := range []string{"same record", "another record"} {
		for _, method := range []string{"GET", "HEAD"} {
			t.Run(mode+" "+method, func(t *testing.T) {
				a := newTestCA(t)
				written := make(chan struct{}, 1)
				u := listenTLS(t, &tls.Config{Certificates: []tls.Certificate{a.issue(t, "good.test")}}, func(c net.Conn, nth int) {
					br := bufio.NewReader(c)
					for {
						r, err := http.ReadRequest(br)
						if err != nil {
							return
						}

						if r.URL.Path == "/victim" {
							_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
							continue
						}

						length := 12000
						body := strings.Repeat("x", length)
						if r.Method == "HEAD" {
							body = ""
						}

						head := fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", length)
						if mode == "same record" && r.Method == "GET" {
							_, _ = io.WriteString(c, head+body+evil)
						} else {
							_, _ = io.WriteString(c, head+body)
							_, _ = io.WriteString(c, evil)
						}
						written <- struct{}{}
					}
				})

				tr := newTransport(t, transport.Options{})
				e := tr.Endpoint(transport.EndpointKey{
					Network:    "tcp",
					Address:    u.address(),
					Protocol:   transport.HTTP1,
					TLS:        true,
					ServerName: "good.test",
				}, func() *tls.Config {
					return &tls.Config{RootCAs: a.pool}
				})

				x := newExchange(nil, 0)
				x.Request.Method, x.Upstream.Method = method, method
				if err := e.RoundTrip(x, newCall()); err != nil {
					t.Fatal(err)
				}
				readAll(t, x)
				x.Reset()
				<-written // over loopback, the data has arrived too

				x = newExchange(nil, 0)
				x.Upstream.Path = "/victim"
				if err := e.RoundTrip(x, newCall()); err != nil {
					t.Fatal(err)
				}
				if body := readAll(t, x); body != "ok" {
					t.Errorf("the next client got %q %q", x.Response.Reason, body)
				}
				x.Reset()
			})
		}
	}
}

// The client's upload time for a buffered body does not count toward upstream timeouts.
func TestSlowBufferedBody(t *testing.T) {
	for _, size := range []int{9, 40 << 10} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := listen(t, checksumHandler())
				e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
				c := &transport.Call{
					BufferRequest: true,
					Timeouts:      transport.Timeouts{Connect: time.Second, Write: 300 * time.Millisecond, Read: 300 * time.Millisecond},
				}

				for i := range 2 {
					pr, pw := io.Pipe()
					go func() {
						for range 3 {
							if i > 0 {
								time.Sleep(200 * time.Millisecond)
							}
							_, _ = pw.Write([]byte(strings.Repeat("a", size/3)))
						}
						_ = pw.Close()
					}()

					x := newExchange(&streamedBody{r: pr}, -1)
					x.UpstreamSent = time.Now() // as the proxy's tryTarget does
					err := e.RoundTrip(x, c)
					if err != nil {
						t.Errorf("request %d: kind %d %v", i, err.Kind, err)
					} else {
						readAll(t, x)
					}
					_ = pr.Close()
					x.Reset()
				}
			})
		})
	}
}

type wholeBody struct{ b []byte }

func (w *wholeBody) Read(p []byte) (int, error) {
	if len(w.b) == 0 {
		return 0, io.EOF
	}
	n := copy(p, w.b)
	w.b = w.b[n:]
	return n, nil
}
func (w *wholeBody) Whole() ([]byte, bool) { b := w.b; w.b = nil; return b, true }

// MaxBody also applies to an in-memory body of unknown length.
func TestMaxBodyInMemory(t *testing.T) {
	u := listen(t, checksumHandler())
	e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
	x := newExchange(&wholeBody{[]byte(strings.Repeat("a", 1000))}, -1)
	defer x.Reset()
	c := newCall()
	c.BufferRequest, c.MaxBody = true, 10
	if err := e.RoundTrip(x, c); err == nil || err.Kind != transport.ErrBodyTooLarge {
		t.Errorf("1000 bytes with a limit of 10: %v, upstream saw %q", err, readAll(t, x))
	}
}

// delayedBody is a request body that arrives late and can be closed, like that of package http1.
type delayedBody struct {
	wait   chan struct{}
	closed chan struct{}
	done   bool
}

func (c *delayedBody) Read(p []byte) (int, error) {
	select {
	case <-c.closed:
		return 0, net.ErrClosed
	default:
	}
	if c.done {
		return 0, io.EOF
	}
	select {
	case <-c.closed:
		return 0, net.ErrClosed
	case <-c.wait:
		c.done = true
		return copy(p, "abc"), nil
	}
}
func (c *delayedBody) Close() error { close(c.closed); return nil }

var _ pdk.Body = (*delayedBody)(nil)

// The upstream closes a pooled connection before the client has sent its body.
func TestStaleWhileClientIsSlow(t *testing.T) {
	u := listen(t, func(c net.Conn, nth int) {
		if nth > 1 {
			respondWith(func(*http.Request, []byte, int) string { return okResponse })(c, nth)
			return
		}
		br := bufio.NewReader(c)
		r, err := http.ReadRequest(br)
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(c, okResponse)
		_, _ = br.ReadByte() // on the next request, close as if the connection had timed out
	})
	e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
	if _, err := get(t, e); err != nil {
		t.Fatal(err)
	}
	b := &delayedBody{wait: make(chan struct{}), closed: make(chan struct{})}
	time.AfterFunc(50*time.Millisecond, func() { close(b.wait) }) // a slow client; any longer pause works too
	x := newExchange(b, 3)
	defer x.Reset()
	x.Request.Method, x.Upstream.Method = "PUT", "PUT"
	if err := e.RoundTrip(x, newCall()); err != nil && err.Kind == transport.ErrRequestBody {
		t.Errorf("kind %d (9 is the client's fault): %v", err.Kind, err)
	}
}

// A TLS connection that the upstream closed while idle (close_notify, then FIN) is detected before a
// POST is sent on it.
func TestTLSClosedWhileIdle(t *testing.T) {
	a := newTestCA(t)
	idle, expire := context.WithCancel(t.Context())
	defer expire()
	u := listenTLS(t, &tls.Config{Certificates: []tls.Certificate{a.issue(t, "good.test")}}, func(c net.Conn, nth int) {
		r, err := http.ReadRequest(bufio.NewReader(c))
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(c, okResponse)
		<-idle.Done() // simulates the upstream's keep-alive timeout
	})

	e := newTransport(t, transport.Options{}).Endpoint(transport.EndpointKey{
		Network:    "tcp",
		Address:    u.address(),
		Protocol:   transport.HTTP1,
		TLS:        true,
		ServerName: "good.test",
	}, func() *tls.Config {
		return &tls.Config{RootCAs: a.pool}
	})

	if _, err := get(t, e); err != nil {
		t.Fatal(err)
	}

	expire()
	transport.WaitForIdleInput(t, e)

	x := newExchange(nil, 0)
	defer x.Reset()
	x.Request.Method, x.Upstream.Method, x.Request.Buffered = "POST", "POST", []byte("abc")
	if err := e.RoundTrip(x, newCall()); err != nil {
		t.Errorf("POST: kind %d, sent %v: %v", err.Kind, err.Sent, err)
	}
}

// If the upstream closes after each response without "Connection: close", no retryable request fails,
// however soon it follows.
func TestUnannouncedClose(t *testing.T) {
	u := listen(t, func(c net.Conn, _ int) {
		if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
			_, _ = io.WriteString(c, okResponse)
		}
	})
	e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
	for i := range 500 {
		if body, err := get(t, e); err != nil || body != "ok" {
			t.Fatalf("request %d: %q, %v", i, body, err)
		}
	}
}

// Extra data after a bodiless response, a common upstream bug, is detected immediately.
func TestExtraDataAfterHEAD(t *testing.T) {
	const evil = "HTTP/1.1 200 Evil\r\nContent-Length: 4\r\n\r\nevil"
	sent := make(chan struct{}, 1)
	u := listen(t, func(c net.Conn, _ int) {
		br := bufio.NewReader(c)
		for {
			r, err := http.ReadRequest(br)
			if err != nil {
				return
			}
			if r.Method == "GET" {
				_, _ = io.WriteString(c, okResponse)
				continue
			}

			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n")
			_, _ = io.WriteString(c, evil)
			sent <- struct{}{}
		}
	})

	e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
	for range 200 {
		x := newExchange(nil, 0)
		x.Request.Method, x.Upstream.Method = "HEAD", "HEAD"
		if err := e.RoundTrip(x, newCall()); err != nil {
			t.Fatal(err)
		}
		<-sent
		x.Reset()

		if body, err := get(t, e); err != nil || body != "ok" {
			t.Fatalf("the next client got %q, %v", body, err)
		}
	}
}

// An upstream that half-closes after a response and keeps reading, like the lingering close of nginx
// and Apache, sends no reset. The next request must not hang on that connection.
func TestHalfCloseAfterResponse(t *testing.T) {
	ended := make(chan struct{}, 1)
	u := listen(t, func(c net.Conn, _ int) {
		if _, err := http.ReadRequest(bufio.NewReader(c)); err != nil {
			return
		}
		_, _ = io.WriteString(c, okResponse)
		_ = c.(*net.TCPConn).CloseWrite()
		ended <- struct{}{}
		_, _ = io.Copy(io.Discard, c)
	})
	e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
	// The calls have no read timeout, which would end a hang with a successful retry.
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	for i := range 200 {
		x := newExchange(nil, 0)
		if err := e.RoundTrip(x, &transport.Call{Context: ctx}); err != nil || ctx.Err() != nil {
			t.Fatalf("request %d: %v, %v", i, err, ctx.Err())
		}
		if body := readAll(t, x); body != "ok" {
			t.Fatalf("request %d: %q", i, body)
		}
		x.Reset()
		<-ended
	}
}

// Extra data after a response never becomes the next client's response, however soon that request
// follows.
func TestExtraDataAfterResponse(t *testing.T) {
	const evil = "HTTP/1.1 200 Evil\r\nContent-Length: 4\r\n\r\nevil"
	sent := make(chan struct{}, 1)
	u := listen(t, func(c net.Conn, _ int) {
		br := bufio.NewReader(c)
		for {
			if _, err := http.ReadRequest(br); err != nil {
				return
			}
			_, _ = io.WriteString(c, okResponse)
			_, _ = io.WriteString(c, evil)
			sent <- struct{}{}
		}
	})
	e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
	for i := range 200 {
		if body, err := get(t, e); err != nil || body != "ok" {
			t.Fatalf("client %d got %q, %v", i, body, err)
		}
		<-sent
	}
}
