package testkit

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

// RefusingAddress returns an address that refuses connections until the test ends. It is the local end of
// an open connection, so the port stays in use and nothing listens on it.
func RefusingAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	local := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	remote := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(l.Addr().String()))
	nc, err := net.DialTCP("tcp", local, remote) //nolint:forbidigo // a loopback address needs no DNS
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return nc.LocalAddr().String()
}

// SocketPath returns a path for a Unix socket. A path in t.TempDir contains the test's name, and can
// exceed the limit of about 100 bytes.
func SocketPath(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "s")
}

// FreeAddress returns a loopback address for a program that the test is about to start. Nothing accepts
// connections there, so a successful dial shows that the program listens.
func FreeAddress(t testing.TB) *net.TCPAddr {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	address, _ := l.Addr().(*net.TCPAddr)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	// A process that another test is forking keeps the listener open until it has started its program.
	Eventually(t, func() error {
		if conn, err := net.DialTCP("tcp", nil, address); err == nil { //nolint:forbidigo // a loopback address needs no DNS
			return errors.Join(errors.New("the closed listener still accepts connections"), conn.Close())
		}
		return nil
	})
	return address
}
