package e2e

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// The first admin token is written to the prefix, and others are created through the API and the CLI.
// Roles limit their permissions, and every request is audited.
func TestAdminTokens(t *testing.T) {
	t.Parallel()
	admin, status := process.FreeAddress(), process.FreeAddress()
	prefix := filepath.Join(t.TempDir(), "cp")
	args := []string{"--prefix", prefix, "--admin_listen", admin, "--cluster_listen", process.FreeAddress(), "--status_listen", status, "--enforce_rbac", "on"}
	early, err := newCLI(t, args...).try("admin-token", "create", "early", "role=editor")
	early, warning, _ := strings.Cut(early, "\n")
	if err != nil || !strings.HasPrefix(early, "sluice_") || !strings.Contains(warning, "created the new store") {
		t.Fatalf("a token before the first start: %s %v", early, err)
	}
	control := &program{t: t, name: "sluice-controlplane", args: args}
	control.start()
	api := &client{t: t, base: "http://" + admin}
	eventually(t, waitTimeout, func() error { return api.try("GET", "/", nil).checkStatus(401) }, control)
	(&client{t: t, base: "http://" + status}).get("/status")

	text, err := os.ReadFile(filepath.Join(prefix, "admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(prefix, "admin.token")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode of admin.token: %v %v", info.Mode(), err)
	}
	first := headers{"Kong-Admin-Token", strings.TrimSpace(string(text))}
	if r := api.must("GET", "/services", nil, 401); r.text("message") != "Invalid RBAC credentials" {
		t.Errorf("without a token: %s", r.body)
	}
	created := api.must("POST", "/admin-tokens", object{"name": "reader", "role": "read-only", "ttl": 3600}, 201, first)
	reader := headers{"Authorization", "Bearer " + created.text("token")}
	written := api.must("POST", "/services", object{"name": "one", "host": "h.example"}, 201, headers{"Kong-Admin-Token", early})
	api.get("/services/one", reader)
	if r := api.must("DELETE", "/services/one", nil, 403, reader); r.text("message") != "reader, you do not have permissions to delete this resource" {
		t.Errorf("refused: %s", r.body)
	}
	api.must("GET", "/audit/requests", nil, 403, reader)
	api.must("OPTIONS", "/services", nil, 204)

	// The CLI goes through the running control plane.
	ci, err := newCLI(t, args...).try("admin-token", "create", "ci", "role=editor", "expires=1h", "comment=pipeline")
	if err != nil || !strings.HasPrefix(ci, "sluice_") {
		t.Fatalf("a token while it runs: %s %v", ci, err)
	}
	api.get("/services", headers{"Kong-Admin-Token", ci})
	list, err := newCLI(t, args...).try("admin-token", "list")
	for _, name := range []string{"ci", "early", "first", "reader"} {
		if err != nil || !strings.Contains(list, name) || strings.Contains(list, ci) {
			t.Errorf("list: %v\n%s", err, list)
		}
	}
	if out, err := newCLI(t, args...).try("admin-token", "revoke", "ci"); err != nil {
		t.Errorf("revoke: %s", out)
	}
	if out, err := newCLI(t, args...).try("admin-token", "revoke", "ci"); err == nil {
		t.Errorf("revoked twice: %s", out)
	}
	if out, err := newCLI(t, args...).try("admin-token", "create", "x", "role=root"); err == nil || !strings.Contains(out, "role: expected one of") {
		t.Errorf("a role that is not there: %s", out)
	}
	api.must("GET", "/services", nil, 401, headers{"Kong-Admin-Token", ci})

	// The audit log survives a restart. A crash loses at most the last second of request entries.
	eventually(t, waitTimeout, func() error {
		r := api.get("/audit/requests?path=/services/one&status=403", first)
		if len(r.list("data")) != 1 {
			return fmt.Errorf("recorded are %s", r.body)
		}
		return nil
	}, control)
	control.stop()
	control.start()
	eventually(t, waitTimeout, func() error { return api.try("GET", "/", nil, first).checkStatus(200) }, control)
	objects := api.get("/audit/objects?dao_name=services", first).list("data")
	if len(objects) != 1 || objects[0]["rbac_user_name"] != "early" || objects[0]["operation"] != "create" ||
		objects[0]["client_ip"] != "127.0.0.1" || objects[0]["request_id"] != written.header.Get("X-Kong-Admin-Request-Id") {
		t.Errorf("changed objects: %v", objects)
	}
	if r := api.get("/audit/requests?status=403", first); len(r.list("data")) != 2 || r.list("data")[1]["rbac_user_name"] != "reader" {
		t.Errorf("refused requests: %s", r.body)
	}
	original, err := os.ReadFile(filepath.Join(prefix, "sluice.db"))
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{early, ci, first[1], created.text("token")} {
		if bytes.Contains(original, []byte(secret)) {
			t.Error("a token is in the store")
		}
	}
}

// The Admin API requires client certificates, configured with nginx's setting names, in addition to
// tokens.
func TestAdminMutualTLS(t *testing.T) {
	t.Parallel()
	ours, others := newClientCA(t, "ours"), newClientCA(t, "others")
	admin, prefix := process.FreeAddress(), filepath.Join(t.TempDir(), "cp")
	control := &program{t: t, name: "sluice-controlplane", args: []string{
		"--prefix", prefix, "--admin_listen", admin + " ssl", "--cluster_listen", process.FreeAddress(), "--status_listen", "off",
		"--nginx_admin_ssl_client_certificate", ours.file, "--nginx_admin_ssl_verify_client", "on", "--enforce_rbac", "on",
	}}
	control.start()

	send := func(certificates []tls.Certificate, token string) (int, error) {
		transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
			InsecureSkipVerify: true, Certificates: certificates,
		}}
		request, err := http.NewRequestWithContext(t.Context(), "POST", "https://"+admin+"/consumers", strings.NewReader("username=bob"))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.Header.Set("Kong-Admin-Token", token)

		r, err := (&http.Client{Transport: transport, Timeout: waitTimeout}).Do(request)
		if err != nil {
			return 0, err
		}
		defer func() { _ = r.Body.Close() }()
		_, _ = io.Copy(io.Discard, r.Body)
		return r.StatusCode, nil
	}

	good := []tls.Certificate{ours.client("operator")}
	eventually(t, waitTimeout, func() error {
		_, err := send(good, "")
		return err
	}, control)

	for name, certificates := range map[string][]tls.Certificate{"none": nil, "another authority's": {others.client("operator")}} {
		if code, err := send(certificates, ""); err == nil {
			t.Errorf("certificate %s: %d", name, code)
		}
	}
	if code, err := send(good, ""); code != 401 {
		t.Errorf("without a token: %d %v", code, err)
	}

	token, err := os.ReadFile(filepath.Join(prefix, "admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	if code, err := send(good, strings.TrimSpace(string(token))); code != 201 {
		t.Errorf("with both: %d %v", code, err)
	}

	for want, bad := range map[string][]string{
		"no admin_listen address has the ssl flag": {"--admin_listen", process.FreeAddress(), "--nginx_admin_ssl_verify_client", "on"},
		"must be set to the client CAs":            {"--admin_listen", process.FreeAddress() + " ssl", "--nginx_admin_ssl_verify_client", "on"},
		"expected one of: off, on, optional":       {"--nginx_admin_ssl_verify_client", "maybe"},
	} {
		args := append([]string{"--prefix", filepath.Join(t.TempDir(), "cp"), "--cluster_listen", process.FreeAddress(), "--status_listen", "off"}, bad...)
		if out, err := newCLI(t).try(args...); err == nil || !strings.Contains(out, want) {
			t.Errorf("%v: %s %v", bad, out, err)
		}
	}
}
