package testkit

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
)

// ReservePort returns one of count TCP ports from first that nothing listens on, nor at any of the offsets
// from it. No other call returns that port until the reservation is closed. The reservation is a UDP socket on
// the same port, so it also holds against other processes and users, and while a server restarts.
func ReservePort(first, count int, offsets ...int) (port int, reservation io.Closer, err error) {
	start := rand.IntN(count)
	for i := range count {
		port := first + (start+i)%count
		socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			continue
		}
		if !Listens(port) && !slices.ContainsFunc(offsets, func(offset int) bool { return Listens(port + offset) }) {
			return port, socket, nil
		}
		_ = socket.Close()
	}
	return 0, nil, fmt.Errorf("no free port among the %d from %d", count, first)
}

// Listens reports whether something listens on a loopback port.
func Listens(port int) bool {
	c, err := net.DialTCP("tcp", nil, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}) //nolint:forbidigo // a loopback address needs no DNS
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}
