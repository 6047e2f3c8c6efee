package e2e

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func newSmallNode(t *testing.T) *overloadCluster {
	t.Helper()
	if !fullOverloadEnabled() {
		t.Skip("runs in make overload-test")
	}
	return newOverloadClusterWithLimit(t, 256<<20)
}

func TestOverloadByHungService(t *testing.T) {
	o := newSmallNode(t)
	o.addBlockingRoute(t)
	hung := sendingClient("GET /held/wait HTTP/1.1\r\nHost: h\r\n\r\n")
	for name, load := range map[string]struct {
		address string
		count   int
		client  idleClient
	}{
		"HTTP1": {strings.TrimPrefix(o.node.base, "http://"), 5000, hung},
		"HTTP2": {o.h2c, 50, streamOpeningClient(100)},
	} {
		t.Run(name, func(t *testing.T) {
			o.checkSurvivesLoad(t, func(ctx context.Context) {
				_, closeAll := openIdleClients(t, "tcp", load.address, load.count, load.count, load.client)
				context.AfterFunc(ctx, closeAll)
			})
		})
	}
}

func echoAfterUpgrade(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") == "" {
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	_, _ = io.Copy(struct{ io.Writer }{conn}, struct{ io.Reader }{conn}) // splicing would take more descriptors
}

// countEchoes sends a frame of 40 KiB on each WebSocket, and returns how many came back.
func countEchoes(sockets []net.Conn) (count int) {
	frame := append([]byte("\x82\xfe\xa0\x00mask"), make([]byte, 40<<10)...)
	echo := make([]byte, len(frame))
	for _, conn := range sockets {
		_ = conn.SetDeadline(time.Now().Add(waitTimeout))
		_, _ = conn.Write(frame)
		if _, err := io.ReadFull(conn, echo); err == nil {
			count++
		}
	}
	return count
}

// With TLS on both sides, the buffers of authenticated WebSockets outgrow the node after it admitted them.
func TestOverloadByWebSockets(t *testing.T) {
	for name, want := range map[string]int{"plain": 2500, "TLS": 800} {
		t.Run(name, func(t *testing.T) {
			o := newSmallNode(t)
			var sockets []net.Conn
			client := func(conn net.Conn) error {
				_, _ = io.WriteString(conn, "GET /ws?apikey=ws HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
				status, err := bufio.NewReader(conn).ReadString('\n')
				if strings.Contains(status, " 101 ") {
					sockets = append(sockets, conn)
				}
				return err
			}

			address := strings.TrimPrefix(o.node.base, "http://")
			newServer := httptest.NewServer
			if name == "TLS" {
				address = o.node.tls
				newServer = httptest.NewTLSServer
				client = withTLSHandshake("http/1.1", client)
			}

			upstream := newServer(http.HandlerFunc(echoAfterUpgrade))
			t.Cleanup(upstream.Close)
			o.addService("ws", upstream.URL, "/ws")
			o.must("PATCH", "/services/ws", form("read_timeout", "600000"), 200)
			if name == "TLS" {
				o.must("PATCH", "/services/ws", object{"tls_verify": false}, 200)
			}
			o.must("POST", "/consumers/overload/key-auth", form("key", "ws"), 201)
			o.must("POST", "/routes/ws/plugins", form("name", "key-auth"), 201)

			o.checkSurvivesLoad(t, func(ctx context.Context) {
				_, closeAll := openIdleClients(t, "tcp", address, 3500, 3500, client)
				context.AfterFunc(ctx, closeAll)
				countEchoes(sockets)
				open := countEchoes(sockets)
				t.Logf("%d WebSockets were admitted, and %d stayed open", len(sockets), open)
				if open < want {
					t.Errorf("want at least %d open", want)
				}
			})
		})
	}
}
