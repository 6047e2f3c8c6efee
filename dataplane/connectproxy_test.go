package dataplane

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// proxyServer starts a CONNECT proxy that requires a password and connects control.test:8005 to an echo
// server.
func proxyServer(t *testing.T, secure bool) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X") != "" {
			t.Error("an address added a header")
		}
		user, password, _ := (&http.Request{Header: http.Header{"Authorization": r.Header["Proxy-Authorization"]}}).BasicAuth()
		if r.Method != http.MethodConnect || r.RequestURI != "control.test:8005" || user != "me" || password != "p@ss" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 Connection established\r\n\r\n")
		_, _ = io.Copy(conn, conn)
	}))
	if secure {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s
}

func newDialer(t *testing.T, args ...string) func(context.Context, string) (net.Conn, error) {
	t.Helper()
	s, err := settings.Load(settings.Options{Plane: settings.DataPlane, Files: []string{}, Args: append([]string{"--cluster_use_proxy=on"}, args...)})
	if err != nil {
		t.Fatal(err)
	}
	roots, err := s.ClusterRoots()
	if err != nil {
		t.Fatal(err)
	}
	dial, err := controlPlaneDialer(s, func() *x509.CertPool { return roots })
	if err != nil {
		t.Fatal(err)
	}
	return dial
}

func TestProxyServer(t *testing.T) {
	plain, secure := proxyServer(t, false), proxyServer(t, true)
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	urlWithPassword := func(s *httptest.Server) string { return strings.Replace(s.URL, "//", "//me:p%40ss@", 1) }

	for _, test := range []struct {
		name, address, wantErr string
		args                   []string
	}{
		{name: "http", args: []string{"--proxy_server", urlWithPassword(plain)}},
		{name: "https", args: []string{"--proxy_server", urlWithPassword(secure), "--proxy_server_ssl_verify=off"}},
		{name: "https, verified", args: []string{"--proxy_server", urlWithPassword(secure), "--lua_ssl_trusted_certificate", caFile}},
		{name: "https, unknown", args: []string{"--proxy_server", urlWithPassword(secure)}, wantErr: "certificate"},
		{name: "no password", args: []string{"--proxy_server", plain.URL}, wantErr: "407"},
		{name: "a line more", address: "control.test:8005\r\nX: y", args: []string{"--proxy_server", urlWithPassword(plain)}, wantErr: "407"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.address == "" {
				test.address = "control.test:8005"
			}

			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			conn, err := newDialer(t, test.args...)(ctx, test.address)
			if test.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), test.wantErr) || strings.Contains(err.Error(), "p%40ss") {
					t.Fatalf("%v, want an error with %q", err, test.wantErr)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()

			echoed := make([]byte, 5)
			if _, err := io.WriteString(conn, "hello"); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(conn, echoed); err != nil || string(echoed) != "hello" {
				t.Errorf("heard %q, %v", echoed, err)
			}
		})
	}
}

// TestSilentProxyServer checks that dialing times out if the proxy does not respond.
func TestSilentProxyServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := newDialer(t, "--proxy_server", "http://"+l.Addr().String())(ctx, "control.test:8005"); err == nil {
		t.Error("there is a tunnel")
	}
}
