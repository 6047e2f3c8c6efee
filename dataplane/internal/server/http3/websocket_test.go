package http3_test

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	wire "github.com/quic-go/quic-go/http3"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func withInformationalTrace(ctx context.Context, onResponse func(status int, header http.Header)) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
		onResponse(status, http.Header(header))
		return nil
	}})
}

// openWebSocket sends an extended CONNECT request for a WebSocket.
func openWebSocket(t *testing.T, c *wire.ClientConn, address string) (*wire.RequestStream, *http.Response) {
	t.Helper()
	s, err := c.OpenRequestStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	err = s.SendRequestHeader(&http.Request{
		Method: http.MethodConnect, Proto: "websocket", Host: address, URL: &url.URL{Scheme: "https", Host: address, Path: "/chat"},
		Header: http.Header{"Sec-Websocket-Version": {"13"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	resp, err := s.ReadResponse()
	if err != nil {
		t.Fatal(err)
	}
	return s, resp
}

// acceptWebSocket accepts the WebSocket handshake and hijacks the stream.
func acceptWebSocket(x *pdk.Exchange, r proxy.Responder) (net.Conn, error) {
	sum := sha1.Sum([]byte(x.Request.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	x.Response.Status = 101
	x.Response.Header.Set("Sec-WebSocket-Accept", base64.StdEncoding.EncodeToString(sum[:]))
	conn, _, err := r.Hijack(x)
	return conn, err
}

// TestWebSocket opens a WebSocket (RFC 9220) and closes its two directions in turn.
func TestWebSocket(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		h := &x.Request.Header
		if x.Request.Method != "GET" || !x.Request.WebSocket || h.Get("Upgrade") != "websocket" || x.Request.RawPath != "/chat" {
			t.Errorf("the request is %s %s with %+v", x.Request.Method, x.Request.RawPath, h.Fields())
		}

		conn, err := acceptWebSocket(x, r)
		if err != nil {
			t.Error(err)
			return
		}

		b, err := io.ReadAll(conn)
		if err != nil {
			t.Error(err)
		}
		if _, err := conn.Write(append(b, " is all"...)); err != nil {
			t.Error(err)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}, nil)

	_, c := dial(t, address)
	s, resp := openWebSocket(t, c, address)
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s; want 200", resp.Status)
	}

	if _, err := s.Write([]byte("this")); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "this is all" {
		t.Errorf("%q came back, %v", b, err)
	}
}

// TestRejectedWebSocketWithTrailers checks that an ordinary response with trailers to a WebSocket
// request completes.
func TestRejectedWebSocketWithTrailers(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		x.Source, x.Response.Status, x.Response.ContentLength, x.Response.Body = pdk.SourceUpstream, 200, -1, strings.NewReader("hello")
		x.Response.Trailer.Add("X-Sum", "1")
		_ = r.Send(x, nil)
	}, nil)
	_, c := dial(t, address)
	s, resp := openWebSocket(t, c, address)
	if err := s.SetReadDeadline(time.Now().Add(testkit.Timeout)); err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "hello" {
		t.Errorf("%q, %v", b, err)
	}
}

// TestCloseWhileWriting checks that a WebSocket can be closed while another goroutine writes, as a
// tunnel does when one direction fails.
func TestCloseWhileWriting(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		conn, err := acceptWebSocket(x, r)
		if err != nil {
			t.Error(err)
			return
		}

		written := make(chan struct{})
		go func() {
			defer close(written)
			for err := error(nil); err == nil; {
				_, err = conn.Write(make([]byte, 10<<10))
			}
		}()

		_, _ = conn.Read(make([]byte, 1))
		_ = conn.Close()
		<-written
	}, nil)

	_, c := dial(t, address)
	for range 20 {
		s, resp := openWebSocket(t, c, address)
		if _, err := io.ReadFull(resp.Body, make([]byte, 1<<10)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body) // must not block
	}
}

// TestWebSocketHalfClose checks that closing the server's side is not reported as a client disconnect,
// and that the client's remaining data still arrives.
func TestWebSocketHalfClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notified, passed := make(chanWatcher), make(chan struct{})
		address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
			defer close(passed)
			r.(interface{ Watch(w h2.Watcher) bool }).Watch(notified)
			conn, err := acceptWebSocket(x, r)
			if err != nil {
				t.Error(err)
				return
			}

			if err := conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
				t.Error(err)
			}
			if b, err := io.ReadAll(conn); err != nil || string(b) != "bye" {
				t.Errorf("%q, %v", b, err)
			}

			select {
			case <-notified:
				t.Error("the client is said to have gone")
			case <-time.NewTimer(50 * time.Millisecond).C:
			}
		}, nil)

		_, c := dial(t, address)
		s, resp := openWebSocket(t, c, address)
		if b, err := io.ReadAll(resp.Body); err != nil || len(b) > 0 {
			t.Errorf("%q, %v", b, err)
		}

		if _, err := s.Write([]byte("bye")); err != nil {
			t.Error(err)
		}
		_ = s.Close()
		<-passed
	})
}
