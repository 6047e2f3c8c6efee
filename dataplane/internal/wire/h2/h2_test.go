package h2_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serve runs a server that calls handle for each stream until the test ends, and returns the client's
// end of the connection.
func serve(t *testing.T, o h2.Options, handle func(s *h2.Stream)) (client net.Conn, c *h2.Conn, ended <-chan error) {
	t.Helper()
	client, server := testnet.Pair(t)
	var streams sync.WaitGroup
	o.Server = true
	o.OnStream = func(s *h2.Stream) {
		streams.Go(func() {
			defer s.Close()
			handle(s)
		})
	}
	c = h2.New(server, o)
	result := make(chan error, 1)
	go func() { result <- c.Serve() }()
	t.Cleanup(func() {
		_ = client.Close()
		c.Close()
		<-c.Done()
		streams.Wait()
	})
	return client, c, result
}

// connPair returns a client Conn connected to a server Conn.
func connPair(t *testing.T, o h2.Options, handle func(s *h2.Stream)) (client, server *h2.Conn) {
	t.Helper()
	nc, server, ended := serve(t, o, handle)
	client = h2.New(nc, h2.Options{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = client.Serve()
	}()
	t.Cleanup(func() {
		client.Close()
		<-done
		if err := <-ended; err != nil {
			t.Logf("server: %v", err)
		}
	})
	return client, server
}

func getFields(add func(name, value string, secret bool)) {
	add(":method", "GET", false)
	add(":scheme", "http", false)
	add(":authority", "h", false)
	add(":path", "/", false)
}

func statusFields(code string) h2.Fields {
	return func(add func(name, value string, secret bool)) { add(":status", code, false) }
}

const longTimeout = testkit.Timeout

// echo reads the whole request and sends it back, with its length in a trailer.
func echo(s *h2.Stream) {
	if _, _, err := s.ReadHeaders(longTimeout); err != nil {
		return
	}
	var all bytes.Buffer
	buf := make([]byte, 1000)
	for {
		n, err := s.Read(buf, longTimeout)
		all.Write(buf[:n])
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return
		}
	}
	if s.WriteHeaders(statusFields("200"), false) != nil {
		return
	}
	if _, err := s.Write(all.Bytes(), false, longTimeout); err != nil {
		return
	}
	_ = s.WriteHeaders(func(add func(name, value string, secret bool)) { add("length", fmt.Sprint(all.Len()), false) }, true)
}

func readAll(t *testing.T, s *h2.Stream) []byte {
	t.Helper()
	var all bytes.Buffer
	buf := make([]byte, 4096)
	for {
		n, err := s.Read(buf, longTimeout)
		all.Write(buf[:n])
		if errors.Is(err, io.EOF) {
			return all.Bytes()
		}
		if err != nil {
			t.Fatalf("after %d bytes: %v", all.Len(), err)
		}
	}
}

// TestBodiesArriveIntact checks that bodies of all sizes, including those larger than any window, arrive intact in
// both directions on concurrent streams.
func TestBodiesArriveIntact(t *testing.T) {
	client, server := connPair(t, h2.Options{}, echo)
	var wait sync.WaitGroup
	for _, size := range []int{0, 1, 16383, 16384, 16385, 65535, 65536, 300_000, 3 << 20} {
		wait.Go(func() {
			body := bytes.Repeat([]byte("0123456789abcdef"), size/16+1)[:size]
			s, ok, err := client.Open(getFields, false, false)
			if !ok || err != nil {
				t.Errorf("open: %v, %v", ok, err)
				return
			}
			defer s.Close()

			if n, err := s.Write(body, true, longTimeout); n != size || err != nil {
				t.Errorf("%d bytes: wrote %d, %v", size, n, err)
				return
			}

			fields, ended, err := s.ReadHeaders(longTimeout)
			if err != nil || ended && size > 0 || fields[0].Value != "200" {
				t.Errorf("%d bytes: head %v, %v, %v", size, fields, ended, err)
				return
			}

			if got := readAll(t, s); !bytes.Equal(got, body) {
				t.Errorf("%d bytes came back as %d", size, len(got))
			}
			if tr := s.Trailer(); len(tr) != 1 || tr[0].Value != fmt.Sprint(size) {
				t.Errorf("%d bytes: trailer %v", size, tr)
			}
		})
	}

	wait.Wait()
	testkit.WaitFor(t, "the stream count to settle", func() bool {
		return client.State() == h2.State{SettingsReceived: true} && server.State() == h2.State{SettingsReceived: true}
	})
}

// TestLargeHeaders checks that large headers are split into several frames, and that oversized ones are
// flagged.
func TestLargeHeaders(t *testing.T) {
	var mu sync.Mutex
	got := map[string]string{}
	client, _ := connPair(t, h2.Options{MaxHeaderBytes: 64 << 10}, func(s *h2.Stream) {
		fields, _, err := s.ReadHeaders(longTimeout)
		mu.Lock()
		defer mu.Unlock()
		for _, f := range fields {
			got[f.Name] = f.Value
		}
		got["large"] = fmt.Sprint(s.TooLarge(), err)
		_ = s.WriteHeaders(statusFields("204"), true)
	})

	for _, size := range []int{10, 40_000, 100_000} {
		value := strings.Repeat("v", size)
		s, ok, err := client.Open(func(add func(name, value string, secret bool)) {
			getFields(add)
			add("x-large", value, false)
		}, true, false)
		if !ok || err != nil {
			t.Fatal(ok, err)
		}

		if fields, ended, err := s.ReadHeaders(longTimeout); err != nil || !ended || fields[0].Value != "204" {
			t.Errorf("%v, %v, %v", fields, ended, err)
		}
		s.Close()

		mu.Lock()
		if size < 64<<10 && (got["x-large"] != value || got["large"] != "false <nil>") || size > 64<<10 && got["large"] != "true <nil>" {
			t.Errorf("%d bytes: %q, %d came", size, got["large"], len(got["x-large"]))
		}
		clear(got)
		mu.Unlock()
	}
}

// TestWaitsEndOnTimeoutResetOrClose checks that a wait ends on timeout, on a reset by either side, and when the connection
// closes.
func TestWaitsEndOnTimeoutResetOrClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		client, server := connPair(t, h2.Options{MaxStreams: 2}, func(s *h2.Stream) {
			fields, _, _ := s.ReadHeaders(longTimeout)
			switch {
			case len(fields) > 4:
				s.Reset(h2.RefusedStream)
			default:
				<-release
			}
		})

		s, _, _ := client.Open(getFields, false, false)
		if _, _, err := s.ReadHeaders(time.Millisecond); !errors.Is(err, h2.ErrTimeout) {
			t.Errorf("head: %v", err)
		}
		if n, err := s.Write(make([]byte, 1<<20), true, 10*time.Millisecond); !errors.Is(err, h2.ErrStalled) || n != 64<<10 {
			t.Errorf("nobody reads: wrote %d, %v", n, err)
		}
		if _, err := s.Read(make([]byte, 1), time.Millisecond); !errors.Is(err, h2.ErrTimeout) {
			t.Errorf("read: %v", err)
		}

		refused, _, _ := client.Open(func(add func(name, value string, secret bool)) {
			getFields(add)
			add("refuse", "1", false)
		}, true, false)
		if _, _, err := refused.ReadHeaders(longTimeout); !errors.Is(err, h2.ErrUnsent) {
			t.Errorf("refused: %v", err)
		}
		refused.Close()

		testkit.WaitFor(t, "the stream count to settle", func() bool { return availableStreams(client) == 1 })
		other, ok, _ := client.Open(getFields, true, false)
		if _, more, _ := client.Open(getFields, true, false); !ok || more || availableStreams(client) != 0 {
			t.Errorf("of two streams allowed, %v and %v are open", ok, more)
		}

		waited := make(chan error, 1)
		go func() {
			_, _, err := other.ReadHeaders(0)
			waited <- err
		}()
		server.Close()
		if err := <-waited; err == nil {
			t.Error("the connection's end was not told")
		}

		s.Close()
		other.Close()
		close(release)
	})
}

// TestGoAway checks that open streams complete, that new ones are accepted until the final GOAWAY, and
// that the connection then ends.
func TestGoAway(t *testing.T) {
	entered, leave := make(chan struct{}, 2), make(chan struct{})
	client, server := connPair(t, h2.Options{}, func(s *h2.Stream) {
		_, _, _ = s.ReadHeaders(longTimeout)
		entered <- struct{}{}
		<-leave
		_ = s.WriteHeaders(statusFields("204"), true)
	})
	s, _, _ := client.Open(getFields, true, false)
	<-entered
	server.GoAway()
	testkit.WaitFor(t, "the GOAWAY", func() bool { return availableStreams(client) < 0 })
	server.FinalGoAway()
	close(leave)
	if fields, _, err := s.ReadHeaders(longTimeout); err != nil || fields[0].Value != "204" {
		t.Errorf("%v, %v", fields, err)
	}
	s.Close()
	select {
	case <-server.Done():
	case <-time.After(longTimeout): //nolint:forbidigo // a test timeout
		t.Error("the connection goes on")
	}
}

// rawPeer is a frame-level peer that can violate the protocol.
type rawPeer struct {
	*wire.Framer

	t     *testing.T
	nc    net.Conn
	enc   *hpack.Encoder
	block bytes.Buffer
}

func newRawPeer(t *testing.T, nc net.Conn) *rawPeer {
	t.Helper()
	_ = nc.SetDeadline(time.Now().Add(longTimeout))
	if _, err := io.WriteString(nc, wire.ClientPreface); err != nil {
		t.Fatal(err)
	}
	r := &rawPeer{Framer: wire.NewFramer(nc, nc), t: t, nc: nc}
	r.AllowIllegalWrites, r.AllowIllegalReads = true, true
	r.enc = hpack.NewEncoder(&r.block)
	if err := r.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rawPeer) headers(id uint32, end bool, pairs ...string) {
	r.t.Helper()
	r.block.Reset()
	for i := 0; i < len(pairs); i += 2 {
		_ = r.enc.WriteField(hpack.HeaderField{Name: pairs[i], Value: pairs[i+1]})
	}
	_ = r.WriteHeaders(wire.HeadersFrameParam{StreamID: id, BlockFragment: r.block.Bytes(), EndHeaders: true, EndStream: end})
}

// waitEnd reads until the server ends a stream or the connection, and describes how.
func (r *rawPeer) waitEnd() string {
	for {
		f, err := r.ReadFrame()
		if err != nil {
			return "closed"
		}
		switch f := f.(type) {
		case *wire.GoAwayFrame:
			return "goaway " + f.ErrCode.String()
		case *wire.RSTStreamFrame:
			return "reset " + f.ErrCode.String()
		case *wire.HeadersFrame:
			return "headers"
		}
	}
}

var getRequest = []string{":method", "GET", ":scheme", "http", ":path", "/", ":authority", "h"}

// TestHostilePeers checks protocol abuse that h2spec does not cover.
func TestHostilePeers(t *testing.T) {
	for name, test := range map[string]struct {
		do   func(r *rawPeer)
		want string
	}{
		"continuations without end": {func(r *rawPeer) {
			_ = r.WriteHeaders(wire.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x82}})
			for range 40 {
				_ = r.WriteContinuation(1, false, nil)
			}
		}, "goaway ENHANCE_YOUR_CALM"},
		"streams that are opened and reset": {func(r *rawPeer) {
			for i := range uint32(40) {
				r.headers(2*i+1, true, getRequest...)
				_ = r.WriteRSTStream(2*i+1, wire.ErrCodeCancel)
			}
		}, "goaway ENHANCE_YOUR_CALM"},
		"more streams than allowed": {func(r *rawPeer) {
			for i := range uint32(5) {
				r.headers(2*i+1, true, getRequest...)
			}
		}, "reset REFUSED_STREAM"},
		"a body longer than the window": {func(r *rawPeer) {
			r.headers(1, false, getRequest...)
			for range 17 {
				_ = r.WriteData(1, false, make([]byte, 16<<10))
			}
		}, "reset FLOW_CONTROL_ERROR"},
		"a bad block": {func(r *rawPeer) {
			_ = r.WriteHeaders(wire.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0xff, 0xff, 0xff, 0xff, 0xff}, EndHeaders: true})
		}, "goaway COMPRESSION_ERROR"},
		"pseudo-header in trailers": {func(r *rawPeer) {
			r.headers(1, false, getRequest...)
			r.headers(1, true, ":path", "/admin")
		}, "reset PROTOCOL_ERROR"},
		"trailers that do not end": {func(r *rawPeer) {
			r.headers(1, false, getRequest...)
			r.headers(1, false, "a", "b")
		}, "reset PROTOCOL_ERROR"},
		"a push":      {func(r *rawPeer) { _ = r.WriteRawFrame(wire.FramePushPromise, 4, 1, []byte{0, 0, 0, 2}) }, "goaway PROTOCOL_ERROR"},
		"HTTP/1":      {func(r *rawPeer) { _, _ = io.WriteString(r.nc, "GET / HTTP/1.1\r\nHost: h\r\n\r\n") }, "goaway FRAME_SIZE_ERROR"},
		"even stream": {func(r *rawPeer) { r.headers(2, true, getRequest...) }, "goaway PROTOCOL_ERROR"},
	} {
		t.Run(name, func(t *testing.T) {
			release := make(chan struct{})
			nc, c, _ := serve(t, h2.Options{MaxStreams: 4}, func(s *h2.Stream) { <-release })
			r := newRawPeer(t, nc)

			test.do(r)
			if got := r.waitEnd(); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			close(release)
			_ = c
		})
	}
}

// TestMalformedRequests checks that a malformed request gets a response and then a stream reset (RFC
// 9113, section 8.1.1).
func TestMalformedRequests(t *testing.T) {
	with := func(more ...string) []string { return append(getRequest[:8:8], more...) }
	for name, test := range map[string]struct {
		fields []string
		body   []string // nil if HEADERS has END_STREAM
	}{
		"two lengths":            {with("content-length", "1", "content-length", "2"), []string{"a"}},
		"a length with a sign":   {with("content-length", "+1"), []string{"a"}},
		"a length without body":  {with("content-length", "1"), nil},
		"a body that is longer":  {with("content-length", "4"), []string{"ab", "cde", "f"}},
		"a body that is shorter": {with("content-length", "4"), []string{"abc"}},
		"a line end in a value":  {with("a", "b\r\nc: d"), nil},
		"a space before a value": {with("a", " b"), nil},
		"a colon in a name":      {with("a:b", "c"), nil},
		"a space in a name":      {with("a b", "c"), nil},
		"a response's head":      {with(":status", "200"), nil},
		"no method":              {getRequest[2:], nil},
		"another request behind": {with("a b", "c"), []string{"a", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			nc, _, _ := serve(t, h2.Options{}, func(s *h2.Stream) {
				fields, _, err := s.ReadHeaders(longTimeout)
				for _, f := range fields {
					if f.Name == "a b" || f.Name == "a:b" || strings.ContainsAny(f.Value, "\r\n") {
						t.Errorf("the engine sees %q: %q", f.Name, f.Value)
					}
				}
				if err == nil && !s.Malformed() {
					_, err = io.Copy(io.Discard, streamReader{s})
				}
				if !s.Malformed() {
					t.Errorf("it is taken for a request: %v", err)
				}
				_ = s.WriteHeaders(statusFields("400"), true)
			})

			r := newRawPeer(t, nc)
			r.headers(1, test.body == nil, test.fields...)
			for i, piece := range test.body {
				_ = r.WriteData(1, i == len(test.body)-1, []byte(piece))
			}

			if got := r.waitEnd(); got != "headers" {
				t.Errorf("the answer is %q", got)
			}
			if got := r.waitEnd(); got != "reset PROTOCOL_ERROR" {
				t.Errorf("behind the answer is %q", got)
			}

			r.headers(3, true, test.fields...)
			if got := r.waitEnd(); got != "headers" {
				t.Errorf("the next request gets %q", got)
			}
		})
	}
}

// streamReader adapts a stream's body to io.Reader.
type streamReader struct{ *h2.Stream }

func (r streamReader) Read(p []byte) (int, error) { return r.Stream.Read(p, longTimeout) }

// TestPingFlood checks that a client that does not read cannot make the server queue unlimited PING
// replies.
func TestPingFlood(t *testing.T) {
	nc, c, ended := serve(t, h2.Options{WriteTimeout: 100 * time.Millisecond}, func(*h2.Stream) {})
	newRawPeer(t, nc)
	var pings bytes.Buffer // send in batches, to stay fast on a busy machine
	for f := wire.NewFramer(&pings, nil); pings.Len() < 32<<10; {
		_ = f.WritePing(false, [8]byte{})
	}
	go func() {
		for range 2000 {
			if _, err := nc.Write(pings.Bytes()); err != nil {
				return
			}
		}
	}()
	select {
	case err := <-ended:
		if err == nil {
			t.Error("the connection ended without a reason")
		}
	case <-time.After(longTimeout): //nolint:forbidigo // a test timeout
		t.Error("the connection goes on")
	}
	<-c.Done()
}

func availableStreams(c *h2.Conn) int {
	_, available := c.Load()
	return available
}

// TestSweep checks the inactivity timeouts.
func TestSweep(t *testing.T) {
	limits := h2.Limits{Idle: time.Minute, Partial: time.Minute, Start: time.Minute}
	for name, test := range map[string]struct {
		do   func(r *rawPeer)
		want string
	}{
		"idle":         {func(*rawPeer) {}, "goaway NO_ERROR"},
		"half a frame": {func(r *rawPeer) { _, _ = r.nc.Write([]byte{0, 0, 8, 6, 0}) }, "closed"},
		"half a head":  {func(r *rawPeer) { _ = r.WriteHeaders(wire.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x82}}) }, "closed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				now := time.Now()
				release := make(chan struct{})
				nc, c, _ := serve(t, h2.Options{}, func(*h2.Stream) { <-release })
				r := newRawPeer(t, nc)
				test.do(r)
				synctest.Wait()
				c.Sweep(now.Add(30*time.Second), limits) // no limit is reached yet
				c.Sweep(now.Add(2*time.Minute), limits)
				c.Sweep(now.Add(4*time.Minute), limits)
				if got := r.waitEnd(); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
				close(release)
			})
		})
	}
}

// FuzzServer feeds frames to a server and checks that it neither panics nor hangs.
func FuzzServer(f *testing.F) {
	var seed bytes.Buffer
	fr := wire.NewFramer(&seed, nil)
	_ = fr.WriteSettings()
	var block bytes.Buffer
	enc := hpack.NewEncoder(&block)
	for i := 0; i < len(getRequest); i += 2 {
		_ = enc.WriteField(hpack.HeaderField{Name: getRequest[i], Value: getRequest[i+1]})
	}

	_ = fr.WriteHeaders(wire.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true})
	_ = fr.WriteDataPadded(1, false, []byte("abc"), []byte{0, 0})
	_ = fr.WriteWindowUpdate(1, 100)
	_ = fr.WriteData(1, true, []byte("d"))
	_ = fr.WriteRSTStream(1, wire.ErrCodeCancel)
	_ = fr.WritePing(false, [8]byte{})
	_ = fr.WriteGoAway(0, wire.ErrCodeNo, nil)
	f.Add(seed.Bytes())

	f.Fuzz(func(t *testing.T, frames []byte) {
		client, server := net.Pipe()
		var streams sync.WaitGroup
		c := h2.New(server, h2.Options{Server: true, Connect: true, OnStream: func(s *h2.Stream) {
			streams.Go(func() {
				defer s.Close()
				echo(s)
			})
		}})

		done := make(chan struct{})
		go func() {
			defer close(done)
			_ = c.Serve()
		}()
		go func() { _, _ = io.Copy(io.Discard, client) }()

		_ = client.SetDeadline(time.Now().Add(longTimeout))
		_, _ = io.WriteString(client, wire.ClientPreface)
		_, _ = client.Write(frames)
		_ = client.Close()
		<-done
		streams.Wait()
	})
}
