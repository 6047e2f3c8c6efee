package proxy_test

import (
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
)

func trustLoopback(o *proxy.Options) {
	o.TrustedIPs = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
}

// Routes, redirects, plugins and the upstream agree on what a trusted X-Forwarded-Proto means.
func TestEveryReaderAgreesOnTheForwardedScheme(t *testing.T) {
	t.Parallel()
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("X-Forwarded-Proto")+" "+r.Header.Get("X-Lua"))
	})
	g := newGateway(t, trustLoopback)
	g.serve(
		g.put("services", 1, `"url":%q`, url),
		g.put("routes", 1, `"paths":["/echo"],"service":1`),
		g.put("routes", 2, `"paths":["/tls"],"protocols":["https"],"service":1`),
		g.put("routes", 3, `"paths":["/moved"],"filters":{"redirect":{"path":"/"}}`),
		g.put("routes", 4, `"paths":["/login"],"service":1`),
		g.put("plugins", 1, `"name":"pre-function","config":{"access":["kong.service.request.set_header('X-Lua', kong.request.get_forwarded_scheme())"]}`),
		g.put("plugins", 2, `"name":"oauth2","route":4,"config":{"enable_client_credentials":true,"accept_http_if_already_terminated":true}`),
	)

	for scheme, values := range map[string][]string{
		"https": {"https", "HTTPS", "Https", "wss", "WSS", "https,http", "https , http"},
		"http":  {"http", "HTTP", "ws", "Ws", "http, https", ""},
	} {
		for _, value := range values {
			header := "X-Forwarded-Proto: " + value
			if got := g.get("/echo", header).body; got != scheme+" "+scheme {
				t.Errorf("%q: the upstream and Lua got %q, want %s", value, got, scheme)
			}
			if got := g.get("/tls", header).StatusCode; (got == http.StatusOK) != (scheme == "https") {
				t.Errorf("%q: the HTTPS route responded %d", value, got)
			}
			if got := g.get("/moved", header).Header.Get("Location"); got != scheme+"://example.com/" {
				t.Errorf("%q: redirected to %s, want %s://example.com/", value, got, scheme)
			}
			token := g.do("POST /login/oauth2/token HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n" + header + "\r\n\r\n")
			if strings.Contains(token.body, "You must use HTTPS") != (scheme == "http") {
				t.Errorf("%q: oauth2 responded %s", value, token.body)
			}
		}
	}
}

func TestRedirectKeepsThePortThatTheClientCalled(t *testing.T) {
	t.Parallel()
	open := newGateway(t, nil)
	trusting := newGateway(t, trustLoopback)
	mapped := newGateway(t, func(o *proxy.Options) {
		trustLoopback(o)
		o.Ports = map[uint16]uint16{}
		for port := range 1 << 16 {
			o.Ports[uint16(port)] = 81
		}
	})

	for _, c := range []struct {
		g                   *gateway
		host, headers, want string
	}{
		{open, "a.test", "", "http://a.test"},
		{open, "a.test:80", "", "http://a.test"},
		{open, "a.test:9080", "", "http://a.test:9080"},
		{open, "[::1]:9080", "", "http://[::1]:9080"},
		{open, "a.test", "X-Forwarded-Port: 1|X-Forwarded-Host: b.test:2|", "http://a.test"},
		{trusting, "a.test", "X-Forwarded-Proto: https|", "https://a.test"},
		{trusting, "a.test:9443", "X-Forwarded-Proto: https|", "https://a.test:9443"},
		{trusting, "a.test:8000", "X-Forwarded-Port: 9080|", "http://a.test:9080"},
		{trusting, "a.test:8000", "X-Forwarded-Host: b.test|", "http://b.test"},
		{trusting, "a.test:8000", "X-Forwarded-Host: b.test:9080, c.test|", "http://b.test:9080"},
		{trusting, "a.test", "X-Forwarded-Host: b.test:99999|", "http://b.test"},
		{mapped, "a.test", "", "http://a.test:81"},
		{mapped, "a.test:30080", "", "http://a.test:30080"},
		{mapped, "a.test", "X-Forwarded-Proto: https|", "https://a.test"},
	} {
		c.g.serve(c.g.put("routes", 1, `"paths":["/"],"filters":{"redirect":{"path":"/new"}}`))
		r := c.g.do("GET /old HTTP/1.1\r\nHost: " + c.host + "\r\n" + strings.ReplaceAll(c.headers, "|", "\r\n") + "\r\n")
		if got := r.Header.Get("Location"); got != c.want+"/new" {
			t.Errorf("Host %s with %q: got %d %s, want %s/new", c.host, c.headers, r.StatusCode, got, c.want)
		}
	}
}
