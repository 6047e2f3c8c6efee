package proxy_test

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// TestTLSServerName runs its cases against one gateway and one upstream, so that a connection that is
// pooled for one server name would be noticed under the next.
func TestTLSServerName(t *testing.T) {
	// The certificate of httptest is for example.com, *.example.com and 127.0.0.1.
	up := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, "%s %s", r.TLS.ServerName, r.Host)
	}))
	defer up.Close()

	const caID = "00000000-0000-4000-8000-0000000000ca"
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: up.Certificate().Raw}))
	g := newGateway(t, nil)

	for _, test := range []struct{ serverName, san, want string }{
		{"example.com", "", "example.com client.test"},
		{"other.test", "", "502"},
		{"other.test", "example.com", "other.test client.test"},
		{"example.com", "other.test", "502"},
		{"", "", "client.test client.test"}, // the certificate names the service's address
	} {
		service := schema.Object{"id": serviceID, "url": up.URL, "tls_verify": true, "ca_certificates": []any{caID}, "retries": int64(0)}
		if test.serverName != "" {
			service["tls_server_name"] = test.serverName
		}
		if test.san != "" {
			service["tls_sans"] = schema.Object{"dnsnames": []any{test.san}}
		}
		g.serve(
			g.change("ca_certificates", schema.Object{"id": caID, "cert": ca}),
			g.change("services", service),
			g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "preserve_host": true, "service": schema.Object{"id": serviceID}}),
		)

		r := g.do("GET / HTTP/1.1\r\nHost: client.test\r\n\r\n")
		got := r.body
		if r.StatusCode != http.StatusOK {
			got = fmt.Sprint(r.StatusCode)
		}
		if got != test.want {
			t.Errorf("tls_server_name %q, tls_sans %q: got %q, want %q", test.serverName, test.san, got, test.want)
		}
	}
}

func TestServiceHTTP2(t *testing.T) {
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, "%s %s%s", r.Proto, body, r.Header.Get("Upgrade"))
	})
	plain, secure := httptest.NewUnstartedServer(echo), httptest.NewUnstartedServer(echo)
	plain.Config.Protocols = new(http.Protocols)
	plain.Config.Protocols.SetHTTP1(true)
	plain.Config.Protocols.SetUnencryptedHTTP2(true)
	plain.Start()
	defer plain.Close()
	secure.EnableHTTP2 = true
	secure.StartTLS()
	defer secure.Close()

	const (
		post      = "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nbody"
		webSocket = "GET / HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
	)
	g := newGateway(t, nil)
	for _, up := range []*httptest.Server{plain, secure} {
		for http2, want := range map[bool]string{false: "HTTP/1.1 body", true: "HTTP/2.0 body"} {
			g.serve(
				g.change("services", schema.Object{"id": serviceID, "url": up.URL, "http2": http2}),
				g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
			)
			for _, exchange := range [][2]string{{post, want}, {webSocket, "HTTP/1.1 websocket"}, {post, want}} {
				if r := g.do(exchange[0]); r.body != exchange[1] {
					t.Errorf("%s, http2 %v, %s: got %d %q, want %q", up.URL, http2, strings.Fields(exchange[0])[0], r.StatusCode, r.body, exchange[1])
				}
			}
		}
	}
}
