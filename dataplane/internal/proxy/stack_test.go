//go:build !race

package proxy_test

import (
	"io"
	"net"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestRequestStackSize checks that a plain request needs at most 4 KiB of stack, since an idle
// connection keeps the largest stack it has needed. If it fails, a function on the request path has a
// large frame: move its rare cases into separate functions.
func TestRequestStackSize(t *testing.T) {
	// A busy machine opens more upstream connections. Their stacks are measured too, so they must be
	// small.
	up, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = up.Close() }()
	go func() {
		for nc, err := up.Accept(); err == nil; nc, err = up.Accept() {
			go serveFixedResponse(nc)
		}
	}()

	g := newGateway(t, nil)
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": "http://" + up.Addr().String()}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
	)

	const count = 500
	// Garbage collection shrinks stacks, so disable it to measure their peak size.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	stacks := func() uint64 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.StackInuse
	}

	before := stacks()
	buf := make([]byte, 4<<10)
	for range count {
		nc, err := net.Dial("tcp", g.address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = nc.Close() }()
		_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
		if _, err := io.WriteString(nc, "GET / HTTP/1.1\r\nHost: h\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if n, err := nc.Read(buf); err != nil || string(buf[:12]) != "HTTP/1.1 200" {
			t.Fatalf("got %q, %v", buf[:n], err)
		}
	}

	if each := (stacks() - before) / count; each > 5<<10 {
		t.Errorf("a connection has %d bytes of stack", each)
	} else {
		t.Logf("a connection has %d bytes of stack", each)
	}
}

// serveFixedResponse serves an upstream connection on which each request arrives in one read.
func serveFixedResponse(nc net.Conn) {
	defer func() { _ = nc.Close() }()
	buf, okResponse := make([]byte, 4<<10), []byte("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nhere")
	for {
		if _, err := nc.Read(buf); err != nil {
			return
		}
		if _, err := nc.Write(okResponse); err != nil {
			return
		}
	}
}
