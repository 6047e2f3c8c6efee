package referencetest

import (
	"net"
	"net/netip"
	"sync"
	"testing"
)

// RefusedAddress returns an address that refuses connections until the test ends. It is the local end of
// an open connection, so the port stays in use and nothing listens on it.
func RefusedAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	local := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	remote := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(l.Addr().String()))
	nc, err := net.DialTCP("tcp", local, remote)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return nc.LocalAddr().String()
}

// EmptyNameServer starts a DNS server that responds to every query with NXDOMAIN, and returns its address.
func EmptyNameServer(t testing.TB) string {
	t.Helper()
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	t.Cleanup(func() {
		_ = c.Close()
		work.Wait()
	})
	work.Go(func() {
		message := make([]byte, 1500)
		for {
			n, client, err := c.ReadFrom(message)
			if err != nil {
				return
			}
			message[2] |= 0x80 // QR: a response
			message[3] = 0x83  // RA, and RCODE 3
			_, _ = c.WriteTo(message[:n], client)
		}
	})
	return c.LocalAddr().String()
}
