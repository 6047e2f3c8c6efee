package h2_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"runtime"
	"syscall"
	"testing"
	"time"

	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// writeBatch sends all frames from write in one call, so that the server receives them in one read.
func writeBatch(t *testing.T, nc net.Conn, write func(r *rawPeer)) {
	t.Helper()
	var all bytes.Buffer
	r := &rawPeer{Framer: wire.NewFramer(&all, nil), t: t}
	r.enc = hpack.NewEncoder(&r.block)
	write(r)
	if _, err := nc.Write(all.Bytes()); err != nil {
		t.Fatal(err)
	}
}

// TestResetDiscardsRequest checks that a request that the client reset can no longer be read, even if
// it had fully arrived.
func TestResetDiscardsRequest(t *testing.T) {
	type result struct {
		read, head error
		whole      bool
	}

	got := make(chan result)
	begun, taken := make(chan struct{}), make(chan struct{})
	nc, _, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
		var r result
		if s.Came() {
			_, _, r.head = s.ReadHeaders(longTimeout)
		} else {
			_, _, _ = s.ReadHeaders(longTimeout)
			close(begun)
			<-taken
		}

		_, r.whole = s.Whole()
		_, r.read = s.Read(make([]byte, 10), longTimeout)
		got <- r
	})

	r := newRawPeer(t, nc)
	writeBatch(t, nc, func(r *rawPeer) {
		r.headers(1, false, getRequest...)
		_ = r.WriteData(1, true, []byte("abc"))
		_ = r.WriteRSTStream(1, wire.ErrCodeCancel)
	})
	var reset *h2.ResetError
	if g := <-got; !errors.As(g.head, &reset) || !errors.As(g.read, &reset) || g.whole {
		t.Errorf("before it began: %+v", g)
	}

	r.headers(3, false, getRequest...)
	<-begun
	writeBatch(t, nc, func(r *rawPeer) {
		_ = r.WriteData(3, true, []byte("abc"))
		_ = r.WriteRSTStream(3, wire.ErrCodeCancel)
		_ = r.WritePing(false, [8]byte{1})
	})

	for ponged := false; !ponged; {
		f, err := r.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		_, ponged = f.(*wire.PingFrame)
	}

	close(taken)
	if g := <-got; !errors.As(g.read, &reset) || errors.Is(g.read, io.EOF) || g.whole {
		t.Errorf("after it began: %+v", g)
	}
}

// chanWatcher is closed when Gone is called.
type chanWatcher chan struct{}

func (c chanWatcher) Gone() { close(c) }

// TestWatch checks which watchers are notified of a reset stream.
func TestWatch(t *testing.T) {
	first, second, late := make(chanWatcher), make(chanWatcher), make(chanWatcher)
	done := make(chan struct{})
	nc, _, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
		defer close(done)
		if !s.Watch(first) || !s.Watch(second) {
			t.Error("the stream is gone at once")
		}
		_ = s.WriteHeaders(statusFields("200"), false)
		s.Flush()
		<-second
		if s.Watch(nil) || s.Watch(late) {
			t.Error("the stream is there again")
		}
		<-late
	})
	r := newRawPeer(t, nc)
	r.headers(1, true, getRequest...)
	if got := r.waitEnd(); got != "headers" {
		t.Fatal(got)
	}
	_ = r.WriteRSTStream(1, wire.ErrCodeCancel)
	<-done
	select {
	case <-first:
		t.Error("one was told that does not watch any more")
	default:
	}
}

// closingConn ends the connection while data is being read.
type closingConn struct {
	net.Conn

	end func()
}

func (c *closingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if bytes.Contains(p[:n], []byte("last")) {
		c.end()
	}
	return n, err
}

// TestNoStreamsAfterClose checks that no stream starts on a closed connection, where it would never be
// ended.
func TestNoStreamsAfterClose(t *testing.T) {
	nc, peer := testnet.Pair(t)
	defer func() { _ = nc.Close() }()
	var c *h2.Conn
	c = h2.New(&closingConn{Conn: peer, end: func() { c.Close() }}, h2.Options{Server: true, OnStream: func(*h2.Stream) { t.Error("a stream began") }})
	done := make(chan error, 1)
	go func() { done <- c.Serve() }()
	r := newRawPeer(t, nc)
	writeBatch(t, nc, func(r *rawPeer) {
		_ = r.WritePing(false, [8]byte{'l', 'a', 's', 't'})
		r.headers(1, true, getRequest...)
	})
	_ = r
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// TestRapidReset checks that a client cannot cause unlimited stream resets, by either side, even if no
// stream stays open.
func TestRapidReset(t *testing.T) {
	for name, reset := range map[string]func(r *rawPeer, id uint32, ran func()){
		"by the client": func(r *rawPeer, id uint32, ran func()) {
			r.headers(id, false, getRequest...)
			_ = r.WriteRSTStream(id, wire.ErrCodeCancel)
			ran()
		},
		"by the server": func(r *rawPeer, id uint32, ran func()) {
			r.headers(id, false, getRequest...)
			_ = r.WriteWindowUpdate(id, 0)
			ran()
		},
		"before they begin": func(r *rawPeer, id uint32, _ func()) { r.headers(id, true, ":method", "GET") },
	} {
		t.Run(name, func(t *testing.T) {
			ended := make(chan struct{}, 1000)
			nc, c, _ := serve(t, h2.Options{MaxStreams: 4}, func(s *h2.Stream) {
				_, _ = s.Read(make([]byte, 1), longTimeout)
				ended <- struct{}{}
			})
			ran := func() { // waits for each stream to end, to stay within the concurrent stream limit
				select {
				case <-ended:
				case <-c.Done():
				}
			}

			r := newRawPeer(t, nc)
			next := uint32(1)
			for range 3 {
				for range 60 {
					reset(r, next, ran)
					next += 2
				}

				_ = r.WritePing(false, [8]byte{})
				for ponged := false; !ponged; {
					f, err := r.ReadFrame()
					if err != nil {
						t.Fatal(err)
					}
					if _, ok := f.(*wire.GoAwayFrame); ok {
						t.Fatal("a client that is slow enough is sent away")
					}
					_, ponged = f.(*wire.PingFrame)
				}
				c.Sweep(time.Now(), h2.Limits{})
			}

			for range 100 {
				reset(r, next, ran)
				next += 2
			}

			_ = r.WritePing(false, [8]byte{})
			for last := false; ; {
				f, err := r.ReadFrame()
				if err != nil {
					t.Fatal(err)
				}
				switch f := f.(type) {
				case *wire.PingFrame: // the first PING may be acknowledged in the batch that exceeded the limit
					if last {
						t.Fatal("the connection goes on")
					}
					last = true
					_ = r.WritePing(false, [8]byte{})
				case *wire.GoAwayFrame:
					if f.ErrCode != wire.ErrCodeEnhanceYourCalm {
						t.Errorf("goaway %v", f.ErrCode)
					}
					return
				}
			}
		})
	}
}

// TestIdleConnectionFreesBuffers checks that a connection without streams does not keep the buffers of
// a large response.
func TestIdleConnectionFreesBuffers(t *testing.T) {
	const conns, maxBytes = 20, 64 << 10
	heap := func() int64 {
		runtime.GC()
		runtime.GC() // the second collection empties each sync.Pool
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}

	before := heap()
	var all []*h2.Conn
	body := make([]byte, 200<<10)
	for range conns {
		nc, c, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
			_ = s.WriteHeaders(statusFields("200"), false)
			_, _ = s.Write(body, true, longTimeout)
		})
		all = append(all, c)

		r := newRawPeer(t, nc)
		_ = r.WriteSettings(wire.Setting{ID: wire.SettingInitialWindowSize, Val: 1 << 30})
		_ = r.WriteWindowUpdate(0, 1<<30)
		r.headers(1, true, getRequest...)
		for whole := false; !whole; {
			f, err := r.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			d, ok := f.(*wire.DataFrame)
			whole = ok && d.StreamEnded()
		}

		testkit.WaitFor(t, "the stream count to settle", func() bool { return c.State().Running == 0 })
		c.Sweep(time.Now().Add(time.Minute), h2.Limits{})
	}

	if each := (heap() - before - int64(len(body))) / conns; each > maxBytes {
		t.Errorf("a connection at rest keeps %d bytes", each)
	}
	runtime.KeepAlive(all)
	runtime.KeepAlive(body)
}

// serveSlowClient sends a large final response to a client with a small receive buffer. ended receives
// the result of Serve.
func serveSlowClient(t *testing.T, size int) (client net.Conn, r *rawPeer, ended <-chan error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()

	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 32<<10) })
	}}
	if client, err = d.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })

	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = server.(*net.TCPConn).SetWriteBuffer(4 << 20)

	written := make(chan struct{})
	c := h2.New(server, h2.Options{Server: true, WriteTimeout: time.Hour, OnStream: func(s *h2.Stream) {
		go func() {
			defer close(written)
			_ = s.WriteHeaders(statusFields("200"), false)
			_, _ = s.Write(make([]byte, size), true, longTimeout)
			s.Close()
		}()
	}})
	done := make(chan error, 1)
	go func() { done <- c.Serve() }()

	r = newRawPeer(t, client)
	_ = r.WriteSettings(wire.Setting{ID: wire.SettingInitialWindowSize, Val: 1 << 30})
	_ = r.WriteWindowUpdate(0, 1<<30)
	r.headers(1, true, getRequest...)

	<-written
	c.GoAway()
	return client, r, done
}

// TestShutdownDeliversLastResponse checks that a slow client that keeps sending frames still gets the
// whole last response of a closing connection.
func TestShutdownDeliversLastResponse(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	const size = 1 << 20
	client, r, ended := serveSlowClient(t, size)
	// A slow client. Only a real socket has unacknowledged bytes.
	time.Sleep(1500 * time.Millisecond) // longer than the linger time for a client that has received everything
	for got := 0; got < size; {
		_ = r.WritePing(false, [8]byte{})
		f, err := r.ReadFrame()
		if err != nil {
			t.Fatalf("%v behind %d bytes", err, got)
		}
		if data, ok := f.(*wire.DataFrame); ok {
			got += len(data.Data())
		}
	}
	_ = client.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestShutdownWithStalledClient checks that a client that stops reading cannot keep its connection open
// and delay the node's shutdown.
func TestShutdownWithStalledClient(t *testing.T) {
	testkit.Integration(t)
	t.Parallel() // this test waits for a timeout
	_, _, ended := serveSlowClient(t, 1<<20)
	select {
	case err := <-ended:
		if err != nil {
			t.Error(err)
		}
	case <-time.NewTimer(testkit.Timeout).C:
		t.Error("the connection is still there")
	}
}

// TestTruncatedBodyIsAnError checks that a body does not look complete if the peer closes the
// connection mid-body, even cleanly.
func TestTruncatedBodyIsAnError(t *testing.T) {
	read := make(chan error, 1)
	body := func(s *h2.Stream) {
		if _, _, err := s.ReadHeaders(longTimeout); err != nil {
			read <- err
			return
		}
		buf := make([]byte, 10)
		for {
			if _, err := s.Read(buf, longTimeout); err != nil {
				read <- err
				return
			}
		}
	}
	nc, _, _ := serve(t, h2.Options{}, body)
	r := newRawPeer(t, nc)
	r.headers(1, false, getRequest...)
	_ = r.WriteData(1, false, []byte("abc"))
	_ = nc.Close()
	if err := <-read; errors.Is(err, io.EOF) {
		t.Errorf("a server reads %v", err)
	}

	ours, peer := testnet.Pair(t)
	c := h2.New(ours, h2.Options{})
	served := make(chan error, 1)
	go func() { served <- c.Serve() }()
	s, ok, err := c.Open(getFields, true, false)
	if !ok || err != nil {
		t.Fatal(ok, err)
	}
	writeBatch(t, peer, func(r *rawPeer) {
		_ = r.WriteSettings()
		r.headers(1, false, ":status", "200")
		_ = r.WriteData(1, false, []byte("abc"))
	})
	_ = peer.(*net.TCPConn).CloseWrite()
	body(s)
	if err := <-read; errors.Is(err, io.EOF) {
		t.Errorf("a client reads %v", err)
	}
	s.Close()
	_ = peer.Close()
	if err := <-served; errors.Is(err, io.EOF) {
		t.Errorf("the connection ended with %v", err)
	}
}
