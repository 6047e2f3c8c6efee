package sandbox

import (
	"context"
	"io"
	"net"
	"time"
)

// forwardUDP relays each datagram at address, and one reply, to and from the address that target returns.
func forwardUDP(ctx context.Context, address string, target func() string) (io.Closer, error) {
	socket, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	go func() {
		defer stop()
		for {
			b := make([]byte, 64<<10)
			n, client, err := socket.ReadFrom(b)
			if err != nil {
				return
			}
			go relayDatagram(socket, client, b[:n], target())
		}
	}()
	return socket, nil
}

func relayDatagram(socket net.PacketConn, client net.Addr, b []byte, target string) {
	conn, err := net.Dial("udp", target)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = conn.Write(b)
	if n, err := conn.Read(b[:cap(b)]); err == nil {
		_, _ = socket.WriteTo(b[:n], client)
	}
}
