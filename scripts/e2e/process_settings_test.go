package e2e

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// An existing Kong hybrid deployment starts with its environment variables and certificate unchanged.
func TestKongEnvironment(t *testing.T) {
	t.Parallel()
	cert, key := kongCertificate(t)
	admin, stream, proxy, status := process.FreeAddress(), process.FreeAddress(), process.FreeAddress(), process.FreeAddress()
	dir := t.TempDir()

	control := &program{t: t, name: "sluice-controlplane", env: []string{
		"KONG_ROLE=control_plane", "KONG_DATABASE=postgres", "KONG_PG_HOST=db", "KONG_PG_PASSWORD=kong", "KONG_PREFIX=" + dir + "/cp",
		"SLUICE_USE_KONG_DATABASE=off",
		"KONG_ADMIN_LISTEN=" + admin, "KONG_CLUSTER_LISTEN=" + stream, "KONG_STATUS_LISTEN=off", "KONG_ADMIN_GUI_LISTEN=off",
		"KONG_CLUSTER_CERT=" + cert, "KONG_CLUSTER_CERT_KEY=" + key, "KONG_ADMIN_ACCESS_LOG=/dev/stdout", "KONG_LOG_LEVEL=info",
	}}
	control.start()
	api := &client{t: t, base: "http://" + admin}
	eventually(t, waitTimeout, func() error { return api.try("GET", "/", nil).checkStatus(200) }, control)

	control.awaitOutput("KONG_PG_HOST")
	if out := control.proc.Output(); strings.Contains(out, "KONG_PG_PASSWORD=kong") {
		t.Errorf("the log shows a password:\n%s", out)
	}
	if got := api.get("/").text("configuration", "role"); got != "control_plane" {
		t.Errorf("configuration.role = %q", got)
	}

	data := &program{t: t, name: "sluice-dataplane", env: []string{
		"KONG_ROLE=data_plane", "KONG_DATABASE=off", "KONG_PREFIX=" + dir + "/dp", "KONG_PROXY_LISTEN=" + proxy, "KONG_STATUS_LISTEN=" + status,
		"KONG_CLUSTER_CONTROL_PLANE=" + stream, "KONG_CLUSTER_CERT=" + cert, "KONG_CLUSTER_CERT_KEY=" + key,
		"KONG_PROXY_ACCESS_LOG=/dev/stdout", "KONG_PROXY_ERROR_LOG=/dev/stderr", "KONG_LOG_LEVEL=debug",
	}}
	data.start()

	up := newEcho(t, "up")
	api.must("POST", "/services", form("name", "one", "url", up.URL), 201)
	api.must("POST", "/services/one/routes", form("paths[]", "/one"), 201)
	gateway := &client{t: t, base: "http://" + proxy}
	eventually(t, waitTimeout, func() error { return gateway.try("GET", "/one", nil).checkStatus(200) }, data, control)

	data.stop()
	control.stop()
}

// TestDualStackListeners checks that both planes listen on 0.0.0.0 and [::] with the same port, as
// Kong's Helm chart configures them, and shut down cleanly.
func TestDualStackListeners(t *testing.T) {
	t.Parallel()
	if l, err := net.Listen("tcp6", "[::1]:0"); err != nil {
		t.Skipf("the machine has no IPv6: %v", err)
	} else {
		_ = l.Close()
	}

	cert, key := kongCertificate(t)
	var ports, both []string
	for range 5 {
		_, port, _ := net.SplitHostPort(process.FreeAddress())
		ports, both = append(ports, port), append(both, "0.0.0.0:"+port+", [::]:"+port)
	}

	common := []string{"KONG_CLUSTER_CERT=" + cert, "KONG_CLUSTER_CERT_KEY=" + key}
	control := &program{t: t, name: "sluice-controlplane", env: append([]string{
		"KONG_PREFIX=" + t.TempDir(),
		"KONG_ADMIN_LISTEN=" + both[0],
		"KONG_CLUSTER_LISTEN=" + both[1],
		"KONG_STATUS_LISTEN=" + both[2],
		"KONG_ADMIN_GUI_LISTEN=off",
	}, common...)}
	data := &program{t: t, name: "sluice-dataplane", env: append([]string{
		"KONG_PREFIX=" + t.TempDir(), "KONG_PROXY_LISTEN=" + both[3], "KONG_STATUS_LISTEN=" + both[4], "KONG_CLUSTER_CONTROL_PLANE=[::1]:" + ports[1],
	}, common...)}

	control.start()
	data.start()

	for _, host := range []string{"127.0.0.1", "[::1]"} {
		for i, want := range map[int]int{0: 200, 3: 404, 4: 200} {
			path := map[int]string{4: "/status/ready"}[i]
			api := &client{t: t, base: "http://" + host + ":" + ports[i]}
			eventually(t, waitTimeout, func() error { return api.try("GET", cmp.Or(path, "/"), nil).checkStatus(want) }, control, data)
		}
	}

	data.stop()
	control.stop()
}

// Settings are read from a file in kong.conf syntax, and other sources take precedence over the file.
func TestSettingsFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "kong.conf")
	admin, ignored := process.FreeAddress(), process.FreeAddress()
	text := "# Kong's own file\nadmin_listen = " + ignored + "\nprefix = " + t.TempDir() +
		" # here\ndb_cache_ttl = 0\nstatus_listen = off\ncluster_listen = " + process.FreeAddress() + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	control := &program{t: t, name: "sluice-controlplane", args: []string{"-c", file}, env: []string{"SLUICE_ADMIN_LISTEN=" + admin}}
	control.start()
	api := &client{t: t, base: "http://" + admin}
	eventually(t, waitTimeout, func() error { return api.try("GET", "/", nil).checkStatus(200) }, control)
	control.stop()
}

// A misspelled or invalid setting fails startup with a helpful message.
func TestInvalidSettings(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, program, env string
		args               []string
		want               string
	}{
		{"unknown variable", "sluice-controlplane", "SLUICE_ADMIN_LISTN=off", nil, "did you mean SLUICE_ADMIN_LISTEN?"},
		{"unknown variable", "sluice-dataplane", "SLUICE_PROXY_LISEN=off", nil, "did you mean SLUICE_PROXY_LISTEN?"},
		{"unknown flag", "sluice-dataplane", "", []string{"--proxy_lissten", "off"}, "did you mean proxy_listen?"},
		{"wrong value", "sluice-dataplane", "KONG_PROXY_LISTEN=8000", nil, "8000 is not of the form ip:port"},
		{"wrong value", "sluice-controlplane", "KONG_CLUSTER_MTLS=none", nil, "expected one of: shared, pki"},
		{"missing file", "sluice-controlplane", "", []string{"-c", "/not/there.conf"}, "/not/there.conf"},
		{"missing certificate", "sluice-dataplane", "", []string{"--cluster_cert", "/not/there.crt", "--cluster_cert_key", "/not/there.key"}, "/not/there"},
	} {
		t.Run(test.program+" "+test.name, func(t *testing.T) {
			p := &program{t: t, name: test.program, args: append([]string{"--prefix", t.TempDir()}, test.args...), env: []string{test.env}}
			if out := p.expectFailure(); !strings.Contains(out, test.want) {
				t.Errorf("output lacks %q:\n%s", test.want, out)
			}
		})
	}
}

// --help and --version print their output without starting anything.
func TestHelpAndVersion(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"sluice-controlplane", "sluice-dataplane"} {
		for flag, want := range map[string]string{"--help": "...]\n\nEveryday commands:\n  start", "config": "cluster_mtls", "--version": "."} {
			p := &program{t: t, name: name, args: []string{flag}}
			p.start()
			if code := p.proc.ExitCode(); code != 0 || !strings.Contains(p.proc.Output(), want) {
				t.Errorf("%s %s: exit code %d, output lacks %q:\n%s", name, flag, code, want, p.proc.Output())
			}
		}
	}
}
