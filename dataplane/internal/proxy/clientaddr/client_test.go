package clientaddr

import (
	"net"
	"testing"
)

// A dual-stack socket reports IPv4 peers in their 16-byte form.
func TestAddrPortUnmapsIPv4(t *testing.T) {
	address := &net.TCPAddr{IP: net.ParseIP("::ffff:192.0.2.7"), Port: 4711}
	if got := AddrPort(address).String(); got != "192.0.2.7:4711" {
		t.Errorf("AddrPort(%v) = %s", address, got)
	}
}
