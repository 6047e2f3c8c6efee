package rpc_test

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Nodes can connect while anonymous peers hold as many connections as they can, both silent ones and
// ones that completed the handshake.
func TestNodesConnectDuringAnonymousFlood(t *testing.T) {
	withSynctestPlane(t, func(t *testing.T, p *testPlane) {
		joined := p.joiner("joined")
		if err := joined.join(p.token(1)); err != nil {
			t.Fatal(err)
		}
		good := p.connect(hello("good"))
		good.recv()

		anonymous := make([]net.Conn, 0, 600)
		for i := range cap(anonymous) {
			c, err := p.dialer(t.Context(), p.address)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
			if i%2 == 0 {
				if err := tls.Client(c, p.joiner("").tls()).HandshakeContext(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			anonymous = append(anonymous, c)
		}

		var left atomic.Int32
		var reads sync.WaitGroup
		for i := 0; i < len(anonymous); i += 2 {
			reads.Go(func() {
				_ = anonymous[i].SetReadDeadline(time.Now().Add(500 * time.Millisecond))
				if _, err := io.Copy(io.Discard, anonymous[i]); os.IsTimeout(err) {
					left.Add(1)
				}
			})
		}
		reads.Wait()
		if n := left.Load(); n == 0 || n > 256 {
			t.Errorf("%d strangers are left", n)
		}

		p.connect(hello("shared")).recv()
		if _, err := joined.openStream(joined.tls(), joined.id); err != nil {
			t.Errorf("a node that has joined: %v", err)
		}
		if err := p.joiner("new").join(p.token(1)); err != nil {
			t.Errorf("a node that joins: %v", err)
		}

		p.put("a")
		good.apply()
	})
}
