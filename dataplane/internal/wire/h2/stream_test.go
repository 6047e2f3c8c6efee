package h2_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	wire "golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestUnreadResponsesDoNotBlockOthers checks that unread responses do not exhaust a client's connection
// window.
func TestUnreadResponsesDoNotBlockOthers(t *testing.T) {
	client, _ := connPair(t, h2.Options{}, func(s *h2.Stream) {
		if _, _, err := s.ReadHeaders(longTimeout); err == nil && s.WriteHeaders(statusFields("200"), false) == nil {
			_, _ = s.Write(make([]byte, 300_000), true, longTimeout)
		}
	})
	for range 8 {
		s, _, err := client.Open(getFields, true, false)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if _, _, err := s.ReadHeaders(longTimeout); err != nil {
			t.Fatal(err)
		}
	}
	s, _, err := client.Open(getFields, true, false)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got := len(readAll(t, s)); got != 300_000 {
		t.Errorf("%d bytes came", got)
	}
}

// TestDiscardedBodiesDoNotBlockOthers checks that a server returns the window of request bodies that it
// stops reading while it still responds.
func TestDiscardedBodiesDoNotBlockOthers(t *testing.T) {
	const streams = 8
	release := make(chan struct{})
	defer close(release)
	var checked sync.WaitGroup // keeps the connection open until all streams are checked
	checked.Add(streams)

	client, _ := connPair(t, h2.Options{}, func(s *h2.Stream) {
		if fields, _, err := s.ReadHeaders(longTimeout); err != nil || fields[0].Value == "POST" {
			echo(s)
			return
		}

		s.CloseRead()
		if n, err := s.Read(make([]byte, 1), longTimeout); !errors.Is(err, h2.ErrEnded) {
			t.Errorf("Read = %d, %v", n, err)
		}
		checked.Done()
		<-release
		_ = s.WriteHeaders(statusFields("200"), true)
	})

	for range streams {
		s, _, err := client.Open(getFields, false, false)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if _, err := s.Write(make([]byte, 60_000), false, longTimeout); err != nil {
			t.Fatal(err)
		}
		s.Flush()
	}

	checked.Wait()
}

// TestContinuousBodyAvoidsPartialFrameTimeout checks that a continuous body does not trigger the timeout for
// incomplete frames.
func TestContinuousBodyAvoidsPartialFrameTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		limits := h2.Limits{Partial: time.Minute}
		read := make(chan int)
		nc, c, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
			if _, _, err := s.ReadHeaders(longTimeout); err != nil {
				return
			}
			for buf := make([]byte, 100); ; {
				n, err := s.Read(buf, longTimeout)
				if err != nil {
					return
				}
				read <- n
			}
		})

		r := newRawPeer(t, nc)
		r.headers(1, false, getRequest...)
		frame := append([]byte{0, 0, 4, 0, 0, 0, 0, 0, 1}, "abcd"...)
		var all []byte
		for range 40 {
			all = append(all, frame...)
		}

		for at, cut := 0, 5; at+cut < len(all); { // never stop on a frame boundary
			if _, err := nc.Write(all[at : at+cut]); err != nil {
				t.Fatal(err)
			}
			if at += cut; at >= len(frame) {
				<-read
			}
			cut = len(frame)
			time.Sleep(5 * time.Millisecond)
		}

		c.Sweep(start.Add(time.Minute+100*time.Millisecond), limits) // past the limit for the first partial frame
		select {
		case <-c.Done():
			t.Error("the connection was ended in the middle of a body")
		default:
		}
	})
}

// TestStreamsAfterGoAway checks that streams opened before the client saw the GOAWAY are not a protocol
// error, and that accepted streams continue.
func TestStreamsAfterGoAway(t *testing.T) {
	release := make(chan struct{})
	respond := sync.OnceFunc(func() { close(release) })
	defer respond()

	nc, c, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
		if _, _, err := s.ReadHeaders(longTimeout); err != nil {
			return
		}
		<-release
		_ = s.WriteHeaders(statusFields("200"), true)
	})

	r := newRawPeer(t, nc)
	r.headers(1, true, getRequest...)
	testkit.WaitFor(t, "the stream count to settle", func() bool { return c.State().Running == 1 })

	c.GoAway()
	c.FinalGoAway()

	r.headers(3, false, getRequest...)
	_ = r.WriteData(3, false, []byte("abc"))
	_ = r.WriteWindowUpdate(3, 10)
	r.headers(3, true, "a", "b")
	_ = r.WriteRSTStream(3, wire.ErrCodeCancel)
	_ = r.WritePing(false, [8]byte{1})

	for ponged := false; !ponged; {
		f, err := r.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		switch f := f.(type) {
		case *wire.GoAwayFrame:
			if f.ErrCode != wire.ErrCodeNo {
				t.Fatalf("goaway %v", f.ErrCode)
			}
		case *wire.RSTStreamFrame:
			t.Fatalf("reset %v", f.ErrCode)
		case *wire.PingFrame:
			ponged = f.IsAck()
		}
	}

	respond()
	if got := r.waitEnd(); got != "headers" {
		t.Errorf("got %q, want the response", got)
	}
}

// TestGoAwayOnIdleConnection checks that a client closes an idle connection on GOAWAY, even if the
// server keeps it open.
func TestGoAwayOnIdleConnection(t *testing.T) {
	nc, peer := testnet.Pair(t)
	defer func() { _ = peer.Close() }()
	c := h2.New(nc, h2.Options{})
	done := make(chan error, 1)
	go func() { done <- c.Serve() }()
	f := wire.NewFramer(peer, peer)
	_, _ = io.ReadFull(peer, make([]byte, len(wire.ClientPreface)))
	_ = f.WriteSettings()
	_ = f.WriteGoAway(0, wire.ErrCodeNo, nil)
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(longTimeout): //nolint:forbidigo // a test timeout
		c.Close()
		t.Error("the connection stays")
	}
}

// TestStalledStreamAmongOthers checks that a stream without window times out even if the connection
// window keeps being updated.
func TestStalledStreamAmongOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := make(chan error, 1)
		nc, _, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
			if _, _, err := s.ReadHeaders(longTimeout); err != nil {
				return
			}
			_ = s.WriteHeaders(statusFields("200"), false)
			_, err := s.Write(make([]byte, 100_000), true, 300*time.Millisecond)
			failed <- err
		})
		r := newRawPeer(t, nc)
		r.headers(1, true, getRequest...)
		go func() { _, _ = io.Copy(io.Discard, nc) }()
		for start := time.Now(); time.Since(start) < longTimeout; {
			_ = r.WriteWindowUpdate(0, 1)
			select {
			case err := <-failed:
				if !errors.Is(err, h2.ErrStalled) {
					t.Errorf("Write = %v", err)
				}
				return
			default:
				time.Sleep(20 * time.Millisecond)
			}
		}
		t.Error("the stream waits for ever")
	})
}

// TestInterimAfterFinal checks that no interim response is sent after the final one.
func TestInterimAfterFinal(t *testing.T) {
	client, _ := connPair(t, h2.Options{}, func(s *h2.Stream) {
		if _, _, err := s.ReadHeaders(longTimeout); err != nil {
			return
		}
		if err := s.WriteInterim(statusFields("103")); err != nil {
			t.Error(err)
		}
		_ = s.WriteHeaders(statusFields("200"), false)
		if err := s.WriteInterim(statusFields("100")); !errors.Is(err, h2.ErrEnded) {
			t.Errorf("WriteInterim = %v", err)
		}
		_, _ = s.Write([]byte("abc"), true, longTimeout)
	})
	s, _, err := client.Open(getFields, true, false)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, want := range []string{"103", "200"} {
		if f, _, err := s.ReadHeaders(longTimeout); err != nil || f[0].Value != want {
			t.Errorf("Head = %v, %v, want %s", f, err, want)
		}
	}
	if got := readAll(t, s); !bytes.Equal(got, []byte("abc")) {
		t.Errorf("body %q", got)
	}
}

// TestOversizedHeadersAreValidated checks that oversized headers can also be flagged as malformed.
func TestOversizedHeadersAreValidated(t *testing.T) {
	nc, _, _ := serve(t, h2.Options{MaxHeaderBytes: 1000}, func(s *h2.Stream) {
		if !s.Malformed() {
			t.Error("it is taken for a request")
		}
	})
	r := newRawPeer(t, nc)
	r.headers(1, true, append(getRequest[:8:8], "", "x", "long", strings.Repeat("x", 1000))...)
	if got := r.waitEnd(); got != "reset PROTOCOL_ERROR" {
		t.Errorf("got %q", got)
	}
}

// TestReserve checks that a reserved stream is not available to other callers.
func TestReserve(t *testing.T) {
	client, _ := connPair(t, h2.Options{MaxStreams: 2}, func(s *h2.Stream) { _, _ = s.Read(make([]byte, 1), longTimeout) })
	testkit.WaitFor(t, "the SETTINGS", func() bool { return client.State().SettingsReceived })
	for i, want := range []bool{true, true, false} {
		if got := client.Reserve(); got != want {
			t.Errorf("Reserve %d = %v", i, got)
		}
	}
	for range 2 {
		s, ok, err := client.Open(getFields, false, false)
		if !ok || err != nil {
			t.Fatalf("Open = %v, %v", ok, err)
		}
		defer s.Close()
	}
	if client.Reserve() {
		t.Error("a third was reserved")
	}
}

// writeHookConn calls a hook before each write.
type writeHookConn struct {
	net.Conn

	before func(b []byte)
}

func (w *writeHookConn) Write(b []byte) (int, error) {
	w.before(b)
	return w.Conn.Write(b)
}

// TestStreamRemovedBeforeEndIsSent checks that a stream is removed before the peer learns of its end,
// so that a replacement stream is not refused.
func TestStreamRemovedBeforeEndIsSent(t *testing.T) {
	for name, end := range map[string]func(s *h2.Stream){
		"head":  func(s *h2.Stream) { _ = s.WriteHeaders(statusFields("200"), true) },
		"reset": func(s *h2.Stream) { s.Reset(h2.Cancel) },
		"body": func(s *h2.Stream) {
			_ = s.WriteHeaders(statusFields("200"), false)
			_, _ = s.Write([]byte("abc"), true, longTimeout)
		},
	} {
		t.Run(name, func(t *testing.T) {
			nc, peer := testnet.Pair(t)
			var c *h2.Conn
			begun, left := make(chan struct{}), make(chan int, 10)
			c = h2.New(&writeHookConn{peer, func([]byte) {
				select {
				case <-begun:
					left <- c.State().Streams
				default:
				}
			}}, h2.Options{Server: true, OnStream: func(s *h2.Stream) {
				go func() {
					defer s.Close()
					if _, _, err := s.ReadHeaders(longTimeout); err == nil {
						close(begun)
						end(s)
					}
				}()
			}})

			done := make(chan error, 1)
			go func() { done <- c.Serve() }()

			r := newRawPeer(t, nc)
			testkit.WaitFor(t, "the SETTINGS", func() bool { return c.State().SettingsReceived })
			_ = r.WritePing(false, [8]byte{})
			for f, err := r.ReadFrame(); ; f, err = r.ReadFrame() { // read the server's control replies now, so that they are not written while the stream is open
				if err != nil {
					t.Fatal(err)
				}
				if _, ok := f.(*wire.PingFrame); ok {
					break
				}
			}

			r.headers(1, true, getRequest...)
			if n := <-left; n != 0 {
				t.Errorf("%d streams are left", n)
			}

			_ = nc.Close()
			if err := <-done; err != nil {
				t.Logf("the connection: %v", err)
			}
		})
	}
}
