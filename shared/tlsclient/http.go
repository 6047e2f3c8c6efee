package tlsclient

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"time"
)

// HTTPOptions of a client.
type HTTPOptions struct {
	// Connect bounds the connection and its handshake, each, and Read the wait for the head of
	// an answer; 0 means no bound.
	Connect, Read time.Duration
	// Idle is how long an unused connection stays; 0 means for good.
	Idle time.Duration
	// Verify checks certificates by Roots; nil means the machine's own.
	Verify bool
	Roots  *x509.CertPool
	// ClientCertificate returns the certificate for mTLS; nil presents none.
	ClientCertificate func(*tls.CertificateRequestInfo) (*tls.Certificate, error)
	// Proxy tells what to go through; nil for no proxy.
	Proxy func(*http.Request) (*url.URL, error)
}

// HTTP makes the client of plugins that ask servers. Answers come as they were sent: none is
// followed to another place or decompressed.
func HTTP(o HTTPOptions) *http.Client {
	secure := Config()
	secure.RootCAs, secure.InsecureSkipVerify = o.Roots, !o.Verify
	secure.GetClientCertificate = o.ClientCertificate
	dialer := net.Dialer{Timeout: o.Connect}
	return &http.Client{
		Transport: &http.Transport{
			Proxy: o.Proxy, DialContext: dialer.DialContext, TLSHandshakeTimeout: o.Connect, ResponseHeaderTimeout: o.Read,
			IdleConnTimeout: o.Idle, MaxIdleConnsPerHost: 64, DisableCompression: true, TLSClientConfig: secure,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
