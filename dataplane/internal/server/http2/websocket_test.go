package http2_test

import (
	"context"
	"crypto/sha1"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	wire "golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestExtendedConnectIsAnnounced checks that the server's SETTINGS enable extended CONNECT (RFC 8441).
func TestExtendedConnectIsAnnounced(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {}, nil)
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
	_, _ = io.WriteString(nc, wire.ClientPreface)
	framer := wire.NewFramer(nc, nc)
	if err := framer.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	f, err := framer.ReadFrame()
	if err != nil {
		t.Fatal(err)
	}
	settings, ok := f.(*wire.SettingsFrame)
	if !ok {
		t.Fatalf("the first frame is %v", f)
	}
	if v, ok := settings.Value(wire.SettingEnableConnectProtocol); !ok || v != 1 {
		t.Errorf("SETTINGS_ENABLE_CONNECT_PROTOCOL is %d, %v", v, ok)
	}
}

func validAcceptKey(key string) string {
	sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// echo accepts the upgrade and echoes the data in upper case until the client closes.
func echo(t *testing.T, acceptFor func(key string) string) handler {
	return func(x *pdk.Exchange, r proxy.Responder) {
		h := &x.Request.Header
		if x.Request.Method != "GET" || !x.Request.WebSocket || h.Get("Upgrade") != "websocket" || h.Has(":protocol") || x.Request.Body != nil {
			t.Errorf("the request is %s with %+v", x.Request.Method, h.Fields())
		}
		if len(h.Get("Sec-WebSocket-Key")) != 24 || h.Count("Sec-WebSocket-Key") != 1 {
			t.Errorf("the key is %q", h.Values(nil, "Sec-WebSocket-Key"))
		}

		x.Response.Status = 101
		x.Response.Header.Set("Upgrade", "websocket")
		x.Response.Header.Set("Sec-WebSocket-Accept", acceptFor(h.Get("Sec-WebSocket-Key")))
		x.Response.Header.Set("Sec-WebSocket-Protocol", "chat")
		conn, _, err := r.Hijack(x)
		if err != nil {
			return
		}

		b := make([]byte, 64)
		for {
			n, err := conn.Read(b)
			if n > 0 {
				if _, err := conn.Write([]byte(strings.ToUpper(string(b[:n])))); err != nil {
					t.Error(err)
				}
			}
			if err != nil {
				break
			}
		}

		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}
}

func connectRequest(t *testing.T, address, protocol string, body io.Reader) *http.Request {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodConnect, "http://"+address+"/chat?room=1", body)
	if err != nil {
		t.Fatal(err)
	}
	req.Header[":protocol"] = []string{protocol}
	req.Header.Set("Sec-WebSocket-Version", "13")
	req.Header.Set("Sec-WebSocket-Key", "mine") // not used in RFC 8441
	return req
}

// h2cClient returns a client that can send :protocol. It uses the deprecated x/net transport, because
// net/http rejects such requests.
//
//nolint:staticcheck // same reason as above
func h2cClient(t *testing.T) *http.Client {
	t.Helper()
	tr := &wire.Transport{AllowHTTP: true, DialTLSContext: func(ctx context.Context, network, address string, _ *tls.Config) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: testkit.Timeout}
}

func TestWebSocket(t *testing.T) {
	address, _ := startServer(t, echo(t, validAcceptKey), nil)
	in, out := io.Pipe()
	resp, err := h2cClient(t).Do(connectRequest(t, address, "websocket", in))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != 200 || resp.Header.Get("Sec-WebSocket-Protocol") != "chat" ||
		resp.Header.Get("Sec-WebSocket-Accept") != "" || resp.Header.Get("Upgrade") != "" {
		t.Errorf("got %d with %v", resp.StatusCode, resp.Header)
	}
	b := make([]byte, 5)
	for range 3 {
		if _, err := io.WriteString(out, "hello"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(resp.Body, b); err != nil || string(b) != "HELLO" {
			t.Fatalf("got %q, %v", b, err)
		}
	}
	_ = out.Close()
	if rest, err := io.ReadAll(resp.Body); err != nil || len(rest) > 0 {
		t.Errorf("the end: %q, %v", rest, err)
	}
}

func TestWebSocketRefused(t *testing.T) {
	address, _ := startServer(t, echo(t, func(string) string { return "something else" }), nil)
	resp, err := h2cClient(t).Do(connectRequest(t, address, "websocket", strings.NewReader("x")))
	if err == nil {
		t.Errorf("without proof of the key: %d", resp.StatusCode)
		_ = resp.Body.Close()
	}
	resp, err = h2cClient(t).Do(connectRequest(t, address, "connect-udp", strings.NewReader("x")))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != 405 {
		t.Errorf("another protocol: %d", resp.StatusCode)
	}
	// A plain CONNECT is refused.
	if got := sendRawRequest(t, address, ":method", "CONNECT", ":authority", "h.example:443"); got != "405" {
		t.Errorf("CONNECT: %s", got)
	}
	if got := sendRawRequest(t, address, ":method", "GET", ":scheme", "http", ":path", "/", ":authority", "h", ":protocol", "websocket"); got != "400" {
		t.Errorf("GET with :protocol: %s", got)
	}
}

// TestTunnelEndsFromBothSides checks that both directions of a tunnel can close it concurrently, and
// that closing interrupts a write that is blocked on flow control.
func TestTunnelEndsFromBothSides(t *testing.T) {
	done := make(chan struct{})
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		x.Response.Status = 101
		x.Response.Header.Set("Sec-WebSocket-Accept", validAcceptKey(x.Request.Header.Get("Sec-WebSocket-Key")))
		conn, _, err := r.Hijack(x)
		if err != nil {
			t.Error(err)
			return
		}

		ended := make(chan error)
		go func() {
			_, err := conn.Write(make([]byte, 1<<20))
			_ = conn.(interface{ CloseWrite() error }).CloseWrite()
			ended <- err
		}()

		_, _ = conn.Read(make([]byte, 1)) // the client's window is full by now
		_ = conn.Close()
		if err := <-ended; !errors.Is(err, h2.ErrEnded) {
			t.Errorf("Write = %v", err)
		}
		close(done)
	}, nil)

	p := newRawClient(t, address)
	p.sendHeaders(1, false, ":method", "CONNECT", ":protocol", "websocket", ":scheme", "http", ":path", "/", ":authority", "h")
	for got := 0; got < 65535; {
		f, err := p.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		if d, ok := f.(*wire.DataFrame); ok {
			got += len(d.Data())
		}
	}

	if err := p.WriteData(1, false, []byte("x")); err != nil {
		t.Fatal(err)
	}
	select {
	case <-done:
	case <-time.After(testkit.Timeout): //nolint:forbidigo // a test timeout
		t.Error("the write still waits")
	}
}
