package dial_test

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// watchedPair returns both ends of a connection whose client waits a second for acknowledgments.
func watchedPair(t *testing.T) (client net.Conn, server *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	client, err = dial.Unwatched(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	server, err = l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	dial.WatchAcks(client, time.Hour).SetTimeout(time.Second)
	_ = client.SetReadDeadline(time.Now().Add(2 * testkit.Timeout))
	return client, server
}

// fill writes pieces of a size until the connection takes no more, and returns the number of bytes.
func fill(c net.Conn, size int) (written int64) {
	piece := make([]byte, size)
	for {
		_ = c.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		n, err := c.Write(piece)
		written += int64(n)
		if err != nil {
			return written
		}
	}
}

func TestSilentPeerIsCut(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for name, full := range map[string]bool{"with an open window": false, "with a closed window": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client, server := watchedPair(t)
			if full {
				fill(client, 64<<10)
			}
			testkit.Silence(t, server)
			_, _ = client.Write([]byte("hello"))
			if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ETIMEDOUT) {
				t.Errorf("Read() = %v, want ETIMEDOUT", err)
			}
			if got := dial.Unacknowledged(client); got < len("hello") {
				t.Errorf("Unacknowledged() = %d, want at least 5", got)
			}
		})
	}
}

func TestPeerThatDoesNotReadIsKept(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for name, size := range map[string]int{"small writes": 100, "large writes": 64 << 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client, server := watchedPair(t)
			want := fill(client, size)
			time.Sleep(4 * time.Second)
			_ = server.SetReadDeadline(time.Now().Add(testkit.Timeout))
			if got, err := io.CopyN(io.Discard, server, want); err != nil {
				t.Errorf("the peer got %d of %d bytes: %v", got, want, err)
			}
		})
	}
}
