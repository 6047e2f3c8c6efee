package http2_test

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/http2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// relayHTTP1 responds with the body of an HTTP/1 upstream, of which buffered arrived with the headers.
func relayHTTP1(buffered string, rest io.Reader, length int64) handler {
	return func(x *pdk.Exchange, r proxy.Responder) {
		var body message.Body
		body.Start(rest, []byte(buffered+" "), 0, len(buffered), length, false, &x.Response.Trailer, 0)
		x.Response.Status, x.Response.Body, x.Response.ContentLength = 200, &body, length
		_ = r.Send(x, nil)
	}
}

// writeCounter counts the writes to a connection.
type writeCounter struct {
	net.Conn

	writes *atomic.Int32
}

func (c writeCounter) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// TestSmallResponseTakesOneWrite checks that the headers, body and end of a response are sent together
// if they arrived together.
func TestSmallResponseTakesOneWrite(t *testing.T) {
	for name, h := range map[string]handler{
		"length":   relayHTTP1("hello", http.NoBody, 5),
		"chunked":  relayHTTP1("2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n", http.NoBody, -1),
		"trailers": relayHTTP1("5\r\nhello\r\n0\r\nX-Sum: 1\r\n\r\n", http.NoBody, -1),
	} {
		t.Run(name, func(t *testing.T) {
			_, e := startServer(t, h, nil)
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = l.Close() }()

			var writes atomic.Int32
			go func() {
				if nc, err := l.Accept(); err == nil {
					e.Serve(writeCounter{nc, &writes}, http2.Info{})
				}
			}()

			const responses, otherWrites = 50, 10 // SETTINGS, and responses that a concurrent flush splits
			client := newClient(t)
			for range responses {
				response, err := client.Get("http://" + l.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				body, err := io.ReadAll(response.Body)
				if _ = response.Body.Close(); err != nil || string(body) != "hello" {
					t.Fatalf("got %q, %v", body, err)
				}
			}

			if n := writes.Load(); n > responses+otherWrites {
				t.Errorf("%d responses took %d writes", responses, n)
			}
		})
	}
}

// TestPartialResponseIsNotHeldBack checks that the client gets what has arrived while the upstream
// pauses.
func TestPartialResponseIsNotHeldBack(t *testing.T) {
	for name, test := range map[string]struct {
		buffered, want string
		length         int64
	}{
		"headers only":         {"", "", 5},
		"chunk size only":      {"5\r\n", "", -1},
		"part of the length":   {"he", "he", 5},
		"chunk and next size":  {"2\r\nhe\r\n3\r\n", "he", -1},
		"part of the trailers": {"2\r\nhe\r\n0\r\nX-Sum", "he", -1},
	} {
		t.Run(name, func(t *testing.T) {
			rest, upstream := io.Pipe()
			defer func() { _ = upstream.Close() }()
			address, _ := startServer(t, relayHTTP1(test.buffered, rest, test.length), nil)
			response, err := newClient(t).Get("http://" + address)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = response.Body.Close() }()
			got := make([]byte, len(test.want))
			if _, err := io.ReadFull(response.Body, got); err != nil || string(got) != test.want {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
}
