package transport_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const switchingProtocols = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: echo\r\nConnection: Upgrade\r\n\r\n"

// tcpPair returns both ends of a TCP connection.
func tcpPair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	a, b := testnet.Pair(t)
	return a.(*net.TCPConn), b.(*net.TCPConn)
}

// startUpgradedTunnel sends a request that gets a 101, and starts the tunnel.
func startUpgradedTunnel(t *testing.T, handle func(c net.Conn), ahead string, timeouts transport.Timeouts) (client *net.TCPConn, done chan error) {
	t.Helper()
	u := listen(t, func(c net.Conn, _ int) {
		if _, err := c.Read(make([]byte, 4096)); err == nil {
			handle(c)
		}
	})
	x, c := newExchange(nil, 0), newCall()
	c.Upgrade = true
	x.Request.Header.Add("Upgrade", "echo")
	if err := plainEndpoint(newTransport(t, transport.Options{}), u.address()).RoundTrip(x, c); err != nil {
		t.Fatal(err)
	}
	if x.Response.Status != 101 || c.Upgraded == nil || x.Response.Header.Get("Upgrade") != "echo" || x.Response.Body != nil {
		t.Fatalf("response = %+v", &x.Response)
	}
	x.Reset()
	client, far := tcpPair(t)
	done = make(chan error, 1)
	go func() { done <- transport.Tunnel(far, []byte(ahead), c.Upgraded, timeouts) }()
	return client, done
}

func TestTunnel(t *testing.T) {
	client, done := startUpgradedTunnel(t, func(c net.Conn) {
		_, _ = io.WriteString(c, switchingProtocols+"hello ") // data follows the 101 immediately
		_, _ = io.Copy(c, c)
		_, _ = io.WriteString(c, " bye")
	}, "early ", transport.Timeouts{Read: time.Minute, Write: time.Minute})
	large := bytes.Repeat([]byte("0123456789"), 100<<10)
	go func() {
		_, _ = client.Write(large)
		_ = client.CloseWrite() // the other direction stays open
	}()
	got, err := io.ReadAll(client)
	if err != nil {
		t.Fatal(err)
	}
	if want := "hello early " + string(large) + " bye"; string(got) != want {
		t.Errorf("got %d bytes, want %d", len(got), len(want))
	}
	if err := <-done; err != nil {
		t.Errorf("Tunnel() = %v", err)
	}
}

func TestTunnelEndsWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, accepted := testnet.Pair(t)
		upstream, _ := testnet.Pair(t)
		done := make(chan error, 1)
		go func() {
			done <- transport.Tunnel(accepted, nil, &transport.Upgraded{Conn: upstream}, transport.Timeouts{Read: 2 * shortTimeout})
		}()
		// An idle direction stays open while the other is active.
		start := time.Now()
		for time.Since(start) < 6*shortTimeout {
			if _, err := client.Write([]byte("a")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(shortTimeout / 3)
		}
		select {
		case err := <-done:
			t.Fatalf("Tunnel() = %v while busy", err)
		default:
		}
		if err := <-done; err == nil {
			t.Error("Tunnel() = nil, want an error of the timeout")
		}
		if _, err := client.Read(make([]byte, 1)); err == nil {
			t.Error("client's connection is open")
		}
	})
}

func TestTunnelEndsWithReset(t *testing.T) {
	client, done := startUpgradedTunnel(t, func(c net.Conn) {
		_, _ = io.WriteString(c, switchingProtocols)
		_, _ = c.Read(make([]byte, 1))
		_ = c.(*net.TCPConn).SetLinger(0)
	}, "", transport.Timeouts{})
	_, _ = client.Write([]byte("ab"))
	if err := <-done; err == nil || errors.Is(err, net.ErrClosed) {
		t.Errorf("Tunnel() = %v, want the reset", err)
	}
}

func TestTunnelWithoutHalfClose(t *testing.T) {
	near, far := net.Pipe() // has no CloseWrite
	upstream, peer := tcpPair(t)
	done := make(chan error, 1)
	go func() { done <- transport.Tunnel(far, nil, &transport.Upgraded{Conn: upstream}, transport.Timeouts{}) }()
	_, _ = near.Write([]byte("abc"))
	buf := make([]byte, 3)
	if _, err := io.ReadFull(peer, buf); err != nil || string(buf) != "abc" {
		t.Errorf("read = %q, %v", buf, err)
	}
	_ = peer.Close()
	if err := <-done; err != nil {
		t.Errorf("Tunnel() = %v", err)
	}
	_ = near.Close()
}

func TestUpgradeRefused(t *testing.T) {
	u := listen(t, alwaysRespond(okResponse))
	x, c := newExchange(nil, 0), newCall()
	defer x.Reset()
	c.Upgrade = true
	if err := plainEndpoint(newTransport(t, transport.Options{}), u.address()).RoundTrip(x, c); err != nil {
		t.Fatal(err)
	}
	if x.Response.Status != 200 || c.Upgraded != nil || readAll(t, x) != "ok" {
		t.Errorf("response = %+v", &x.Response)
	}
}

func TestUpgradedIsClosed(t *testing.T) {
	upstream, peer := tcpPair(t)
	u := &transport.Upgraded{Conn: upstream}
	if err := u.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := peer.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("read = %v, want EOF", err)
	}
}

// TestTunnelEOFWithLastBytes checks, repeatedly and for both sides, that an EOF arriving with the last
// bytes is detected at once.
func TestTunnelEOFWithLastBytes(t *testing.T) {
	for _, side := range []string{"upstream", "client"} {
		t.Run(side, func(t *testing.T) {
			for range 200 {
				client, done := startUpgradedTunnel(t, func(c net.Conn) {
					_, _ = io.WriteString(c, switchingProtocols)
					b := make([]byte, 3)
					for range 2 { // so that the copy loop is in its second wait
						if _, err := io.ReadFull(c, b); err != nil {
							return
						}
						_, _ = c.Write(b)
					}
					if side == "client" {
						rest, _ := io.ReadAll(c)
						_, _ = c.Write(rest)
					}
				}, "", transport.Timeouts{Read: time.Minute, Write: time.Minute})

				b := make([]byte, 3)
				_, _ = io.WriteString(client, "one")
				if _, err := io.ReadFull(client, b); err != nil {
					t.Fatal(err)
				}

				_, _ = io.WriteString(client, "two")
				want := "two"
				if side == "client" {
					_, _ = io.WriteString(client, "three")
					_ = client.CloseWrite()
					want = "twothree"
				}

				_ = client.SetReadDeadline(time.Now().Add(testkit.Timeout))
				got, err := io.ReadAll(client)
				if err != nil || string(got) != want {
					t.Fatalf("got %q, %v, want %q and the end", got, err, want)
				}

				_ = client.Close()
				if err := <-done; err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// TestTunnelEndsWhileBlocked checks that a failure on one side also ends a direction that is blocked on
// a write.
func TestTunnelEndsWhileBlocked(t *testing.T) {
	full := make(chan struct{})
	client, done := startUpgradedTunnel(t, func(c net.Conn) {
		_, _ = io.WriteString(c, switchingProtocols)
		b := make([]byte, 1<<20)
		for {
			_ = c.SetWriteDeadline(time.Now().Add(shortTimeout))
			if _, err := c.Write(b); err != nil {
				break
			}
		}
		close(full)
		_, _ = io.Copy(io.Discard, c)
	}, "", transport.Timeouts{})
	<-full
	_ = client.SetLinger(0)
	_ = client.Close() // closing with unread data sends a TCP reset
	timer := time.NewTimer(testkit.Timeout)
	defer timer.Stop()
	select {
	case err := <-done:
		if err == nil {
			t.Error("a tunnel ends well although its client has reset it")
		}
	case <-timer.C:
		t.Fatal("the tunnel is still there")
	}
}

// dataWithEOFConn returns its last bytes together with io.EOF, as TLS does.
type dataWithEOFConn struct {
	net.Conn

	bytes string
}

func (l *dataWithEOFConn) Read(p []byte) (int, error) {
	n := copy(p, l.bytes)
	l.bytes = l.bytes[n:]
	return n, io.EOF
}

// stalledConn is a connection whose writes time out.
type stalledConn struct{ *net.TCPConn }

func (stalledConn) Write([]byte) (int, error) { return 0, os.ErrDeadlineExceeded }

// TestTunnelFinalWriteFails checks that a side does not get a clean EOF if the last write to it failed.
func TestTunnelFinalWriteFails(t *testing.T) {
	client, _ := tcpPair(t)
	upstream, _ := tcpPair(t)
	done := make(chan error, 1)
	go func() {
		done <- transport.Tunnel(&dataWithEOFConn{client, "bye"}, nil, &transport.Upgraded{Conn: stalledConn{upstream}}, transport.Timeouts{})
	}()
	timer := time.NewTimer(testkit.Timeout)
	defer timer.Stop()
	select {
	case err := <-done:
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Tunnel() = %v, want the timeout of writing", err)
		}
	case <-timer.C:
		t.Fatal("the tunnel is still there")
	}
}

// halfCloseRecorder is a connection whose CloseWrite only records the call.
type halfCloseRecorder struct {
	net.Conn

	ended bool
}

func (h *halfCloseRecorder) CloseWrite() error {
	h.ended = true
	return nil
}

// TestTunnelHalfCloseTimeout checks that after a half-close the other side can still send, and that the
// tunnel ends soon if it does not, regardless of the service's timeouts.
func TestTunnelHalfCloseTimeout(t *testing.T) {
	for _, replyDelay := range []time.Duration{0, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			peer, upstream := net.Pipe()
			if replyDelay > 0 {
				go func() {
					time.Sleep(replyDelay)
					_, _ = near.Write([]byte("bye"))
				}()
			}
			go func() { _, _ = io.Copy(io.Discard, peer) }()
			client, start := &halfCloseRecorder{Conn: far}, time.Now()
			err := transport.Tunnel(client, nil, &transport.Upgraded{Conn: &dataWithEOFConn{upstream, ""}},
				transport.Timeouts{Read: time.Hour, Write: time.Hour})
			if took := time.Since(start); err != nil || !client.ended || took != replyDelay+5*time.Second {
				t.Errorf("Tunnel() = %v after %v", err, took)
			}
		})
	}
}
