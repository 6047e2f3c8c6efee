package tlsclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/connlimit"
	"github.com/sluice-gateway/sluice/shared/dial"
)

// A client keeps as many idle connections to a server as the proxy does by default, unless file descriptors are scarce.
const (
	minIdleConns           = 64
	maxIdleConns           = 512
	descriptorsPerIdleConn = 16
)

// HTTPOptions configures an HTTP client.
type HTTPOptions struct {
	// Connect is the timeout for connecting, and again for the TLS handshake. Read is the timeout for
	// the response headers. 0 means no timeout.
	Connect, Read time.Duration
	// Idle is how long an idle connection stays open; 0 means forever.
	Idle time.Duration
	// Verification says whether certificates are verified against Roots, or against the system CAs if Roots is nil.
	Verification Verification
	Roots        *x509.CertPool
	// ClientCertificate returns the certificate for mTLS; nil presents none.
	ClientCertificate func(*tls.CertificateRequestInfo) (*tls.Certificate, error)
	// Proxy selects the forward proxy for a request; nil means none.
	Proxy func(*http.Request) (*url.URL, error)
}

// HTTP returns a client for plugins that call other servers. It does not follow redirects or decompress
// responses. Pass its errors to [Verification.Explain].
func HTTP(o HTTPOptions) *http.Client {
	t := dial.NewTransport(o.Connect)
	o.Verification.Secure(t, o.Roots)
	t.TLSClientConfig.GetClientCertificate = o.ClientCertificate
	t.Proxy = o.Proxy
	t.DisableCompression = true
	t.TLSHandshakeTimeout = o.Connect
	t.ResponseHeaderTimeout = o.Read
	t.IdleConnTimeout = o.Idle
	t.MaxIdleConnsPerHost = min(max(connlimit.Descriptors()/descriptorsPerIdleConn, minIdleConns), maxIdleConns)
	client := dial.NewClient(t, 0)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return client
}

// Secure makes a transport from [dial.NewTransport] verify servers as [Verification.Config] does. Nil roots mean the system CAs.
// The caller may add a client certificate to t.TLSClientConfig afterwards.
//
// Through a forward proxy, net/http makes the handshake itself, and does not tell a callback which IP address it has called.
// So crypto/tls verifies there, which differs only in that it ignores a certificate's common name.
func (v Verification) Secure(t *http.Transport, roots *x509.CertPool) {
	t.TLSClientConfig = Config()
	t.TLSClientConfig.RootCAs = roots
	t.TLSClientConfig.InsecureSkipVerify = v.Skip //nolint:gosec // only if the config says so

	t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address) // net/http always passes host:port
		config := v.Config(host, roots)
		config.GetClientCertificate = t.TLSClientConfig.GetClientCertificate
		config.Certificates = t.TLSClientConfig.Certificates
		config.NextProtos = t.TLSClientConfig.NextProtos

		plain, err := t.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if t.TLSHandshakeTimeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, t.TLSHandshakeTimeout)
			defer cancel()
		}
		return Handshake(ctx, plain, config)
	}
}

// Handshake starts TLS on a connection, and closes the connection if that fails.
func Handshake(ctx context.Context, plain net.Conn, config *tls.Config) (net.Conn, error) {
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return conn, nil
}
