// Command echo-dns stands in for CoreDNS in the UDPRoute tests. It gives each query an empty response.
package main

import (
	"net"
)

func main() {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{Port: 53})
	if err != nil {
		panic(err)
	}
	b := make([]byte, 512)
	for {
		n, client, err := socket.ReadFrom(b)
		if err != nil {
			panic(err)
		}
		b[2] |= 0x80 // the QR flag
		_, _ = socket.WriteTo(b[:n], client)
	}
}
