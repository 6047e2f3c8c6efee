package e2e

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// storageServer records the requests that a storage of acme gets, and has no keys.
type storageServer struct {
	port int

	mu       sync.Mutex
	requests string
}

func newStorageServer(t *testing.T) *storageServer {
	s := new(storageServer)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := httputil.DumpRequest(r, true) // a truncated request is recorded too
		s.mu.Lock()
		defer s.mu.Unlock()
		s.requests += string(request)
		w.WriteHeader(http.StatusNotFound)
	}))
	t.Cleanup(server.Close)
	s.port = server.Listener.Addr().(*net.TCPAddr).Port
	return s
}

func (s *storageServer) got(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.requests, text)
}

func TestAnEditorGetsOnlyTheListedSecretsOfTheControlPlane(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.newNode()
	n.env = []string{"ON_BOTH=of-the-node"}
	n.start()
	n.awaitReady()
	ca := newPebble(t, strings.TrimPrefix(n.base, "http://"))

	c.control.stop()
	c.control.env = []string{
		"PGPASSWORD=unlisted-secret", "ON_BOTH=unlisted-secret", "LISTED=on-the-list", "HMAC=" + eabKey,
		"SLUICE_VAULT_HCV_TOKEN={vault://env/only-on-nodes}", "SLUICE_VAULT_CONJUR_API_KEY_FILE=" + filepath.Join(t.TempDir(), "only-on-nodes"),
	}
	c.control.args = append(c.control.args, "--lua_ssl_trusted_certificate", ca.root, "--enforce_rbac", "on", "--password", "root",
		"--control_plane_secrets", "LISTED,HMAC,login:hcv,"+c.prefix)
	c.control.cli(c.control.args...).must("check")
	c.startUntilReady()

	root := headers{"Kong-Admin-Token", "root"}
	editor := headers{"Kong-Admin-Token", c.must("POST", "/admin-tokens", object{"name": "ci", "role": "editor"}, 201, root).text("token")}
	config := object{
		"account_email": "a@b.co", "tos_accepted": true, "api_uri": ca.directory, "domains": []string{"api.test"}, "cert_type": "ecc",
		"eab_kid": eabKID, "eab_hmac_key": "{vault://env/hmac}",
	}
	path := "/plugins/" + c.must("POST", "/plugins", object{"name": "acme", "config": config}, 201, editor).text("id")
	eventually(t, 2*waitTimeout, func() error { return c.try("GET", "/acme/certificates/api.test", nil, root).checkStatus(200) }, c.control)

	server := newStorageServer(t)
	use := func(storage string, options object) string {
		options["host"] = "127.0.0.1"
		options["port"] = server.port
		c.must("PATCH", path, object{"config": object{"storage": storage, "storage_config": object{storage: options}}}, 200, editor, waitForAll)
		return string(c.try("GET", "/acme/certificates", nil, root).body)
	}
	unlisted := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(unlisted, []byte("unlisted-secret"), 0o600); err != nil {
		t.Fatal(err)
	}

	expectAllWords(t, use("consul", object{"token": "{vault://env/pgpassword}"}), "control_plane_secrets", "PGPASSWORD")
	check := func() string { return c.control.cli(c.control.args...).must("check") }
	expectAllWords(t, check(), "may not read", "control_plane_secrets", "PGPASSWORD")
	expectAllWords(t, use("consul", object{"token": "{vault://hcv/consul/token}"}), "vault_hcv_token", "ONLY_ON_NODES is not set")
	expectAllWords(t, use("vault", object{"auth_method": "kubernetes", "jwt_path": unlisted}), "control_plane_secrets", "jwt_path")
	expectAllWords(t, check(), "plugin will fail to log in", unlisted)
	expectAllWords(t, use("vault", object{"jwt_path": filepath.Join(c.prefix, "cluster.key")}), "own secret")
	ca.awaitCertificate(n, "api.test")

	use("consul", object{"token": "{vault://env/listed}"})
	hcv := object{"host": "127.0.0.1", "port": server.port, "token": "{vault://env/pgpassword}"}
	c.must("POST", "/vaults", object{"name": "hcv", "prefix": "own", "config": hcv}, 201, editor)
	use("consul", object{"token": "{vault://own/consul/token}"})
	expectAllWords(t, check(), "may not read", "PGPASSWORD")

	use("consul", object{"token": "{vault://env/only-on-nodes}"})
	if out := check(); strings.Contains(out, "may not read") {
		t.Errorf("check printed %q, want no warning of a secret that the control plane lacks", out)
	}
	use("consul", object{"token": "{vault://env/on-both}"})
	if !server.got("on-the-list") || !server.got("of-the-node") || server.got("unlisted-secret") {
		t.Error("the storage must get the listed secret and the data plane's, and no other")
	}
}

func TestAMigrationOrdersNothingAndADiffNamesTheOrders(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	ca := newPebble(t, strings.TrimPrefix(c.nodes[0].base, "http://"))
	c.control.stop()
	c.control.args = append(c.control.args, "--lua_ssl_trusted_certificate", ca.root)
	c.startUntilReady()

	file := filepath.Join(t.TempDir(), "kong.yaml")
	document := func(domains string) string {
		text := `{"_format_version": "3.0", "plugins": [{"name": "acme", "config": {"account_email": "a@b.co", "tos_accepted": true,
			"cert_type": "ecc", "api_uri": "` +
			ca.directory + `", "eab_kid": "` + eabKID + `", "eab_hmac_key": "` + eabKey + `", "domains": [` + domains + `]}}]}`
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return text
	}

	text := document(`"kong.test"`)
	expectAllWords(t, c.cli().must("diff", file), "! orders certificates from 127.0.0.1", ": kong.test")
	for _, path := range []string{"/config?dry_run=true", "/config/sync?dry_run=true"} {
		response := c.must("POST", path, text, 200, headers{"Content-Type", "application/json"})
		expectAllWords(t, string(response.body), "orders certificates", ": kong.test")
	}

	if out := c.cli().must("migrate", "--from", file); strings.Contains(out, "orders") || !strings.Contains(out, "1 created, 0 updated") {
		t.Errorf("migrate printed %q, want one entity and no orders", out)
	}
	eventually(t, 2*waitTimeout, func() error {
		if stored := string(c.get("/acme_storage").body); !strings.Contains(stored, "sluice_acme:listed") || strings.Contains(stored, "migrated") {
			return errors.New("the leader has not seen the plugin")
		}
		return nil
	}, c.control)

	// Names are ordered in the order of the list, so the last one's certificate shows that the first is done.
	document(`"kong.test", "new.test"`)
	expectAllWords(t, c.cli().must("apply", "--yes", file), "orders certificates", ": new.test")
	eventually(t, 2*waitTimeout, func() error { return c.try("GET", "/acme/certificates/new.test", nil).checkStatus(200) }, c.control)
	c.must("GET", "/acme/certificates/kong.test", nil, 404)
}
