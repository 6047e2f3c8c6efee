package rawio_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// A hangup is reported once, even behind unread data. Other activity of the peer is not reported.
func TestHangups(t *testing.T) {
	notify := make(chan int, 100)
	var h rawio.Hangups
	defer h.Close()
	next := 0

	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": testkit.SocketPath(t)} {
		l, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()

		pair := func() (client, server net.Conn) {
			client, err := net.Dial(network, l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			server, err = l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _, _ = client.Close(), server.Close() })
			return client, server
		}

		for name, end := range map[string]func(c net.Conn){
			"closed":      func(c net.Conn) { _ = c.Close() },
			"half closed": func(c net.Conn) { _ = c.(interface{ CloseWrite() error }).CloseWrite() },
			"before":      nil,
		} {
			t.Run(network+" "+name, func(t *testing.T) {
				client, server := pair()
				next++
				number := next
				if end == nil {
					_ = client.Close()
				}

				id, err := h.Add(rawio.Of(server), func() { notify <- number })
				if err != nil {
					t.Fatal(err)
				}
				defer h.Forget(id)

				if end != nil {
					if _, err := io.WriteString(client, "unread"); err != nil {
						t.Fatal(err)
					}
					time.Sleep(20 * time.Millisecond) // an idle peer; any longer pause works too
					if len(notify) > 0 {
						t.Fatalf("connection %d is reported while it is open", <-notify)
					}
					end(client)
				}

				select {
				case id := <-notify:
					if id != next {
						t.Errorf("%d is told of, not %d", id, next)
					}
				case <-time.After(testkit.Timeout): //nolint:forbidigo // a test timeout
					t.Fatal("nobody is told")
				}
			})
		}
	}

	if len(notify) > 0 {
		t.Errorf("%d is told of twice", <-notify)
	}
}

// After Close, watched sockets are still reported and new ones are rejected.
func TestHangupsClose(t *testing.T) {
	l, err := net.Listen("unix", testkit.SocketPath(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()

	client, err := net.Dial("unix", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()

	var h rawio.Hangups
	notify := make(chan struct{})
	id, err := h.Add(rawio.Of(server), func() { close(notify) })
	if err != nil {
		t.Fatal(err)
	}

	h.Close()
	if _, err := h.Add(rawio.Of(server), func() {}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Add = %v, want that it is closed", err)
	}

	_ = client.Close()
	select {
	case <-notify:
	case <-time.After(testkit.Timeout): //nolint:forbidigo // a test timeout
		t.Error("nobody is told")
	}
	h.Forget(id)
}
