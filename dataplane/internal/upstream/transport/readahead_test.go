package transport_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// largeBodySize is larger than the socket buffers.
const largeBodySize = 24 << 20

func payloadOfSize(n int) []byte { return bytes.Repeat([]byte("0123456789abcdef"), n/16) }

// startReadAhead starts a round trip with read-ahead and reads the first part of the response.
func startReadAhead(t *testing.T, e *transport.Endpoint) (x *pdk.Exchange, first []byte) {
	t.Helper()
	x = newExchange(nil, 0)
	if err := e.RoundTrip(x, newCall()); err != nil {
		t.Fatal(err)
	}
	transport.ReadAhead(x)
	first = make([]byte, 128<<10)
	if _, err := io.ReadFull(x.Response.Body, first); err != nil {
		t.Fatal(err)
	}
	return x, first
}

// TestReadAhead checks that a slow client does not block the upstream and still gets the same response.
func TestReadAhead(t *testing.T) {
	written := make(chan struct{})
	handler := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Sum")
		part := payloadOfSize(largeBodySize / 24)
		for range 24 {
			_, _ = w.Write(part)
		}
		w.Header().Set("Sum", "1")
		written <- struct{}{}
	}

	test := func(t *testing.T, e *transport.Endpoint) {
		for i := range 2 {
			x, first := startReadAhead(t, e)
			<-written // the client is not reading
			if i > 0 {
				transport.WaitForReadAhead(t, x, largeBodySize)
				if n := x.Response.Trailer.Len(); n > 0 {
					t.Errorf("%d lines of the trailer are there while plugins may write to it", n)
				}
			}

			expectLargeBody(t, first, x.Response.Body)
			if got := x.Response.Trailer.Get("Sum"); got != "1" {
				t.Errorf("trailer %q", got)
			}
			x.Reset()
		}
	}

	o := transport.Options{TempDir: t.TempDir(), MaxReadAhead: 1 << 30}
	forEachHTTP2(t, handler, o, test)
	t.Run(transport.HTTP1, func(t *testing.T) {
		s := http.Server{Handler: http.HandlerFunc(handler)}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = s.Serve(l) }()
		t.Cleanup(func() { _ = s.Close() })
		test(t, plainEndpoint(newTransport(t, o), l.Addr().String()))
	})
}

// TestReadAheadFreesConnection checks that the connection can be reused while the client is still
// reading the spooled response.
func TestReadAheadFreesConnection(t *testing.T) {
	u := listen(t, alwaysRespond("HTTP/1.1 200 OK\r\nContent-Length: "+strconv.Itoa(largeBodySize)+"\r\n\r\n"+string(payloadOfSize(largeBodySize))))
	e := plainEndpoint(newTransport(t, transport.Options{TempDir: t.TempDir(), MaxReadAhead: 1 << 30}), u.address())
	x, first := startReadAhead(t, e)
	defer x.Reset()
	transport.WaitForReadAhead(t, x, largeBodySize)
	if _, err := io.CopyN(io.Discard, x.Response.Body, int64(largeBodySize-len(first)-1)); err != nil {
		t.Fatal(err)
	}
	if body, err := get(t, e); err != nil || len(body) != largeBodySize {
		t.Errorf("the next request got %d bytes, %v", len(body), err)
	}
	if n := u.accepted.Load(); n != 1 {
		t.Errorf("%d connections were made", n)
	}
	if rest, err := io.ReadAll(x.Response.Body); err != nil || string(rest) != "f" {
		t.Errorf("the rest is %q, %v", rest, err)
	}
}

// TestReadAheadUsesNoMemory checks that a stalled client holds neither data nor a buffer in memory,
// since there may be thousands of them.
func TestReadAheadUsesNoMemory(t *testing.T) {
	const clients, maxBytes = 30, 40 << 10
	u := listen(t, alwaysRespond("HTTP/1.1 200 OK\r\nContent-Length: 1048576\r\n\r\n"+string(payloadOfSize(1<<20))))
	e := plainEndpoint(newTransport(t, transport.Options{TempDir: t.TempDir(), MaxReadAhead: 1 << 30}), u.address())
	heap := func() int64 {
		runtime.GC()
		runtime.GC() // the second collection empties each sync.Pool
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for range clients {
		x, _ := startReadAhead(t, e)
		defer x.Reset()
		transport.WaitForReadAhead(t, x, 1<<20)
	}
	if each := (heap() - before) / clients; each > maxBytes {
		t.Errorf("a client that takes its time costs %d bytes", each)
	}
}

// TestReadAheadResumesAfterFullFile checks that reading resumes before the client has drained the whole
// file. Otherwise the upstream could time out and truncate a long response.
func TestReadAheadResumesAfterFullFile(t *testing.T) {
	var written atomic.Int64
	u := listen(t, func(c net.Conn, _ int) {
		_, _ = c.Read(make([]byte, 4096))
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 1073741824\r\n\r\n")
		for err := error(nil); err == nil; written.Add(64 << 10) {
			_, err = c.Write(payloadOfSize(64 << 10))
		}
	})
	const place = 64 << 20
	x, _ := startReadAhead(t, plainEndpoint(newTransport(t, transport.Options{TempDir: t.TempDir(), MaxReadAhead: place}), u.address()))
	defer x.Reset()
	transport.WaitForReadAhead(t, x, place)
	before := written.Load()
	if _, err := io.CopyN(io.Discard, x.Response.Body, place*3/4); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, func() error {
		if more := written.Load() - before; more < place/2 {
			return fmt.Errorf("the upstream could send %d bytes more", more)
		}
		return nil
	})
}

// TestReadAheadWithoutSpace checks that the response is complete when there is little or no disk space.
func TestReadAheadWithoutSpace(t *testing.T) {
	u := listen(t, alwaysRespond("HTTP/1.1 200 OK\r\nContent-Length: "+strconv.Itoa(largeBodySize)+"\r\n\r\n"+string(payloadOfSize(largeBodySize))))
	for name, o := range map[string]transport.Options{
		"little":    {TempDir: t.TempDir(), MaxReadAhead: 1 << 20},
		"no folder": {TempDir: "/dev/null/tmp", MaxReadAhead: 1 << 30},
	} {
		t.Run(name, func(t *testing.T) {
			x, first := startReadAhead(t, plainEndpoint(newTransport(t, o), u.address()))
			defer x.Reset()
			all := first
			for buf := make([]byte, 8<<20); ; {
				transport.WaitForReadAhead(t, x, 1<<20)
				n, err := io.ReadFull(x.Response.Body, buf)
				if all = append(all, buf[:n]...); err != nil {
					break
				}
			}
			if !bytes.Equal(all, payloadOfSize(largeBodySize)) {
				t.Errorf("%d bytes came", len(all))
			}
		})
	}
}

// TestReadAheadTruncatedResponse checks that the client gets the partial response and then an error.
func TestReadAheadTruncatedResponse(t *testing.T) {
	u := listen(t, func(c net.Conn, _ int) {
		_, _ = c.Read(make([]byte, 4096))
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"+strings.Repeat("10000\r\n"+string(payloadOfSize(1<<16))+"\r\n", 10))
	})
	x, _ := startReadAhead(t, plainEndpoint(newTransport(t, transport.Options{TempDir: t.TempDir(), MaxReadAhead: 1 << 30}), u.address()))
	defer x.Reset()
	transport.WaitForReadAhead(t, x, largeBodySize)
	rest, err := io.ReadAll(x.Response.Body)
	if len(rest) != 8<<16 || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("%d bytes came, %v", len(rest), err)
	}
}

// TestReadAheadClientDisconnect checks that the upstream connection is closed if the client disconnects
// while read-ahead is waiting for data.
func TestReadAheadClientDisconnect(t *testing.T) {
	ended := make(chan error, 1)
	u := listen(t, func(c net.Conn, _ int) {
		_, _ = c.Read(make([]byte, 4096))
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 9999999\r\n\r\n"+string(payloadOfSize(256<<10)))
		_, err := c.Read(make([]byte, 1))
		ended <- err
	})
	x, _ := startReadAhead(t, plainEndpoint(newTransport(t, transport.Options{TempDir: t.TempDir(), MaxReadAhead: 1 << 30}), u.address()))
	transport.WaitForReadAhead(t, x, 128<<10)
	x.Reset()
	if err := <-ended; err == nil {
		t.Error("the upstream hears more")
	}
}

// expectLargeBody checks that first and rest add up to payloadOfSize(largeBodySize).
func expectLargeBody(t *testing.T, first []byte, rest io.Reader) {
	t.Helper()
	body := io.MultiReader(bytes.NewReader(first), rest)
	want := payloadOfSize(1 << 20)
	got := make([]byte, len(want))
	for at := 0; at < largeBodySize; at += len(want) {
		if _, err := io.ReadFull(body, got); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("the body differs after %d bytes: %v", at, err)
		}
	}
	if extra, err := io.Copy(io.Discard, body); extra > 0 || err != nil {
		t.Errorf("%d extra bytes, %v", extra, err)
	}
}
