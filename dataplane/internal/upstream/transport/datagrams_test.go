package transport_test

import (
	"net"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// fakeDatagramClient is a client with one datagram already queued.
type fakeDatagramClient struct {
	got         chan string
	disconnects bool
	closed      chan struct{}
}

func (s *fakeDatagramClient) Forward(pass func(p []byte), end func()) {
	pass([]byte("hello"))
	pass(nil)
	if s.disconnects {
		end()
	}
}

func (s *fakeDatagramClient) Write(p []byte) (int, error) {
	s.got <- string(p)
	return len(p), nil
}

func (s *fakeDatagramClient) Close() error {
	close(s.closed)
	return nil
}

// TestDatagrams covers each way in which a UDP session can end.
func TestDatagrams(t *testing.T) {
	up, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = up.Close() }()

	nobody, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gone := nobody.LocalAddr().String()
	_ = nobody.Close()

	for _, c := range []struct {
		name   string
		to     string
		leaves bool
		read   time.Duration
		fails  bool
	}{
		{"silence", up.LocalAddr().String(), false, 50 * time.Millisecond, false},
		{"the client's side", up.LocalAddr().String(), true, time.Hour, false},
		{"an upstream that refuses", gone, false, time.Hour, true},
	} {
		conn, err := net.Dial("udp", c.to)
		if err != nil {
			t.Fatal(err)
		}

		s := &fakeDatagramClient{got: make(chan string, 2), disconnects: c.leaves, closed: make(chan struct{})}
		u := &transport.Upgraded{Conn: conn}
		if err := transport.RelayDatagrams(s, u, transport.Timeouts{Read: c.read}); err != nil != c.fails {
			t.Errorf("%s: %v", c.name, err)
		}
		<-s.closed
		if u.Sent != 5 && !c.fails {
			t.Errorf("%s: %d bytes sent", c.name, u.Sent)
		}
	}
}

// twoReplyClient ends its session after two datagrams from the upstream.
type twoReplyClient struct {
	fakeDatagramClient

	end func()
}

func (s *twoReplyClient) Forward(pass func(p []byte), end func()) {
	s.end = end
	s.fakeDatagramClient.Forward(pass, end)
}

func (s *twoReplyClient) Write(p []byte) (int, error) {
	s.got <- string(p)
	if len(s.got) == 2 {
		s.end()
	}
	return len(p), nil
}

func TestDatagramReplies(t *testing.T) {
	up, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = up.Close() }()
	go func() {
		for b := make([]byte, 10); ; {
			n, from, err := up.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = up.WriteTo(append([]byte("re:"), b[:n]...), from)
		}
	}()
	conn, err := net.Dial("udp", up.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	s := &twoReplyClient{fakeDatagramClient: fakeDatagramClient{got: make(chan string, 2), closed: make(chan struct{})}}
	u := &transport.Upgraded{Conn: conn}
	if err := transport.RelayDatagrams(s, u, transport.Timeouts{Read: testkit.Timeout}); err != nil {
		t.Error(err)
	}
	close(s.got)
	if first, second := <-s.got, <-s.got; first != "re:hello" || second != "re:" || u.Received != 11 {
		t.Errorf("got %q and %q, %d bytes", first, second, u.Received)
	}
}
