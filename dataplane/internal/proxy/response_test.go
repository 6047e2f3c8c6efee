package proxy_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// withUpstreamStatus enables the X-Kong-Upstream-Status header.
func withUpstreamStatus(o *proxy.Options) { o.Headers.UpstreamStatus = true }

// TestUpstreamStatusOfFailures checks that X-Kong-Upstream-Status is also set for attempts that got no
// response.
func TestUpstreamStatusOfFailures(t *testing.T) {
	for mode, want := range map[string]string{"ok": "200", "500": "500", "refuse": "502", "reset": "502", "hang": "504"} {
		t.Run(mode, func(t *testing.T) {
			g := newGateway(t, withUpstreamStatus)
			up := newFaultyServer(t, mode)
			if mode == "refuse" {
				up.kill()
			}
			service := schema.Object{"retries": 1}
			if mode == "hang" {
				service["read_timeout"] = 30
			}
			g.serveBalanced(service, nil, []string{up.address()})
			r := g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
			if got := r.Header.Get("X-Kong-Upstream-Status"); got != want {
				t.Errorf("X-Kong-Upstream-Status = %q, want %q", got, want)
			}
		})
	}
}

// TestNoHealthyTargetLeftForRetry checks that a request whose first attempt marked the last target unhealthy gets the
// same response as any upstream failure.
func TestNoHealthyTargetLeftForRetry(t *testing.T) {
	g := newGateway(t, nil)
	up := newFaultyServer(t, "ok")
	up.kill()
	checks := schema.Object{"healthchecks": schema.Object{"passive": schema.Object{"unhealthy": schema.Object{"tcp_failures": 1}}}}
	g.serveBalanced(nil, checks, []string{up.address()})
	for _, want := range []struct{ body, form string }{
		{"The upstream server is currently unavailable\n", "text/plain; charset=utf-8"},
		{"{\n  \"message\":\"failure to get a peer from the ring-balancer\",", "application/json; charset=utf-8"},
	} {
		r := g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
		if r.StatusCode != 503 || !strings.HasPrefix(r.body, want.body) || r.Header.Get("Content-Type") != want.form {
			t.Errorf("%d %s %q, want 503 %s %q", r.StatusCode, r.Header.Get("Content-Type"), r.body, want.form, want.body)
		}
	}
}

// TestResponseHeaders checks how upstream response headers are changed on the way to the client.
func TestResponseHeaders(t *testing.T) {
	const hello = "GET / HTTP/1.1\r\nHost: h\r\n"
	for _, c := range []struct {
		name, request, fields string
		want                  map[string][]string
	}{
		{
			"fields that there is one of", hello,
			"Content-Type: text/css\r\nContent-Type: text/html\r\nETag: a\r\nETag: b\r\nServer: a\r\nserver: b\r\nLocation: /a\r\nLocation: /b\r\n" +
				"Last-Modified: a\r\nLast-Modified: b\r\nRefresh: 1\r\nRefresh: 2\r\nDate: a\r\nDate: b\r\n",
			map[string][]string{
				"Content-Type": {"text/css"}, "Etag": {"a"}, "Server": {"a"}, "Location": {"/a"}, "Last-Modified": {"a"}, "Refresh": {"1"}, "Date": {"a"},
			},
		},
		{
			"fields that there may be more of", hello,
			"Vary: a\r\nVary: b\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nLink: a\r\nLink: b\r\nX-Mine: a\r\nX-Mine: b\r\n",
			map[string][]string{"Vary": {"a", "b"}, "Set-Cookie": {"a=1", "b=2"}, "Link": {"a", "b"}, "X-Mine": {"a", "b"}},
		},
		{"text", hello, "Content-Type: text/plain\r\n", map[string][]string{"Content-Type": {"text/plain; charset=UTF-8"}}},
		{"text with a parameter", hello, "Content-Type: text/plain; format=flowed\r\n", map[string][]string{"Content-Type": {"text/plain; format=flowed"}}},
		{"fields of the connection", hello, "X-Hop: 1\r\nConnection: keep-alive, X-Hop\r\n", map[string][]string{"X-Hop": nil, "Connection": {"keep-alive"}}},
		{
			"fields of the connection in lines of their own", hello, "Connection: keep-alive\r\nX-Hop: 1\r\nConnection: X-Hop\r\nConnection: close\r\n",
			map[string][]string{"X-Hop": nil, "Connection": {"keep-alive"}},
		},
		{
			"nothing but the connection's way to go on", hello, "Connection: Keep-Alive\r\nConnection: keep-alive\r\n",
			map[string][]string{"Connection": {"keep-alive"}},
		},
		{"an upgrade that nobody asked for", hello, "Connection: Upgrade\r\nUpgrade: websocket\r\n", map[string][]string{"Upgrade": nil}},
		{
			"another upgrade than asked for", hello + "Connection: Upgrade\r\nUpgrade: websocket\r\n", "Connection: Upgrade\r\nUpgrade: h2c\r\n",
			map[string][]string{"Upgrade": nil},
		},
		{
			"the upgrade that was asked for",
			hello + "Connection: Upgrade\r\nUpgrade: WebSocket\r\n",
			"Connection: Upgrade\r\nUpgrade: WebSocket\r\nSec-WebSocket-Version: 13\r\n",
			map[string][]string{"Upgrade": {"WebSocket"}, "Sec-Websocket-Version": {"13"}},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newGateway(t, nil)
			g.serve(
				g.change("services", schema.Object{"id": serviceID, "url": scriptedUpstream(t, func(nc net.Conn, _ string) {
					_, _ = io.WriteString(nc, "HTTP/1.1 426 No\r\nContent-Length: 2\r\n"+c.fields+"\r\nno")
				})}),
				g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
			)

			r := g.do(c.request + "\r\n")
			got := map[string][]string{}
			for name := range c.want {
				got[name] = r.Header[name]
			}
			if diff := cmp.Diff(c.want, got); diff != "" || r.body != "no" {
				t.Errorf("%q (-want +got):\n%s", r.body, diff)
			}
		})
	}
}

// TestCharset checks that text without a charset gets the configured one.
func TestCharset(t *testing.T) {
	for charset, want := range map[string]string{"ISO-8859-1": "text/plain; charset=ISO-8859-1", "off": "text/plain"} {
		g := newGateway(t, func(o *proxy.Options) { o.Charset = charset })
		g.serve(
			g.change("services", schema.Object{"id": serviceID, "url": scriptedUpstream(t, func(nc net.Conn, _ string) {
				_, _ = io.WriteString(nc, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nContent-Type: text/plain\r\n\r\n")
			})}),
			g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
		)
		if got := g.do("GET / HTTP/1.1\r\nHost: h\r\n\r\n").Header.Get("Content-Type"); got != want {
			t.Errorf("%s: got %q, want %q", charset, got, want)
		}
	}
}

// TestHashCookieReplacesUpstreamCookie checks that the gateway's hash cookie replaces an upstream
// cookie of the same name.
func TestHashCookieReplacesUpstreamCookie(t *testing.T) {
	g := newGateway(t, nil)
	url := scriptedUpstream(t, func(nc net.Conn, _ string) {
		_, _ = io.WriteString(nc, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nSet-Cookie: cks=1\r\nSet-Cookie: ck=theirs; Path=/\r\nSet-Cookie: b=2\r\n\r\n")
	})
	g.serveBalanced(nil, schema.Object{"hash_on": "cookie", "hash_on_cookie": "ck"}, []string{strings.TrimPrefix(url, "http://")})
	r := g.do("GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	got := r.Header.Values("Set-Cookie")
	if len(got) != 3 || got[0] != "cks=1" ||
		!strings.HasPrefix(got[1], "ck=") || !strings.HasSuffix(got[1], "; Path=/; Same-Site=Lax; HttpOnly") ||
		got[2] != "b=2" {
		t.Errorf("Set-Cookie = %q", got)
	}
	r = g.do("GET / HTTP/1.1\r\nHost: h\r\nCookie: ck=mine\r\n\r\n")
	if got := r.Header.Values("Set-Cookie"); len(got) != 3 || got[1] != "ck=theirs; Path=/" {
		t.Errorf("with a cookie, Set-Cookie = %q", got)
	}
}

// TestHostHeaderWithPort checks that an upstream's host_header is sent unchanged if it has a port.
func TestHostHeaderWithPort(t *testing.T) {
	headers := make(chan string, 1)
	url := scriptedUpstream(t, func(nc net.Conn, head string) {
		headers <- head
		_, _ = io.WriteString(nc, "HTTP/1.1 204 No Content\r\n\r\n")
	})
	address := strings.TrimPrefix(url, "http://")
	_, port, _ := net.SplitHostPort(address)
	g := newGateway(t, nil)
	for set, want := range map[string]string{"a.test": "a.test:" + port, "a.test:8080": "a.test:8080"} {
		g.serveBalanced(nil, schema.Object{"host_header": set}, []string{address})
		g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
		if head := <-headers; !strings.Contains(head, "\r\nHost: "+want+"\r\n") {
			t.Errorf("with host_header %s the upstream gets %q, want Host: %s", set, head, want)
		}
	}
}

// TestViaOfGRPC checks that Via names HTTP/2 in responses from gRPC services.
func TestViaOfGRPC(t *testing.T) {
	g := newGateway(t, nil)
	g.serve(
		g.change("services", schema.Object{"id": serviceID, "url": "grpc://" + testkit.RefusingAddress(t), "retries": 0}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "protocols": []any{"http"}, "service": schema.Object{"id": serviceID}}),
	)
	if r := g.do("GET / HTTP/1.1\r\nHost: h\r\n\r\n"); r.StatusCode != 502 || r.Header.Get("Via") != "2 sluice/test" {
		t.Errorf("%d, Via = %q, want 502 and 2 sluice/test", r.StatusCode, r.Header.Get("Via"))
	}
}
