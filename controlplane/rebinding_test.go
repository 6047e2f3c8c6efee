package controlplane

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/shared/process/listen"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// runWithListeners runs a control plane on a machine called gateway.example.org, and returns the listeners of its Admin
// API and its web UI.
func runWithListeners(t *testing.T, ip, flags string, args ...string) []listen.HTTP {
	t.Helper()
	for _, key := range []string{"admin_listen", "admin_gui_listen"} {
		args = append(args, fmt.Sprintf("--%s=%s:%d %s", key, ip, testkit.FreeAddress(t).Port, flags))
	}

	args = append(args, "--prefix="+t.TempDir(), "--cluster_listen=off", "--status_listen=off")
	s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Files: []string{}, Args: args})
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(t.Context(), Options{Settings: s})
	if err != nil {
		t.Fatal(err)
	}
	c.hostname = "Gateway.example.org"

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
		_ = c.Close()
	})
	return []listen.HTTP{c.adminListeners[0], c.managerListeners[0]}
}

// checkRebinding sends a request to each listener over loopback. PORT in host stands for the listener's port.
func checkRebinding(t *testing.T, listeners []listen.HTTP, host string, wantRefusal bool) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

	for _, l := range listeners {
		address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.Addr().(*net.TCPAddr).Port}
		scheme := map[bool]string{false: "http", true: "https"}[l.Setting.TLS]
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("%s://%s/key-auths", scheme, address), nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = strings.ReplaceAll(host, "PORT", fmt.Sprint(address.Port))

		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()

		isRefused := response.StatusCode == http.StatusForbidden && strings.Contains(string(body), "admin_gui_url")
		isServed := response.StatusCode == http.StatusOK || response.StatusCode == http.StatusUnauthorized
		if isRefused != wantRefusal || isServed == wantRefusal {
			t.Errorf("Host %s: got %d %.200s, want a refusal: %v", request.Host, response.StatusCode, body, wantRefusal)
		}
	}
}

func TestRebindingIsRefused(t *testing.T) {
	t.Parallel()
	hostsFile := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hostsFile, []byte("127.0.1.1\tfull.example.net full # comment.example.net\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	listeners := runWithListeners(t, "127.0.0.1", "", "--dns_hostsfile="+hostsFile, "--cluster_advertise=cluster.example.com:8005",
		"--admin_gui_url=http://localhost:8002,https://UI.example.com/manager", "--admin_gui_api_url=http://api.example.com:8001")

	for name := range strings.FieldsSeq(`page.example.com PAGE.Example.COM. example.com page.co.uk page.github.io github.io page.co.za a.b.ck
		page.xn--p1ai 127.0.0.1.example.com localhost.example.com a.ui.example.com gateway.example.org.example.com comment.example.net
		page.8.b.d.0.1.0.0.2.ip6.arpa 2.0.192.in-addr.arpa page.4.4.e164.arpa home.arpa.example.com`) {
		checkRebinding(t, listeners, name+":PORT", true)
		checkRebinding(t, listeners, name, false)
		checkRebinding(t, listeners, name+":8443", false)
	}

	for name := range strings.FieldsSeq(`localhost a.localhost 127.0.0.1 [::1] [::ffff:127.0.0.1] 10.0.0.1 sluice app dev. demo_sluice_1.demo_default
		admin.sluice.svc admin.sluice.svc.cluster.local host.docker.internal a.test gateway.example.org full.example.net
		ui.example.com api.example.com. cluster.example.com
		gateway.home.arpa Gateway.Home.Arpa. home.arpa a.service.arpa resolver.arpa ipv4only.arpa
		a.onion a.alt a.invalid a.example a.lan a.home a.corp a.localdomain`) {
		checkRebinding(t, listeners, name+":PORT", false)
	}
}

func TestRebindingGuardLeavesOtherListenersAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ip, flags, setting string
		wantRefusal        bool
	}{
		"defaults":                 {"127.0.0.1", "", "--enforce_rbac=off", true},
		"RBAC":                     {"127.0.0.1", "", "--enforce_rbac=on", false},
		"TLS":                      {"127.0.0.1", "ssl", "--enforce_rbac=off", false},
		"all addresses":            {"0.0.0.0", "", "--enforce_rbac=off", false},
		"all addresses, local UI":  {"0.0.0.0", "", "--admin_gui_url=http://localhost:8002,http://127.0.0.1:8002", true},
		"all addresses, remote UI": {"0.0.0.0", "", "--admin_gui_url=http://localhost:8002,http://ui.example.com", false},
		"all addresses, TLS":       {"0.0.0.0", "ssl", "--admin_gui_url=http://localhost:8002", false},
		"all origins":              {"127.0.0.1", "", "--admin_gui_url=*", false},
	} {
		t.Run(name, func(t *testing.T) {
			checkRebinding(t, runWithListeners(t, c.ip, c.flags, c.setting), "page.example.com:PORT", c.wantRefusal)
		})
	}
}

func TestRebindingIsRefusedOnPublishedPorts(t *testing.T) {
	t.Parallel()
	listeners := runWithListeners(t, "0.0.0.0", "", "--admin_gui_url=http://localhost:8102", "--admin_gui_api_url=localhost:8101")
	for host, wantRefusal := range map[string]bool{
		"page.example.com:8101": true, "page.example.com:8102": true, "page.example.com:PORT": true,
		"page.example.com": false, "localhost:8101": false, "controlplane:PORT": false, "admin.sluice.svc:PORT": false, "10.0.0.1:PORT": false,
	} {
		checkRebinding(t, listeners, host, wantRefusal)
	}
}
