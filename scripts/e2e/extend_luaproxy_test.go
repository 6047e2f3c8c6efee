package e2e

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// TestLuaSteersTheProxy covers the PDK functions that need the proxy or the TLS server to take part.
func TestLuaSteersTheProxy(t *testing.T) {
	t.Parallel()
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Sent", "upstream")
		_, _ = fmt.Fprint(w, r.RequestURI)
	}))
	defer upstream.Close()

	c := newCluster(t, 0)
	n := c.addNode("--untrusted_lua", "on")
	route := func(name, url string, config object) {
		c.addService(name, url, "/"+name)
		c.addRoutePlugin(name, "pre-function", config)
	}
	expect := func(what string, got, want any) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %v, want %v", what, got, want)
		}
	}

	route("headers", upstream.URL, object{
		"access": []string{`kong.response.set_header("X-Early", "1") kong.service.request.set_path("/v2?id=7")
			if kong.request.get_header("Buffer") then kong.service.request.enable_buffering() end`},
		"header_filter": []string{`local r = kong.service.response
			kong.response.set_header("X-Sent", "plugin")
			kong.response.set_header("Seen", ("%s %s %s %s %s %s %s"):format(ngx.var.upstream_http_x_early, ngx.var.upstream_http_x_sent,
				r.get_header("X-Early"), r.get_headers()["X-Early"], r.get_header("x-early"), r.get_header("X-Sent"), r.get_headers().X_Sent))`},
	})
	r := n.must("GET", "/headers", nil, 200)
	expect("upstream target", string(r.body), "/v2?id=7")
	expect("streamed", r.header.Get("Seen"), "nil upstream nil nil 1 plugin plugin")
	expect("buffered", n.must("GET", "/headers", nil, 200, headers{"Buffer", "1"}).header.Get("Seen"), "nil upstream nil nil nil upstream upstream")

	route("exit", upstream.URL, object{"access": []string{`kong.response.exit(403, "no")`}, "body_filter": []string{`ngx.arg[1] = ngx.arg[1]:rep(2)`}})
	r = n.must("GET", "/exit", nil, 403)
	expect("filtered exit", fmt.Sprint(string(r.body), r.header["Content-Length"], r.header["Content-Type"]), "nono[4] []")

	route("retry", "http://"+process.FreeAddress(), object{"access": []string{fmt.Sprintf(`kong.service.set_target_retry_callback(function()
		kong.service.set_target("127.0.0.1", %d)
		return ngx.get_phase() == "balancer" and not kong.request.get_header("Refuse"), "refused"
	end)`, netip.MustParseAddrPort(upstream.Listener.Addr().String()).Port())}})
	n.must("GET", "/retry", nil, 200)
	n.must("GET", "/retry", nil, 503, headers{"Refuse", "1"})

	ca := newClientCA(t, "ca")
	caPEM, err := os.ReadFile(ca.file)
	if err != nil {
		t.Fatal(err)
	}
	c.must("POST", "/plugins", object{"name": "pre-function", "config": object{
		"certificate": []string{`local ssl = require "ngx.ssl"
			local name = ssl.server_name()
			if name ~= "plain" then assert(kong.client.tls.request_client_certificate(name ~= "any" and ssl.parse_pem_cert([[` + string(caPEM) + `]]) or nil)) end
			if name == "once" then assert(kong.client.tls.disable_session_reuse()) end`},
		"rewrite": []string{`kong.response.exit(200, ngx.var.ssl_client_verify:match("%u+"))`},
	}}, 201, waitForAll)

	trusted, stranger := ca.client("trusted"), newClientCA(t, "other").client("stranger")
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, row := range []struct {
			name        string
			certificate *tls.Certificate
			want        string
		}{{"plain", &trusted, "NONE"}, {"any", &trusted, "FAILED"}, {"ca", &trusted, "SUCCESS"}, {"ca", &stranger, "FAILED"}, {"once", &trusted, "SUCCESS"}} {
			var resumed bool
			transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
				InsecureSkipVerify: true, ServerName: row.name, MaxVersion: version, ClientSessionCache: tls.NewLRUClientSessionCache(1),
				GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return row.certificate, nil },
				VerifyConnection:     func(s tls.ConnectionState) error { resumed = s.DidResume; return nil },
			}}

			for range 2 {
				r := (&client{t: t, base: "https://" + n.tls}).getCertWith(&http.Client{Transport: transport})
				expect(fmt.Sprint(row.name, " ", r.err), string(r.body), row.want)
			}
			expect(row.name+" resumed", resumed, row.name != "once")
		}
	}
}
