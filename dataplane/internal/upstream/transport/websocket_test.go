package transport_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
)

func serverFrame(first byte, size int) []byte {
	header := []byte{first, byte(size)}
	switch {
	case size >= 1<<16:
		header = binary.BigEndian.AppendUint64([]byte{first, 127}, uint64(size))
	case size >= 126:
		header = binary.BigEndian.AppendUint16([]byte{first, 126}, uint16(size))
	}
	return append(header, bytes.Repeat([]byte{0x88}, size)...) // the payload bytes look like Close frame headers
}

// closeWebSocketsBetween makes an upstream send before, calls CloseWebSockets, and makes the upstream
// send after. It returns the bytes that each peer receives. Neither peer responds to the Close frame.
func closeWebSocketsBetween(t *testing.T, before, after []byte) (atClient, atUpstream []byte) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		tr := transport.New(transport.Options{})
		defer func() { _ = tr.Close() }()
		client, front := net.Pipe()
		back, upstream := net.Pipe()
		go func() { atClient, _ = io.ReadAll(client) }()
		go func() { atUpstream, _ = io.ReadAll(upstream) }()
		go func() {
			_, _ = upstream.Write(before)
			synctest.Wait()
			tr.CloseWebSockets(0)
			time.Sleep(time.Second)
			_, _ = upstream.Write(after)
		}()
		start := time.Now()
		_ = tr.WebSocketTunnel(front, nil, &transport.Upgraded{Conn: back}, transport.Timeouts{Read: time.Hour, Write: time.Hour})
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("the tunnel ended after %v", took)
		}
		time.Sleep(time.Minute)
	})
	return atClient, atUpstream
}

func TestCloseWebSockets(t *testing.T) {
	goingAway := []byte{0x88, 2, 0x03, 0xe9}
	ping, next := serverFrame(0x89, 3), serverFrame(0x81, 5)
	for name, message := range map[string][]byte{
		"empty":      serverFrame(0x81, 0),
		"short":      serverFrame(0x81, 5),
		"16 bits":    serverFrame(0x82, 300),
		"64 bits":    serverFrame(0x82, 70_000),
		"masked":     {0x81, 0x82, 1, 2, 3, 4, 5, 6},
		"fragmented": slices.Concat(serverFrame(0x01, 2), ping, serverFrame(0x00, 0), serverFrame(0x80, 2)),
	} {
		for split := 1; split <= len(message); split += 1 + split/16*len(message)/4 {
			atClient, atUpstream := closeWebSocketsBetween(t, message[:split], slices.Concat(message[split:], next))
			if !bytes.Equal(atClient, slices.Concat(message, goingAway)) {
				t.Errorf("%s, closed after %d bytes: the client got %.40x", name, split, atClient)
			}
			if f := atUpstream; len(f) != 8 || f[0] != 0x88 || f[1] != 0x82 || f[6]^f[2] != 0x03 || f[7]^f[3] != 0xe9 {
				t.Errorf("%s, closed after %d bytes: the upstream got %x", name, split, f)
			}
		}
	}

	unfinished := serverFrame(0x01, 2)
	if got, _ := closeWebSocketsBetween(t, unfinished, nil); !bytes.Equal(got, slices.Concat(unfinished, goingAway)) {
		t.Errorf("after a message that never ends: got %x", got)
	}
	own := []byte{0x88, 2, 0x03, 0xe8}
	if got, _ := closeWebSocketsBetween(t, own[:3], own[3:]); !bytes.Equal(got, own) {
		t.Errorf("after the upstream's own Close frame: got %x", got)
	}
}

// Messages in either direction keep a WebSocket open, and pings do not.
func TestOnlyQuietWebSocketsAreClosed(t *testing.T) {
	for _, c := range []struct {
		name       string
		frame      []byte
		fromClient bool
		want       time.Duration // when the peers are told to close
	}{
		{"messages of the upstream", serverFrame(0x82, 5), false, 13 * time.Second},
		{"messages of the client", []byte{0x81, 0x81, 1, 2, 3, 4, 5}, true, 13 * time.Second},
		{"a message before each ping", slices.Concat(serverFrame(0x81, 5), serverFrame(0x89, 0)), false, 13 * time.Second},
		{"pings", serverFrame(0x89, 3), false, 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			tr := newTransport(t, transport.Options{})
			client, front := net.Pipe()
			back, upstream := net.Pipe()
			sender, receiver := upstream, client
			if c.fromClient {
				sender, receiver = client, upstream
			}

			start := time.Now()
			closed := make(chan time.Duration, 1)
			go func() { _, _ = io.Copy(io.Discard, receiver) }()
			go func() {
				_, _ = sender.Read(make([]byte, 8)) // only the Close frame comes this way
				closed <- time.Since(start)
			}()
			go func() {
				_ = tr.WebSocketTunnel(front, nil, &transport.Upgraded{Conn: back}, transport.Timeouts{Read: time.Hour, Write: time.Hour})
			}()

			for second := 1; second <= 30; second++ {
				time.Sleep(time.Second)
				if second <= 10 {
					_, _ = sender.Write(c.frame)
				}
				synctest.Wait()
				tr.CloseWebSockets(3 * time.Second)
			}

			if got := <-closed; got != c.want {
				t.Errorf("%s: closed after %v, want %v", c.name, got, c.want)
			}
		})
	}
}

// endWebSocket calls EndWebSockets during a message that never ends, and returns when the tunnel has ended.
func endWebSocket(t *testing.T, client func(net.Conn)) {
	t.Helper()
	tr := newTransport(t, transport.Options{})
	clientSide, front := net.Pipe()
	back, upstream := net.Pipe()
	var peers sync.WaitGroup
	defer peers.Wait()
	peers.Go(func() { client(clientSide) })
	peers.Go(func() { _, _ = io.Copy(io.Discard, upstream) })
	peers.Go(func() {
		_, err := upstream.Write(serverFrame(0x02, 1))
		time.AfterFunc(100*time.Millisecond, tr.EndWebSockets)
		for err == nil {
			time.Sleep(50 * time.Millisecond)
			_, err = upstream.Write(serverFrame(0x00, 1))
		}
	})
	start := time.Now()
	err := tr.WebSocketTunnel(front, nil, &transport.Upgraded{Conn: back}, transport.Timeouts{Read: time.Minute, Write: time.Minute})
	if took := time.Since(start); err != nil || took >= time.Minute {
		t.Errorf("the tunnel ended after %v with %v", took, err)
	}
}

func TestEndWebSocketsInterruptsAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []byte
		start := time.Now()
		endWebSocket(t, func(c net.Conn) { got, _ = io.ReadAll(c) })
		if took := time.Since(start); took >= 3*time.Second || !bytes.HasSuffix(got, []byte{0x88, 2, 0x03, 0xe9}) {
			t.Errorf("after %v, the client got %x, want a Close frame within 3 s", took, got)
		}
	})
}

// This test runs in real time. Simulated time stands still while a goroutine waits for the lock of a blocked write.
func TestEndWebSocketsDisconnectsAStalledClient(t *testing.T) {
	t.Parallel()
	endWebSocket(t, func(net.Conn) {})
}
