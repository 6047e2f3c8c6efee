package proxy_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// startRotatingNginx starts an h2c proxy for backend that sends GOAWAY after every third request.
func startRotatingNginx(t *testing.T, backend string) (address string) {
	t.Helper()
	binary := testkit.Program(t, "nginx")
	free := testkit.FreeAddress(t)
	dir := t.TempDir()
	conf := fmt.Sprintf(`daemon off; master_process off; pid pid; events {} http { access_log off;
		client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
		server { listen %s http2; keepalive_requests 3; location / { proxy_pass %s; add_trailer grpc-status 0; } } }`, free, backend)
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), binary, "-p", dir, "-c", "conf", "-e", "stderr")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	testkit.WaitFor(t, "nginx to listen", func() bool {
		_, err := os.Stat(filepath.Join(dir, "pid"))
		return err == nil
	})
	return free.String()
}

// Every POST arrives once and whole, without the service's retries.
func TestNginxKeepaliveRequests(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	var arrived atomic.Int32
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		arrived.Add(1)
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		_, _ = w.Write(body)
	}))
	defer backend.Close()

	g := newSecureGateway(t)
	g.serveBalanced(schema.Object{"protocol": "grpc", "retries": 0}, nil, []string{startRotatingNginx(t, backend.URL)})

	const each = 20
	var clients sync.WaitGroup
	for i := range each {
		body := strings.Repeat(fmt.Sprint(i, " "), 1+i*i*100)
		clients.Go(func() {
			if err := g.invokeEcho(t.Context(), &tls.Config{RootCAs: g.ca.Pool()}, nil, body); err != nil {
				t.Errorf("gRPC: %v", err)
			}
		})
		for version, client := range g.clients {
			clients.Go(func() {
				r, err := client.RoundTrip(g.newHTTPRequest(t.Context(), clientProtocol{"http", version, "https"}, http.Header{},
					plugintest.Request{Body: body}))
				if err != nil {
					t.Error(err)
					return
				}
				defer func() { _ = r.Body.Close() }()
				if got, _ := io.ReadAll(r.Body); string(got) != body {
					t.Errorf("HTTP/%d: got %d with %d bytes, want an echo of %d bytes", version, r.StatusCode, len(got), len(body))
				}
			})
		}
	}

	clients.Wait()
	if got := arrived.Load(); got != 4*each {
		t.Errorf("%d requests arrived, want %d", got, 4*each)
	}
}
