package testkit

import (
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

// The ports of FreeAddress are below the ephemeral range, from which any connection or listener on port 0 could take one.
const (
	firstFreePort = 15000
	freePortCount = 2000
)

// FreeAddress returns a loopback address for a program that the test is about to start, and reserves it until the test
// ends. Nothing accepts connections there, so a successful dial shows that the program listens.
func FreeAddress(t testing.TB) *net.TCPAddr {
	t.Helper()
	port, reservation, err := ReservePort(firstFreePort, freePortCount)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reservation.Close() })
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
}
