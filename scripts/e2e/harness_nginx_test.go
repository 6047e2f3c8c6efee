package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// nginxBlocks maps a block of Kong's nginx configuration to the directives included in it.
type nginxBlocks map[string]string

// settings writes each block to a file, and returns the flags that include them.
func (b nginxBlocks) settings(t *testing.T) (args []string) {
	t.Helper()
	for block, text := range b {
		args = append(args, "--nginx_"+block+"_include", saveText(t, filepath.Join(t.TempDir(), block+".conf"), text))
	}
	return args
}

// proxyAddresses holds a proxy's plaintext and TLS addresses.
type proxyAddresses struct{ plain, secure string }

// startNginx runs nginx with the blocks nested as in Kong; server selects the server block. nginx tries
// the upstream up to three times.
func startNginx(t *testing.T, b nginxBlocks, server, upstream string) proxyAddresses {
	t.Helper()
	dir, f := t.TempDir(), proxyAddresses{process.FreeAddress(), process.FreeAddress()}
	pair := newPKICert(t, nil, "nginx", false)
	temporary := ""
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "scgi", "uwsgi"} {
		temporary += kind + "_temp_path " + kind + "; "
	}
	config := saveText(t, filepath.Join(dir, "nginx.conf"), fmt.Sprintf(`daemon off; master_process off; pid pid; error_log stderr; events {}
		http { access_log off; %s %s
			upstream u { %s }
			server { listen %s; listen %s ssl; ssl_certificate %s; ssl_certificate_key %s; %s
				location / { %[9]s proxy_pass http://u; }
				location /slow { %[9]s proxy_pass http://u; proxy_read_timeout 100ms; } } }`,
		temporary, b["http"], strings.Repeat("server "+upstream+" max_fails=0; ", 3), f.plain, f.secure, pair.file, pair.keyFile, b[server], b["location"]))
	p := startInstalled(t, "nginx", "-p", dir, "-c", config)
	eventually(t, waitTimeout, func() error { return (&client{t: t, base: "http://" + f.plain}).try("GET", "/", nil).err }, p)
	return f
}

// serveWithNginx runs nginx with the directives of an http block and the modules, and waits until it listens on address.
func serveWithNginx(t *testing.T, address, directives string, modules ...string) {
	t.Helper()
	loads := ""
	for _, path := range modules {
		loads += "load_module " + path + "; "
	}

	dir := t.TempDir()
	conf := saveText(t, filepath.Join(dir, "nginx.conf"), loads+`daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {}
		http { client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t; `+directives+"}")
	startInstalled(t, "nginx", "-p", dir, "-c", conf, "-e", "stderr").awaitListening(address)
}

// probe is a request that is sent to both nginx and Sluice.
type probe struct {
	method, path string
	from         string // source address
	header       headers
	secure       bool
	certificate  *tls.Certificate
}

// send returns the status and the test's headers, or "refused" for a failed connection.
func (p *probe) send(f proxyAddresses, id string) string {
	config := &tls.Config{InsecureSkipVerify: true}
	if p.certificate != nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return p.certificate, nil }
	}
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(p.from)}}

	base := "http://" + f.plain
	if p.secure {
		base = "https://" + f.secure
	}
	request, err := http.NewRequestWithContext(context.Background(), p.method, base+p.path, nil)
	if err != nil {
		return err.Error()
	}
	request.Header.Set("Probe", id)
	for i := 0; i < len(p.header); i += 2 {
		request.Header.Add(p.header[i], p.header[i+1])
	}

	r, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: config, DialContext: dialer.DialContext}).RoundTrip(request)
	if err != nil {
		return "refused"
	}
	defer func() { _ = r.Body.Close() }()

	seen := strconv.Itoa(r.StatusCode)
	for _, name := range []string{"X-One", "X-Two", "X-Internal", "X-Client", "ETag", "Cache-Control"} {
		if values := r.Header.Values(name); len(values) > 0 {
			seen += fmt.Sprintf(" %s=%q", name, values)
		}
	}
	return strings.ReplaceAll(seen, "::ffff:", "") // Sluice writes a mapped address as IPv4
}
