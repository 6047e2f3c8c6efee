package rawio_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

// connectedSockets returns both ends of a TCP connection.
func connectedSockets(t *testing.T) (ours net.Conn, peer *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if ours, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ours.Close() })
	if peer, err = l.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = peer.Close() })
	return ours, peer
}

// TestWrapFailsLikeNet checks that callers and logs get the same errors as from the socket itself.
func TestWrapFailsLikeNet(t *testing.T) {
	read := func(c net.Conn) error {
		_, err := c.Read(make([]byte, 1))
		return err
	}
	write := func(c net.Conn) (err error) {
		for p := make([]byte, 1<<20); err == nil; {
			_, err = c.Write(p)
		}
		return err
	}

	closePeer := func(_ net.Conn, peer *net.TCPConn) { _ = peer.Close() }
	closeOurs := func(c net.Conn, _ *net.TCPConn) { _ = c.Close() }
	expire := func(c net.Conn, _ *net.TCPConn) { _ = c.SetDeadline(time.Now().Add(20 * time.Millisecond)) }
	reset := func(_ net.Conn, peer *net.TCPConn) { _, _ = peer.SetLinger(0), peer.Close() }

	for name, test := range map[string]struct {
		fault func(c net.Conn, peer *net.TCPConn)
		use   func(c net.Conn) error
		want  error
	}{
		"end":               {closePeer, read, io.EOF},
		"read timeout":      {expire, read, os.ErrDeadlineExceeded},
		"write timeout":     {expire, write, os.ErrDeadlineExceeded},
		"read after close":  {closeOurs, read, net.ErrClosed},
		"write after close": {closeOurs, write, net.ErrClosed},
		"read after reset":  {reset, read, syscall.ECONNRESET},
		"write after reset": {reset, func(c net.Conn) error { _ = read(c); return write(c) }, syscall.EPIPE},
	} {
		t.Run(name, func(t *testing.T) {
			describe := func(wrap func(net.Conn) net.Conn) string {
				socket, peer := connectedSockets(t)
				c := wrap(socket)
				test.fault(c, peer)
				err := test.use(c)
				if !errors.Is(err, test.want) {
					t.Errorf("%T: got %v, want %v", c, err, test.want)
				}
				return strings.ReplaceAll(fmt.Sprintf("%T %[1]v", err), fmt.Sprint(c.LocalAddr(), "->", c.RemoteAddr()), "addresses")
			}

			if got, want := describe(rawio.Wrap), describe(func(c net.Conn) net.Conn { return c }); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// TestWrapReadsWhileWriting echoes more than the socket buffers hold, so that both directions block.
func TestWrapReadsWhileWriting(t *testing.T) {
	socket, peer := connectedSockets(t)
	c, sent := rawio.Wrap(socket), make([]byte, 16<<20)
	_, _ = rand.Read(sent)
	results := make(chan error, 2)
	go func() {
		_, err := io.CopyN(peer, peer, int64(len(sent)))
		results <- errors.Join(err, peer.CloseWrite())
	}()
	go func() {
		n, err := c.Write(sent)
		if err == nil && n != len(sent) {
			err = io.ErrShortWrite
		}
		results <- err
	}()
	got, err := io.ReadAll(c)
	if err := errors.Join(err, <-results, <-results); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d of %d bytes, or different ones: %v", len(got), len(sent), err)
	}
}

func TestWrapDoesNotAllocatePerCall(t *testing.T) {
	a, b := connectedSockets(t)
	from, to, p := rawio.Wrap(a), rawio.Wrap(b), make([]byte, 1)
	allocations := testing.AllocsPerRun(100, func() {
		if _, err := from.Write(p); err != nil {
			t.Fatal(err)
		}
		if _, err := to.Read(p); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > 0 {
		t.Errorf("a write and a read allocate %v times", allocations)
	}
}
