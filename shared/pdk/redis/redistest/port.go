package redistest

import (
	"math/rand/v2"
	"net"
	"testing"
)

// These ports are below the ephemeral range, so no client takes one while a server starts or restarts.
const (
	firstPort = 7000
	portCount = 1000
	// busOffset is the distance from a server's port to that of its Cluster bus.
	busOffset = 10000
)

// freePort returns an unused port, and reserves it until the test ends. The reservation is a UDP socket on the
// same port, so it also holds against the tests of other packages and users.
func freePort(t testing.TB) int {
	t.Helper()
	start := rand.IntN(portCount)
	for i := range portCount {
		port := firstPort + (start+i)%portCount
		reservation, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = reservation.Close() })
		if !accepts(port) && !accepts(port+busOffset) {
			return port
		}
	}
	t.Fatalf("redis: no free port among the %d from %d", portCount, firstPort)
	return 0
}

// accepts reports whether something listens on a loopback port.
func accepts(port int) bool {
	c, err := net.DialTCP("tcp", nil, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}
