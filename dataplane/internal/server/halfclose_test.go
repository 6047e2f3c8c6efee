package server_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestHalfCloseLetsClientsRead checks that the server keeps reading a cleartext connection after
// closing its own side. Otherwise a write by the client would cause a reset and discard unread data.
func TestHalfCloseLetsClientsRead(t *testing.T) {
	s := startServer(t, "127.0.0.1:0 http2", nil)
	var err error
	for range 5 { // retry, because a client on a loaded machine may miss the one-second window
		if err = writeAfterServerClose(t, s.Addrs()[0].String(), func() { s.DisableKeepAlives(true) }); err == nil {
			return
		}
	}
	t.Errorf("a client that goes on writing gets %v", err)
}

func writeAfterServerClose(t *testing.T, address string, end func()) error {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))

	f := http2.NewFramer(nc, nc)
	_, _ = io.WriteString(nc, http2.ClientPreface)
	_ = f.WriteSettings()
	_ = f.WritePing(false, [8]byte{})

	for {
		frame, err := f.ReadFrame()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if _, ok := frame.(*http2.PingFrame); ok {
			end()
		}
	}

	for range 1000 {
		if err := f.WritePing(false, [8]byte{}); err != nil {
			return err
		}
	}
	return nil
}
