package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestClientCertificates checks Kong's nginx settings for client certificates over HTTP/1.1 and HTTP/2,
// and that Lua functions see the certificate.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	ours, others := newClientCA(t, "ours"), newClientCA(t, "others")
	good, foreign := ours.client("luka"), others.client("eve")
	c.must("POST", "/routes", object{"name": "cert", "paths": []string{"/cert"}}, 201)
	c.must("POST", "/routes/cert/plugins", object{"name": "pre-function", "config": object{"access": []string{
		`local chain = kong.client.tls.get_full_client_certificate_chain() kong.response.exit(200, chain or "none")`,
	}}}, 201)

	for _, test := range []struct {
		verify string
		// Expected results for a client with no certificate, a trusted one and an untrusted one: the
		// certificate's name, "none", or the message of the 400 response.
		without, good, foreign string
	}{
		{"off", "none", "none", "none"},
		{"optional_no_ca", "none", "luka", "eve"},
		{"optional", "none", "luka", "The SSL certificate error"},
		{"on", "No required SSL certificate was sent", "luka", "The SSL certificate error"},
	} {
		n := c.newNode("--nginx_proxy_ssl_verify_client", test.verify, "--nginx_proxy_ssl_client_certificate", ours.file)
		n.start()
		n.awaitReady()

		for _, h2 := range []bool{false, true} {
			for want, certificate := range map[*string]*tls.Certificate{&test.without: nil, &test.good: &good, &test.foreign: &foreign} {
				if got := clientCertNameSeenByNode(t, n, certificate, h2); got != *want {
					t.Errorf("%s, HTTP/2 %v: a client with %v got %q, want %q", test.verify, h2, certificate != nil, got, *want)
				}
			}
		}
		n.stop()
	}

	n := c.newNode("--nginx_proxy_ssl_verify_client", "on")
	if out := n.expectFailure(); !strings.Contains(out, "nginx_proxy_ssl_client_certificate: is required") {
		t.Errorf("without authorities: %s", out)
	}
}

// clientCertNameSeenByNode sends a request with a client certificate and returns the common name that the node
// saw.
func clientCertNameSeenByNode(t *testing.T, n *node, certificate *tls.Certificate, h2 bool) string {
	t.Helper()
	config := &tls.Config{InsecureSkipVerify: true}
	if certificate != nil {
		// Send the certificate regardless of the CAs that the server lists.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate, nil }
	}
	tr := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: h2}
	defer tr.CloseIdleConnections()
	r := (&client{t: t, base: "https://" + n.tls}).getCertWith(&http.Client{Transport: tr, Timeout: 20 * time.Second})
	switch {
	case r.err != nil:
		return r.err.Error()
	case r.status == 400:
		why, _, _ := strings.Cut(string(r.body), "\n")
		return why
	case string(r.body) == "none" || strings.Trim(string(r.body), `"`) == "none":
		return "none"
	}
	block, _ := pem.Decode(r.body)
	if block == nil {
		t.Fatalf("got %d %s", r.status, r.body)
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return leaf.Subject.CommonName
}
