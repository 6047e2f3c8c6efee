package http3_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	wire "github.com/quic-go/quic-go/http3"
	"github.com/quic-go/quic-go/testutils/simnet"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/http3"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// network is an in-memory network that runs on synctest's clock.
type network struct {
	simnet.PerfectRouter

	// delays returns one delay for each copy of a packet to deliver; an empty result drops the packet.
	// If it is nil, packets arrive immediately.
	delays     atomic.Pointer[func(p simnet.Packet) []time.Duration]
	migratedTo atomic.Pointer[net.UDPAddr] // the client's apparent address, if it has migrated
}

func hostAddr(host byte) *net.UDPAddr {
	return &net.UDPAddr{IP: net.IPv4(10, 0, 0, host).To4(), Port: 443}
}

// SendPacket implements simnet.Router.
func (n *network) SendPacket(p simnet.Packet) error {
	after := []time.Duration{0}
	if delays := n.delays.Load(); delays != nil {
		after = (*delays)(p)
	}
	if moved := n.migratedTo.Load(); moved != nil {
		if fromClient(p) {
			p.From = moved
		} else {
			if p.To.String() != moved.String() {
				return nil
			}
			p.To = hostAddr(2)
		}
	}
	for _, d := range after {
		time.AfterFunc(d+time.Millisecond, func() { _ = n.PerfectRouter.SendPacket(p) })
	}
	return nil
}

func fromClient(p simnet.Packet) bool { return p.From.String() == hostAddr(2).String() }

// runOnNetwork runs test with a server and a connected client on a simulated network.
func runOnNetwork(t *testing.T, h handler, test func(t *testing.T, n *network, s *http3.Server, qc *quic.Conn)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		s := serve(t, simnet.NewSimConn(hostAddr(1), n), h, nil)
		socket := simnet.NewSimConn(hostAddr(2), n)
		tr := &quic.Transport{Conn: socket}
		t.Cleanup(func() { _, _ = tr.Close(), socket.Close() })
		qc, err := tr.Dial(t.Context(), hostAddr(1), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		test(t, n, s, qc)
	})
}

// TestBadNetwork checks that requests and responses survive packet loss, reordering and duplication.
func TestBadNetwork(t *testing.T) {
	runOnNetwork(t, echo, func(t *testing.T, n *network, _ *http3.Server, qc *quic.Conn) {
		c := (&wire.Transport{}).NewClientConn(qc)

		var mu sync.Mutex
		count, lost := 0, 0
		delays := func(simnet.Packet) []time.Duration {
			mu.Lock()
			defer mu.Unlock()
			count++
			switch {
			case count%11 == 0:
				lost++
				return nil
			case count%7 == 0:
				return []time.Duration{20 * time.Millisecond} // reordered
			case count%5 == 0:
				return []time.Duration{0, 0, 5 * time.Millisecond}
			}
			return []time.Duration{0}
		}
		n.delays.Store(&delays)

		large := strings.Repeat("0123456789abcdef", 1<<14)
		for range 3 {
			resp, err := c.RoundTrip(newRequest(t.Context(), t, "POST", "https://a.test/", strings.NewReader(large)))
			if err != nil {
				t.Fatal(err)
			}
			if b, err := io.ReadAll(resp.Body); err != nil || string(b) != large {
				t.Errorf("%d bytes came back, %v", len(b), err)
			}
		}

		mu.Lock()
		defer mu.Unlock()
		if lost == 0 {
			t.Error("no packet was lost")
		}
	})
}

// TestConnectionMigration checks that a connection survives a change of the client's address, and that
// later requests report the new address.
func TestConnectionMigration(t *testing.T) {
	runOnNetwork(t, echo, func(t *testing.T, n *network, _ *http3.Server, qc *quic.Conn) {
		c := (&wire.Transport{}).NewClientConn(qc)
		seen := func() string {
			resp, err := c.RoundTrip(newRequest(t.Context(), t, "POST", "https://a.test/", strings.NewReader("hello")))
			if err != nil {
				t.Fatal(err)
			}
			if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "hello" {
				t.Errorf("%q, %v", b, err)
			}
			_, peer, _ := strings.Cut(resp.Header.Get("Seen"), "peer=")
			peer, _, _ = strings.Cut(peer, " ")
			return peer
		}
		if got := seen(); got != "10.0.0.2" {
			t.Errorf("the client is %s", got)
		}
		n.migratedTo.Store(hostAddr(3))
		_ = seen()
		if got := seen(); got != "10.0.0.3" {
			t.Errorf("the client is %s after it has moved", got)
		}
	})
}

// TestSlowClientIsNotCutOff checks that a slow reader gets its whole response and a GOAWAY after
// DisableKeepAlives or Drain.
func TestSlowClientIsNotCutOff(t *testing.T) {
	for name, end := range map[string]func(s *http3.Server) error{
		"part":  func(s *http3.Server) error { s.DisableKeepAlives(true); return nil },
		"drain": func(s *http3.Server) error { return s.Drain(context.Background()) },
	} {
		t.Run(name, func(t *testing.T) {
			runOnNetwork(t, echo, func(t *testing.T, _ *network, s *http3.Server, qc *quic.Conn) {
				c := (&wire.Transport{}).NewClientConn(qc)
				resp, err := c.RoundTrip(newRequest(t.Context(), t, "POST", "https://a.test/", strings.NewReader("hello")))
				if err != nil {
					t.Fatal(err)
				}

				ended := make(chan error, 1)
				go func() { ended <- end(s) }()
				time.Sleep(30 * time.Second)
				if _, err := c.OpenRequestStream(t.Context()); err == nil || !strings.Contains(err.Error(), "shutdown") {
					t.Errorf("another request: %v; want that the server has said GOAWAY", err)
				}

				if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "hello" {
					t.Errorf("%q, %v", b, err)
				}
				if err := <-ended; err != nil {
					t.Error(err)
				}

				synctest.Wait()
				time.Sleep(time.Second)
				if n := s.Connections(); n.Waiting+n.Writing > 0 {
					t.Errorf("connections are left: %+v", n)
				}
			})
		})
	}
}

// TestSlowClientsGetLargeResponses checks that a client gets all of a large buffered response as long
// as it keeps reading.
func TestSlowClientsGetLargeResponses(t *testing.T) {
	long := make([]byte, 4<<20)
	synctest.Test(t, func(t *testing.T) {
		address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
			_ = x.ExitBody(200, "", long)
			_ = r.Send(x, nil)
		}, nil)
		// The window is fixed. One that grows may take in more than this client reads within the idle
		// timeout, which starts when the server has sent everything.
		qc := dialQUICWith(t, address, &quic.Config{InitialStreamReceiveWindow: 256 << 10, MaxStreamReceiveWindow: 256 << 10})
		resp, err := (&wire.Transport{}).NewClientConn(qc).RoundTrip(newRequest(t.Context(), t, "GET", "https://a.test/", nil))
		if err != nil {
			t.Fatal(err)
		}
		for got := 0; got < len(long); time.Sleep(20 * time.Second) {
			n, err := io.CopyN(io.Discard, resp.Body, 256<<10)
			if got += int(n); err != nil {
				t.Fatalf("%v behind %d bytes", err, got)
			}
		}
	})
}

// TestUnreadUploadsDoNotBlock checks that unread request bodies do not block other requests on the
// connection.
func TestUnreadUploadsDoNotBlock(t *testing.T) {
	var release chan struct{}
	runOnNetwork(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.Method == http.MethodPost {
			<-release // simulates a slow upstream
		}
		echo(x, r)
	}, func(t *testing.T, _ *network, _ *http3.Server, qc *quic.Conn) {
		release = make(chan struct{})
		post := append(headersFrame(":method", "POST", ":scheme", "https", ":authority", "a.test", ":path", "/"), frame(0, make([]byte, 1<<20))...)
		var uploads sync.WaitGroup
		for range 20 {
			s, err := qc.OpenStream()
			if err != nil {
				t.Fatal(err)
			}
			uploads.Go(func() { _, _ = s.Write(post) })
		}
		time.Sleep(time.Second)
		if got := responseFields(t, qc, getFrame()); !strings.HasPrefix(got, ":status: 200") {
			t.Errorf("the next request got %q", got)
		}
		_ = qc.CloseWithError(0x100, "")
		close(release)
		uploads.Wait()
	})
}

// TestUnresponsiveClientDoesNotBlockDrain checks that a client that has vanished does not delay
// shutdown.
func TestUnresponsiveClientDoesNotBlockDrain(t *testing.T) {
	runOnNetwork(t, echo, func(t *testing.T, n *network, s *http3.Server, _ *quic.Conn) {
		delays := func(simnet.Packet) []time.Duration { return nil }
		n.delays.Store(&delays)
		startTime := time.Now()
		if err := s.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		if elapsed := time.Since(startTime); elapsed > 5*time.Second {
			t.Errorf("it took %v", elapsed)
		}
	})
}

// TestFINBeforeHeaders checks that a request without Content-Length has no body if its FIN arrives no
// later than its headers. Otherwise the upstream would get an empty body, and a client with Expect a
// 100 Continue.
func TestFINBeforeHeaders(t *testing.T) {
	runOnNetwork(t, echo, func(t *testing.T, n *network, _ *http3.Server, qc *quic.Conn) {
		post := headersFrame(":method", "POST", ":scheme", "https", ":authority", "a.test", ":path", "/")
		for _, one := range [][]byte{post, getFrame("expect", "100-continue")} {
			var late atomic.Bool
			delays := func(p simnet.Packet) []time.Duration {
				if fromClient(p) && late.CompareAndSwap(false, true) {
					return []time.Duration{10 * time.Millisecond}
				}
				return []time.Duration{0}
			}
			time.Sleep(time.Second) // let earlier packets arrive
			n.delays.Store(&delays)
			if got := responseFields(t, qc, one); !strings.HasPrefix(got, ":status: 200") || !strings.Contains(got, "length=0 body=false") {
				t.Errorf("the answer is %q", got)
			}
		}
	})
}

// TestResponseCompletesBeforeLogging checks that the client has the whole response before the handler,
// which logs it, returns.
func TestResponseCompletesBeforeLogging(t *testing.T) {
	logged := make(chan struct{})
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		echo(x, r)
		<-logged
	}, nil)
	c := newClient(t)
	c.Timeout = 5 * time.Second
	defer close(logged)
	for _, body := range []io.Reader{nil, strings.NewReader("hello"), bytes.NewReader(make([]byte, 10<<10))} {
		resp, err := c.Do(newRequest(t.Context(), t, http.MethodPost, "https://"+address, body))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(resp.Body); err != nil {
			t.Error(err)
		}
		_ = resp.Body.Close()
	}
}

// TestClientsReconnectAfterGoAway checks that a client that keeps sending requests during GOAWAY moves
// to a new connection without a failed request.
func TestClientsReconnectAfterGoAway(t *testing.T) {
	runOnNetwork(t, echo, func(t *testing.T, n *network, s *http3.Server, _ *quic.Conn) {
		socket := simnet.NewSimConn(hostAddr(4), n)
		transport := &quic.Transport{Conn: socket}
		tr := &wire.Transport{
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			Dial: func(ctx context.Context, _ string, c *tls.Config, o *quic.Config) (*quic.Conn, error) {
				return transport.Dial(ctx, hostAddr(1), c, o)
			},
		}
		defer func() { _, _, _ = tr.Close(), transport.Close(), socket.Close() }()
		s.DisableKeepAlives(true)
		before := s.Connections().Accepted
		for i := range 50 {
			resp, err := tr.RoundTrip(newRequest(t.Context(), t, "GET", "https://a.test/", nil))
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			time.Sleep(time.Duration(i) * 100 * time.Millisecond)
		}
		if n := s.Connections().Accepted - before; n < 10 {
			t.Errorf("the client has had %d connections", n)
		}
	})
}

// TestHandshakeFlood checks that clients that never finish their handshake receive at most three times
// the bytes that they sent, and that a flood triggers address validation.
func TestHandshakeFlood(t *testing.T) {
	testkit.Integration(t)
	runOnNetwork(t, echo, func(t *testing.T, n *network, _ *http3.Server, _ *quic.Conn) {
		var sent, got, retries atomic.Int64
		delays := func(p simnet.Packet) []time.Duration {
			if p.From.String() == hostAddr(4).String() {
				sent.Add(int64(len(p.Data)))
				return []time.Duration{0}
			}
			got.Add(int64(len(p.Data)))
			if p.Data[0]>>4 == 0xf { // a Retry packet (RFC 9000, 17.2.5)
				retries.Add(1)
			}
			return nil
		}
		n.delays.Store(&delays)

		socket := simnet.NewSimConn(hostAddr(4), n)
		tr := &quic.Transport{Conn: socket}
		defer func() { _, _ = tr.Close(), socket.Close() }()

		var wg sync.WaitGroup
		for range 600 {
			time.Sleep(time.Millisecond)
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				defer cancel()
				if _, err := tr.Dial(ctx, hostAddr(1), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, nil); err == nil {
					t.Error("a connection was opened")
				}
			})
		}
		wg.Wait()

		time.Sleep(10 * time.Second)
		if sent.Load() == 0 || got.Load() > 3*sent.Load() {
			t.Errorf("%d bytes were answered with %d", sent.Load(), got.Load())
		}
		if retries.Load() == 0 {
			t.Error("nobody had to show that it is there")
		}
	})
}

// sharedNetwork connects the sockets that listenUDP opens in synctest bubbles. Each has its own port.
var (
	sharedNetwork network
	lastPort      atomic.Int32
)

// listenUDP opens a loopback socket, or a simulated one inside a synctest bubble.
func listenUDP(t *testing.T) net.PacketConn {
	t.Helper()
	if testnet.Simulated() {
		return simnet.NewSimConn(&net.UDPAddr{IP: net.IP{127, 1, 0, 1}, Port: int(lastPort.Add(1))}, &sharedNetwork)
	}
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return socket
}
