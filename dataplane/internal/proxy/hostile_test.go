package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func scriptedUpstream(t *testing.T, handle func(c net.Conn, head string)) string {
	t.Helper()
	ln := testnet.Listen(t)
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = c.Close() }()
				_ = c.SetDeadline(time.Now().Add(testkit.Timeout))
				br := bufio.NewReader(c)
				head := ""
				for !strings.HasSuffix(head, "\r\n\r\n") {
					line, err := br.ReadString('\n')
					if err != nil {
						return
					}
					head += line
				}
				handle(c, head)
			}()
		}
	}()
	return "http://" + ln.Addr().String()
}

// Only WebSocket upgrades are forwarded, regardless of other protocols that the client lists.
func TestUpgradeToH2C(t *testing.T) {
	headers := make(chan string, 1)
	url := scriptedUpstream(t, func(c net.Conn, head string) {
		headers <- head
		_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
		br := bufio.NewReader(c)
		line, _ := br.ReadString('\n')
		_, _ = io.WriteString(c, "tunnel got "+line)
	})

	g := newGateway(t, nil)
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": url}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
	)

	nc := g.dialAndSend(
		"GET / HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAARAAAAAAAIAAAAA\r\n\r\n",
		testkit.Timeout,
	)
	defer func() { _ = nc.Close() }()
	br := bufio.NewReader(nc)
	r, err := http.ReadResponse(br, nil)
	if err != nil {
		t.Fatal(err)
	}

	head := <-headers
	if strings.Contains(strings.ToLower(head), "h2c") {
		t.Errorf("the upstream is asked for h2c:\n%s", head)
	}
	if r.StatusCode == 101 {
		_, _ = io.WriteString(nc, "PRI * HTTP/2.0\r\n")
		line, _ := br.ReadString('\n')
		t.Errorf("client is tunnelled to the upstream by a 101 to %q: %q", r.Header.Get("Upgrade"), line)
	}
}

// If a plugin rejects a WebSocket after the upstream accepted it, no further client data reaches the
// upstream.
func TestRefusedTunnel(t *testing.T) {
	received := make(chan string, 1)
	url := scriptedUpstream(t, func(c net.Conn, _ string) {
		_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		line, _ := bufio.NewReader(c).ReadString('\n')
		received <- line
	})
	g := newGateway(t, nil, markerPlugin("refuser", 1, "header"))
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": url}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
		g.change("plugins", schema.Object{"name": "refuser"}),
	)
	nc := g.dialAndSend("GET / HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", testkit.Timeout)
	defer func() { _ = nc.Close() }()
	r, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(nc, "GET /secret HTTP/1.1\r\nHost: h\r\n\r\n")
	if got := <-received; r.StatusCode != 429 || r.Header.Get("Upgrade") != "" || got != "" {
		t.Errorf("got %d with %v, and the upstream %q", r.StatusCode, r.Header, got)
	}
}

// Framing headers are removed from an interim response.
func TestInterimFraming(t *testing.T) {
	url := scriptedUpstream(t, func(c net.Conn, _ string) {
		_, _ = io.WriteString(c,
			"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\nConnection: close, X-Hop\r\nX-Hop: 1\r\nKeep-Alive: timeout=1\r\nTransfer-Encoding: chunked\r\n\r\n"+
				"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		_, _ = io.Copy(io.Discard, c)
	})

	g := newGateway(t, nil)
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": url}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
	)

	nc := g.dialAndSend("GET / HTTP/1.1\r\nHost: h\r\n\r\n", testkit.Timeout)
	defer func() { _ = nc.Close() }()
	b := make([]byte, 4096)
	n := 0
	for !strings.Contains(string(b[:n]), "\r\n\r\n") {
		m, err := nc.Read(b[n:])
		if err != nil {
			t.Fatal(err)
		}
		n += m
	}

	interim, _, _ := strings.Cut(string(b[:n]), "\r\n\r\n")
	for _, name := range []string{"Connection", "Keep-Alive", "Transfer-Encoding"} {
		if strings.Contains(interim, "\r\n"+name+":") {
			t.Errorf("interim response has %s:\n%s", name, interim)
		}
	}
}

// A GET that a plugin changed to a POST must not be retried.
func TestRetryOfChangedMethod(t *testing.T) {
	var posts atomic.Int32
	url := scriptedUpstream(t, func(_ net.Conn, head string) {
		if strings.HasPrefix(head, "POST ") {
			posts.Add(1)
		}
	})
	g := newGateway(t, nil)
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": url}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
		g.change("plugins", schema.Object{
			"id":     "00000003-0000-4000-8000-000000000001",
			"name":   "request-transformer",
			"config": schema.Object{"http_method": "POST"},
		}),
	)
	a := g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
	if n := posts.Load(); n != 1 {
		t.Errorf("the upstream got %d POSTs (answer %d)", n, a.StatusCode)
	}
}

// A slow upload of a buffered body must not count as an upstream failure.
func TestSlowUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		ln := testnet.Listen(t)
		s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			b, _ := io.ReadAll(r.Body)
			_, _ = fmt.Fprintf(w, "%d", len(b))
		})}
		go func() { _ = s.Serve(ln) }()
		t.Cleanup(func() { _ = s.Close() })

		g := newGateway(t, nil)
		g.serve(
			g.change("services", schema.Object{
				"id":            serviceID,
				"url":           "http://" + ln.Addr().String(),
				"read_timeout":  300,
				"write_timeout": 300,
				"retries":       0,
			}),
			g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
		)

		if a := g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"); a.StatusCode != 200 {
			t.Fatal(a.StatusCode)
		}

		nc := g.dialAndSend("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\n", testkit.Timeout)
		defer func() { _ = nc.Close() }()
		for range 3 {
			time.Sleep(250 * time.Millisecond)
			_, _ = io.WriteString(nc, "a")
		}

		r, err := http.ReadResponse(bufio.NewReader(nc), nil)
		if err != nil {
			t.Fatal(err)
		}
		if r.StatusCode != 200 || requests.Load() != 2 {
			t.Errorf("status %d; the upstream saw %d requests, want 2", r.StatusCode, requests.Load())
		}

		gateway, _ := strconv.Atoi(r.Header.Get("X-Kong-Proxy-Latency"))
		upstream, err := strconv.Atoi(r.Header.Get("X-Kong-Upstream-Latency"))
		if gateway < 750 || upstream >= 750 || err != nil {
			t.Errorf("the gateway took %d ms and the upstream %d ms, but the client took 750 ms", gateway, upstream)
		}
	})
}

// A client cannot strip a header that a plugin adds, regardless of its name.
func TestConnectionCannotStripPluginHeader(t *testing.T) {
	headers := make(chan string, 1)
	url := scriptedUpstream(t, func(c net.Conn, head string) {
		headers <- head
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
	})
	g := newGateway(t, nil)
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": url}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
		g.change("plugins", schema.Object{"id": "00000003-0000-4000-8000-000000000001", "name": "request-transformer", "config": schema.Object{
			"add": schema.Object{"headers": []any{"X-Read-Only:1", "X-Tenant:public"}},
		}}),
	)
	g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close, X-Read-Only, X-Tenant\r\n\r\n")
	head := <-headers
	for _, name := range []string{"X-Read-Only: 1", "X-Tenant: public"} {
		if !strings.Contains(head, name) {
			t.Errorf("the upstream does not see %s", name)
		}
	}
}
