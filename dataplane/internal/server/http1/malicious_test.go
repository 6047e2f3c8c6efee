package http1_test

import (
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestEndlessHeaders checks that headers without an end are rejected once they exceed the limit.
func TestEndlessHeaders(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()

	_, _ = io.WriteString(nc, "GET / HTTP/1.1\r\nHost: h\r\n")
	line := strings.Repeat("A: "+strings.Repeat("b", 4000)+"\r\n", 16)
	sent := 0
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))

	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)

	for sent < 16<<20 {
		n, err := io.WriteString(nc, line)
		sent += n
		if err != nil {
			break
		}
		_ = nc.SetReadDeadline(time.Now().Add(time.Millisecond))
		var b [512]byte
		if n, _ := nc.Read(b[:]); n > 0 {
			t.Logf("answered after %d: %.40q", sent, b[:n])
			return
		}
	}

	runtime.GC()
	runtime.ReadMemStats(&after)
	t.Errorf("%d bytes of one head taken (limit %d) without an answer; live heap grew by %d",
		sent, message.DefaultLimits.Total, int64(after.HeapAlloc)-int64(before.HeapAlloc))
}

// TestHijackEscapesHeaders checks that a header value cannot inject lines into a 101 response.
func TestHijackEscapesHeaders(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		x.Response.Status = 101
		x.Response.Header.Add("Upgrade", "websocket")
		x.Response.Header.Add("X-Told", "a\r\nSet-Cookie: evil=1")
		c, _, err := r.Hijack(x)
		if err == nil {
			_ = c.Close()
		}
	}, nil)
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	_, _ = io.WriteString(nc, "GET / HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
	b, _ := io.ReadAll(nc)
	if strings.Contains(string(b), "\r\nSet-Cookie: evil") {
		t.Errorf("%s", b)
	}
}
