package migrate

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/referencetest"
)

func TestDefaultKongSettingsAreSupported(t *testing.T) {
	testkit.Reference(t)
	text, err := os.ReadFile(filepath.Join(referencetest.Dir(t), "schemas", "root.json"))
	if err != nil {
		t.Fatal(err)
	}
	var root struct{ Configuration map[string]any }
	if err := json.Unmarshal(text, &root); err != nil {
		t.Fatal(err)
	}
	unsupported, changed, err := compareSettings(root.Configuration)
	t.Log(strings.Join(changed, "\n"))
	if err != nil || len(unsupported) > 0 || !slices.Contains(changed, "admin_listen = 127.0.0.1:28001") {
		t.Errorf("unsupported: %q, error: %v", unsupported, err)
	}
}

func TestDefaultAndGeneratedSettingsAreNotReported(t *testing.T) {
	unsupported, changed, err := compareSettings(map[string]any{
		"admin_listen":             []any{"127.0.0.1:7001"},
		"log_level":                "notice",
		"allow_debug_header":       false,
		"trusted_ips":              map[string]any{},
		"real_ip_header":           "X-Real-IP",
		"dns_not_found_ttl":        30.0,
		"prefix":                   "/srv/gateway",
		"ssl_cert":                 []any{"/srv/gateway/ssl/kong-default.crt"},
		"ssl_cert_key":             "******",
		"ssl_ciphers":              "ECDHE-RSA-AES128-GCM-SHA256",
		"nginx_http_ssl_protocols": "TLSv1.3",
		"cluster_listen":           []any{"127.0.0.1:7005"},
	})
	if err != nil || len(unsupported) > 0 {
		t.Fatalf("unsupported: %q, error: %v", unsupported, err)
	}
	if want := []string{"admin_listen = 127.0.0.1:7001"}; !slices.Equal(changed, want) {
		t.Errorf("changed = %q, want %q", changed, want)
	}
}

// A collection that cannot be read completely must fail instead of being truncated.
func TestIncompleteListFails(t *testing.T) {
	for _, second := range []struct {
		status     int
		body, want string
	}{
		{404, "", "404"},
		{500, "", "500"},
		{302, "", "302"},
		{401, "", "--header"},
		{200, `{"data":[{`, "unexpected EOF"},
		{200, `<html>`, "not a response"},
		{200, `{}`, "no data"},
		{200, `{"data":{},"offset":"a"}`, "does not advance"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.FormValue("offset") == "" {
				_, _ = io.WriteString(w, `{"data":[{}],"next":"/acls?offset=a"}`)
				return
			}
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(second.status)
			_, _ = io.WriteString(w, second.body)
		}))
		t.Cleanup(server.Close)

		c, err := newClient(Options{From: strings.Replace(server.URL, "//", "//user:hunter2@", 1)})
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.list(t.Context(), "/acls", func(object) error { return nil })
		if text := fmt.Sprint(err); !strings.Contains(text, second.want) || strings.Contains(text, "hunter2") {
			t.Errorf("%d %s: got %v, want %q and no password", second.status, second.body, err, second.want)
		}
	}
}
