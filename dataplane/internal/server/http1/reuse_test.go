package http1_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/http1"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestResponseKeepsPipelinedBytes checks that a streamed response never overwrites pipelined request
// bytes. Otherwise a response body could be parsed as the next request.
func TestResponseKeepsPipelinedBytes(t *testing.T) {
	large := strings.Repeat("GET /smuggled HTTP/1.1\r\nHost: h\r\n\r\n", 6000)
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.RawPath != "/large" {
			echo(x, r)
			return
		}
		if x.Request.Body != nil {
			if _, err := io.Copy(io.Discard, x.Request.Body); err != nil {
				t.Error(err)
			}
		}
		setUpstreamResponse(x, 200, int64(len(large)), strings.NewReader(large))
		if err := r.Send(x, nil); err != nil {
			t.Error(err)
		}
	}, nil)
	c := dial(t, address)
	c.send("GET /large HTTP/1.1\r\nHost: h\r\n\r\n")
	c.expectResponse("GET", 200, large)
	for range 3 {
		// The headers fill the read buffer, so the body needs a separate one.
		c.send("POST /large HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nA: " + strings.Repeat("a", 7500) + "\r\n\r\n" +
			"5\r\nhello\r\n0\r\n\r\n" + "GET /next HTTP/1.1\r\nHost: h\r\n\r\n")
		c.expectResponse("POST", 200, large)
		c.expectResponse("GET", 200, `GET h /next ""`)
	}
}

// TestPanicsEndOneConnection checks that a handler's panic affects only its own connection.
func TestPanicsEndOneConnection(t *testing.T) {
	var released atomic.Int64
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.RawPath == "/panic" {
			x.OnRelease(releaseCounter{&released})
			panic("fault")
		}
		echo(x, r)
	}, nil)
	for _, text := range []string{
		"GET /panic HTTP/1.1\r\nHost: h\r\n\r\n",
		"POST /panic HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n",
	} {
		c := dial(t, address)
		c.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
		c.expectResponse("GET", 200, `GET h / ""`)
		c.send(text)
		c.expectClosed()
	}
	c := dial(t, address)
	c.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	c.expectResponse("GET", 200, `GET h / ""`)
	testkit.Eventually(t, func() error {
		if n := released.Load(); n != 2 {
			return fmt.Errorf("what 2 exchanges held was released %d times", n)
		}
		return nil
	})
}

// releaseCounter counts calls of Release.
type releaseCounter struct{ n *atomic.Int64 }

func (c releaseCounter) Release() { c.n.Add(1) }

// TestDrainIsBounded checks that Drain returns at its deadline even if a handler is blocked, and that
// Connections works meanwhile.
func TestDrainIsBounded(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	address, e := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		close(entered)
		<-release
		echo(x, r)
	}, nil)

	c := dial(t, address)
	c.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	<-entered

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	drained := make(chan error, 1)
	go func() { drained <- e.Drain(ctx) }()
	timer := time.NewTimer(testkit.Timeout)
	defer timer.Stop()

	select {
	case err := <-drained:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("drain: %v", err)
		}
		if got := e.Connections(); got.All != 1 || got.Writing != 1 {
			t.Errorf("connections: %+v, want 1 whose handler goes on", got)
		}
		c.expectClosed() // the client is disconnected immediately
	case <-timer.C:
		t.Error("drain waits for a handler beyond its time")
	}

	close(release)
}

// dialSmallBuffer is dial with a small receive buffer, which must be set before connecting.
func dialSmallBuffer(t *testing.T, address string) *client {
	t.Helper()
	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 32<<10) })
	}}
	nc, err := d.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
	t.Cleanup(func() { _ = nc.Close() })
	return &client{nc, t, bufio.NewReader(nc)}
}

// TestSlowClientsGetLargeResponses checks that the write timeout applies between successive writes, not
// to the whole response.
func TestSlowClientsGetLargeResponses(t *testing.T) {
	large := bytes.Repeat([]byte("0123456789abcdef"), 1<<17) // 2 MiB
	const timeout = 400 * time.Millisecond
	for name, fill := range map[string]func(x *pdk.Exchange){
		"buffered": func(x *pdk.Exchange) { _ = x.ExitBody(200, "", large) },
		"streamed": func(x *pdk.Exchange) { setUpstreamResponse(x, 200, int64(len(large)), bytes.NewReader(large)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := testnet.Listen(t)
				serve(t, l, http1.Options{WriteTimeout: timeout, Handler: handler(func(x *pdk.Exchange, r proxy.Responder) {
					fill(x)
					if err := r.Send(x, nil); err != nil {
						t.Errorf("send: %v", err)
					}
				})})

				c := dial(t, l.Addr().String())
				c.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
				resp, err := http.ReadResponse(c.r, nil)
				if err != nil {
					t.Fatal(err)
				}

				startTime, got, chunk := time.Now(), 0, make([]byte, 32<<10)
				for err == nil {
					var n int
					n, err = io.ReadFull(resp.Body, chunk)
					if got += n; time.Since(startTime) < 2*timeout {
						time.Sleep(15 * time.Millisecond) // simulates a slow client
					}
				}
				if got != len(large) || time.Since(startTime) < timeout {
					t.Errorf("%d bytes of %d came in %v", got, len(large), time.Since(startTime))
				}
			})
		})
	}
}

// TestBodyLongerThanContentLength checks that excess body bytes cannot become the next response.
func TestBodyLongerThanContentLength(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		setUpstreamResponse(x, 200, 4, &chunkReader{[]string{"part", "HTTP/1.1 200 OK\r\n\r\n"}, io.EOF})
		if x.Request.RawPath == "/once" {
			x.Response.Body = strings.NewReader("partHTTP/1.1 200 OK\r\n\r\n")
		}
		_ = r.Send(x, nil)
	}, nil)
	for _, path := range []string{"/", "/once"} {
		c := dial(t, address)
		c.send("GET " + path + " HTTP/1.1\r\nHost: h\r\n\r\nGET " + path + " HTTP/1.1\r\nHost: h\r\n\r\n")
		c.expectResponse("GET", 200, "part")
		if resp, err := http.ReadResponse(c.r, nil); err == nil {
			if b, _ := io.ReadAll(resp.Body); string(b) != "part" {
				t.Errorf("%s: next response %q", path, b)
			}
		} else if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: next response: %v", path, err)
		}
	}
}

// concurrentReader reads a request body during the response until it is released, as a call to an
// HTTP/2 upstream does.
type concurrentReader struct {
	body pdk.Body
	done chan struct{}
}

func (r *concurrentReader) run() {
	defer close(r.done)
	_, _ = io.Copy(io.Discard, r.body)
}

func (r *concurrentReader) Release() {
	_ = r.body.(io.Closer).Close()
	<-r.done
}

// TestBodyReadDuringResponse reads the request body while the response is sent. It is also meant for
// the race detector.
func TestBodyReadDuringResponse(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.Body != nil {
			reader := &concurrentReader{x.Request.Body, make(chan struct{})}
			go reader.run()
			x.OnRelease(reader)
		}
		setUpstreamResponse(x, 200, -1, &chunkReader{[]string{"he", "llo"}, io.EOF})
		if err := r.Send(x, nil); err != nil {
			t.Error(err)
		}
	}, nil)

	for _, rest := range []string{
		"Content-Length: 100000\r\n\r\n" + strings.Repeat("x", 100000),
		"Content-Length: 100000\r\n\r\n" + strings.Repeat("x", 10),
		"Content-Length: 10\r\nExpect: 100-continue\r\n\r\n",
		"Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n",
	} {
		c := dial(t, address)
		c.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
		c.expectResponse("GET", 200, "hello")

		c.send("POST / HTTP/1.1\r\nHost: h\r\n" + rest)
		status, _, body := c.readResponse("POST")
		if status == 100 {
			status, _, body = c.readResponse("POST")
		}
		if status != 200 || body != "hello" {
			t.Errorf("%.30q: got %d %q", rest, status, body)
		}
		_ = c.Close()
	}
}

// TestNoResponseClosesConnection checks that the connection closes if the handler sends no response.
func TestNoResponseClosesConnection(t *testing.T) {
	address, _ := startServer(t, func(*pdk.Exchange, proxy.Responder) {}, nil)
	c := dial(t, address)
	c.send("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	c.expectClosed()
}

// TestHijackExcludesRequestBody checks that request body bytes are not replayed through the tunnel.
func TestHijackExcludesRequestBody(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.RawPath == "/read" {
			if b, err := io.ReadAll(x.Request.Body); string(b) != "hello" || err != nil {
				t.Errorf("body %q, %v", b, err)
			}
		}

		x.Response.Status = 101
		nc, buffered, err := r.Hijack(x)
		if err != nil {
			_ = x.ExitBody(400, "", []byte(err.Error()))
			_ = r.Send(x, nil)
			return
		}
		defer func() { _ = nc.Close() }()
		line, _ := bufio.NewReader(io.MultiReader(bytes.NewReader(buffered), nc)).ReadString('\n')
		_, _ = io.WriteString(nc, line)
	}, nil)

	const rest = " HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: echo\r\nContent-Length: 5\r\n\r\nhello"
	c := dial(t, address)
	c.send("GET /read" + rest + "tunnel\n")
	if status, _, _ := c.readResponse("GET"); status != 101 {
		t.Fatalf("got %d", status)
	}
	if line, err := c.r.ReadString('\n'); line != "tunnel\n" {
		t.Errorf("got %q, %v", line, err)
	}

	c = dial(t, address)
	c.send("GET /unread" + rest)
	if status, _, _ := c.readResponse("GET"); status != 400 {
		t.Errorf("a body that nobody has read: got %d", status)
	}
}

// TestKeepAliveAfterFullyReadBodyIsClosed checks that closing a fully read body keeps the connection
// usable. That happens when an upstream responds just as the last byte is sent.
func TestKeepAliveAfterFullyReadBodyIsClosed(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		body, err := io.ReadAll(x.Request.Body)
		if err != nil {
			t.Error(err)
		}
		if c, ok := x.Request.Body.(io.Closer); !ok || c.Close() != nil {
			t.Error("the body is not closed")
		}
		_ = x.ExitBody(200, "", body)
		_ = r.Send(x, nil)
	}, nil)
	c := dial(t, address)
	for range 3 {
		c.send("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n")
		if status, _, body := c.readResponse("POST"); status != 200 || body != "abc" {
			t.Fatalf("%d %q", status, body)
		}
		c.send("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\n")
		c.send("abc")
		if status, _, body := c.readResponse("POST"); status != 200 || body != "abc" {
			t.Fatalf("%d %q", status, body)
		}
	}
}

// TestClosedBodyDisablesKeepAlive checks that the response has Connection: close if the body was closed
// before its end, as after an early upstream response. Otherwise the client would reuse the connection.
func TestClosedBodyDisablesKeepAlive(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		_ = x.Request.Body.(io.Closer).Close()
		_ = x.ExitBody(200, "", []byte("early"))
		_ = r.Send(x, nil)
	}, nil)
	for _, rest := range []string{"Content-Length: 6\r\n\r\nabc", "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n"} {
		c := dial(t, address)
		c.send("POST / HTTP/1.1\r\nHost: h\r\n" + rest)
		if status, header, body := c.readResponse("POST"); status != 200 || body != "early" || header.Get("Connection") != "close" {
			t.Errorf("%.17q: %d %q, Connection: %s", rest, status, body, header.Get("Connection"))
		}
	}
}

// TestPendingBodyReadDisablesKeepAlive checks that the response has Connection: close if a Read of the
// request body is still in progress, as happens with an HTTP/2 upstream.
func TestPendingBodyReadDisablesKeepAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
			read := make(chan error)
			body := x.Request.Body
			go func() {
				_, err := io.Copy(io.Discard, body)
				read <- err
			}()
			synctest.Wait() // let the Read block on the client
			_ = x.ExitBody(200, "", []byte("early"))
			_ = r.Send(x, nil)
			_ = body.(io.Closer).Close()
			if <-read == nil {
				t.Error("the body was whole")
			}
		}, nil)
		for _, rest := range []string{"Content-Length: 6\r\n\r\nabc", "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n"} {
			c := dial(t, address)
			c.send("POST / HTTP/1.1\r\nHost: h\r\n" + rest)
			if status, header, body := c.readResponse("POST"); status != 200 || body != "early" || header.Get("Connection") != "close" {
				t.Errorf("%.17q: %d %q, Connection: %s", rest, status, body, header.Get("Connection"))
			}
		}
	})
}

// TestLongChunkedBodyIsDiscarded checks that the connection survives a long unread chunked body,
// because the response has already promised keep-alive.
func TestLongChunkedBodyIsDiscarded(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		_ = x.ExitBody(200, "", []byte("ignored"))
		_ = r.Send(x, nil)
	}, nil)
	c := dial(t, address)
	c.send("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n" +
		strings.Repeat("2710\r\n"+strings.Repeat("x", 10_000)+"\r\n", 100) +
		"0\r\n\r\nGET / HTTP/1.1\r\nHost: h\r\n\r\n")
	c.expectResponse("POST", 200, "ignored")
	c.expectResponse("GET", 200, "ignored")
}

// TestDrainIgnoresUnreadBodies checks that a client that keeps sending its body after the response does
// not delay Drain.
func TestDrainIgnoresUnreadBodies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		address, e := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
			_ = x.ExitBody(200, "", []byte("early"))
			_ = r.Send(x, nil)
		}, nil)
		for _, framing := range []string{"Transfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n", "Content-Length: 9999\r\n\r\nhello"} {
			c := dial(t, address)
			c.send("POST / HTTP/1.1\r\nHost: h\r\n" + framing)
			c.expectResponse("POST", 200, "early")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		if err := e.Drain(ctx); err != nil {
			t.Error(err)
		}
	})
}

// TestDrainDeliversWholeResponse checks that a slow client with an unread request body gets its whole
// response during Drain.
func TestDrainDeliversWholeResponse(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	large := strings.Repeat("0123456789abcdef", 1<<15)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	sent := make(chan struct{})
	e := serve(t, largeBufferListener{l}, http1.Options{Handler: handler(func(x *pdk.Exchange, r proxy.Responder) {
		_ = x.ExitBody(200, "", []byte(large))
		_ = r.Send(x, nil)
		close(sent)
	})})
	c := dialSmallBuffer(t, l.Addr().String())
	c.send("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n")
	<-sent
	drained := make(chan error, 1)
	go func() { drained <- e.Drain(context.Background()) }()
	// A slow client. Only a real socket has unacknowledged bytes.
	time.Sleep(1500 * time.Millisecond) // longer than the lingering timeout while draining
	c.expectResponse("POST", 200, large)
	if err := <-drained; err != nil {
		t.Error(err)
	}
}

// largeBufferListener accepts connections whose send buffer holds a large response.
type largeBufferListener struct{ net.Listener }

func (w largeBufferListener) Accept() (net.Conn, error) {
	nc, err := w.Listener.Accept()
	if err == nil {
		err = nc.(*net.TCPConn).SetWriteBuffer(4 << 20)
	}
	return nc, err
}

// TestRequestsAfterAChunkedBody pipelines more requests than the read buffer holds, which one read of the body
// takes from the socket.
func TestRequestsAfterAChunkedBody(t *testing.T) {
	const requests = 30
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		_, _ = io.ReadFull(x.Request.Body, make([]byte, 64<<10))
		_ = x.ExitBody(200, "text/plain", []byte(x.Request.RawPath))
		_ = r.Send(x, nil)
	}, nil)

	var wire strings.Builder
	for i := range requests {
		size := 1000 + i%2*9000
		fmt.Fprintf(&wire, "POST /%d HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%*s\r\n0\r\n\r\n", i, size, size, "")
	}
	c := dial(t, address)
	c.send(wire.String())

	for i := range requests {
		if status, _, body := c.readResponse("POST"); status != 200 || body != fmt.Sprint("/", i) {
			t.Fatalf("request %d: got %d %q", i, status, body)
		}
	}
}
