package transport_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

func liveHeap() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// Idle tunnels use little memory. The test's own ends of the connections are released before the heap
// is measured, but their sockets stay open.
func TestIdleTunnelsAreSmall(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("plaintext tunnels need hangup notifications to wait without a buffer")
	}

	const tunnels = 20
	source := httptest.NewUnstartedServer(nil)
	source.StartTLS()
	source.Close()
	config := &tls.Config{Certificates: source.TLS.Certificates, InsecureSkipVerify: true}

	for _, tt := range []struct {
		name   string
		secure bool
		limit  int
	}{{"plaintext", false, 12 << 10}, {"TLS on both sides", true, 92 << 10}} {
		t.Run(tt.name, func(t *testing.T) {
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = ln.Close() }()

			e := plainEndpoint(newTransport(t, transport.Options{}), ln.Addr().String())
			payload := payloadOfSize(300 << 10)

			before := liveHeap()
			for range tunnels {
				u, fault := e.Connect(t.Context(), transport.Timeouts{Connect: time.Minute})
				if fault != nil {
					t.Fatal(fault)
				}
				socket, err := ln.Accept()
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = socket.Close() })

				near, far := tcpPair(t)
				client, accepted, upstream := net.Conn(near), net.Conn(far), socket
				if tt.secure {
					client, accepted = tls.Client(near, config), tls.Server(&rawio.RecordConn{Conn: far}, config)
					u.Conn, upstream = tls.Client(&rawio.RecordConn{Conn: u.Conn}, config), tls.Server(socket, config)
				}

				running.Go(func() {
					_ = transport.Tunnel(accepted, nil, u, transport.Timeouts{Read: time.Minute, Write: time.Minute})
				})
				for _, size := range []int{1, 2 << 10, 2<<10 + 1, len(payload), 16 << 10, 2 << 10} {
					sendThrough(t, client, upstream, payload[:size])
					sendThrough(t, upstream, client, payload[:size])
				}
			}

			each := (liveHeap() - before) / tunnels
			runtime.KeepAlive(payload)
			if t.Logf("%d bytes per tunnel", each); each > tt.limit {
				t.Errorf("an idle tunnel holds %d bytes, want at most %d", each, tt.limit)
			}
		})
	}
}

func sendThrough(t *testing.T, from, to net.Conn, message []byte) {
	t.Helper()
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { _, _ = from.Write(message) })
	got := make([]byte, len(message))
	_ = to.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadFull(to, got); err != nil || !bytes.Equal(got, message) {
		t.Fatalf("a message of %d bytes did not arrive intact: %v", len(message), err)
	}
}
