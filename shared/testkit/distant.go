package testkit

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// RoundTripTime is how far away a distant peer is.
const RoundTripTime = 70 * time.Millisecond

// DialFunc opens a connection.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Distant returns a dialer whose peer is RoundTripTime away: connecting takes that long, and so does each reply.
func Distant(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if !sleepUntil(ctx, time.Now().Add(RoundTripTime)) {
			return nil, ctx.Err()
		}
		peer, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}

		near, far := net.Pipe()
		go relayWithDelay(context.WithoutCancel(ctx), far, peer)
		return near, nil
	}
}

// DistantPort returns a loopback port that relays to port with a latency of RoundTripTime, and a counter of
// the connections that it has accepted.
func DistantPort(t testing.TB, port int) (distant int, accepted *atomic.Int32) {
	t.Helper()
	loopback := net.IPv4(127, 0, 0, 1)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: loopback})
	if err != nil {
		t.Fatal(err)
	}

	accepted = new(atomic.Int32)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			accepted.Add(1)
			peer, err := net.DialTCP("tcp", nil, &net.TCPAddr{IP: loopback, Port: port}) //nolint:forbidigo // a test's network
			if err != nil {
				_ = client.Close()
				continue
			}
			all.Go(func() {
				time.Sleep(RoundTripTime) // in place of the TCP handshake
				relayWithDelay(t.Context(), client, peer)
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	return l.Addr().(*net.TCPAddr).Port, accepted
}

// relayWithDelay joins two connections until one closes or ctx ends. The replies take the whole delay.
func relayWithDelay(ctx context.Context, client, peer net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() {
		_ = client.Close()
		_ = peer.Close()
	})

	go func() {
		defer cancel()
		_, _ = io.Copy(peer, client)
	}()

	replies := make(chan packet, 1024)
	go func() {
		defer close(replies)
		buffer := make([]byte, 16<<10)
		for {
			n, err := peer.Read(buffer)
			if err != nil {
				return
			}
			replies <- packet{bytes.Clone(buffer[:n]), time.Now().Add(RoundTripTime)}
		}
	}()

	for reply := range replies {
		if sleepUntil(ctx, reply.due) {
			_, _ = client.Write(reply.data)
		}
	}
}

func sleepUntil(ctx context.Context, end time.Time) bool {
	timer := time.NewTimer(time.Until(end))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
