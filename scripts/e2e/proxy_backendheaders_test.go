package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const backendHeadersPage = "../../docs/traffic/backend-headers.md"

// listedHeaders returns the sorted, canonical names of the headers in a section.
func listedHeaders(t *testing.T, heading string) (names []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("`([A-Z][\\w-]+)`").FindAllStringSubmatch(docSection(t, backendHeadersPage, heading), -1) {
		names = append(names, http.CanonicalHeaderKey(match[1]))
	}
	slices.Sort(names)
	return names
}

func TestBackendReceivesWhatTheManualSays(t *testing.T) {
	t.Parallel()
	set := listedHeaders(t, "Set")
	fromTrusted := listedHeaders(t, "Passed only from trusted_ips")
	unlisted := []string{"Accept-Encoding", "User-Agent", "X-Forwarded-User", "X_build_id"}

	sent := headers{}
	for _, name := range slices.Concat(set, fromTrusted, unlisted, listedHeaders(t, "Set only by plugins"), listedHeaders(t, "Dropped")) {
		sent = append(sent, name, "1")
		if !slices.Contains(unlisted, name) {
			sent = append(sent, strings.ReplaceAll(name, "-", "_"), "1")
		}
	}

	document := fmt.Sprintf(`{_format_version: "3.0", services: [{name: app, url: %q, routes: [{name: app, paths: [/app]}]}]}`, newEcho(t, "up").URL)
	for trusted, passed := range map[string][]string{"192.0.2.1": unlisted, "127.0.0.1": slices.Concat(unlisted, fromTrusted)} {
		g := newGateway(t, "KONG_DATABASE=off", "KONG_DECLARATIVE_CONFIG_STRING="+document, "KONG_TRUSTED_IPS="+trusted).startAndWait()
		check := func(with headers, want []string) {
			got := append(slices.Collect(maps.Keys(g.proxy.get("/app/a", with).echoed(t).Headers)), "Host")
			slices.Sort(got)
			slices.Sort(want)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("trusted_ips %s, %d headers sent (-page +backend):\n%s", trusted, len(with)/2, diff)
			}
		}
		check(headers{}, slices.Concat(set, []string{"Connection", "User-Agent"}))
		check(sent, slices.Concat(set, passed, []string{"Connection"})) // the gateway's own
	}
}

func TestChainedGatewaysOfTheManual(t *testing.T) {
	t.Parallel()
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(docSection(t, backendHeadersPage, "Chained gateways"), -1)
	if len(blocks) != 2 {
		t.Fatalf("found %d YAML blocks, want 2", len(blocks))
	}
	start := func(document string) *gateway {
		return newGateway(t, "KONG_DATABASE=off", "KONG_DECLARATIVE_CONFIG_STRING=_format_version: '3.0'\n"+document).startAndWait()
	}
	inner := start(blocks[1][1] + fmt.Sprintf("services: [{name: app, url: %q, routes: [{name: all, paths: [/]}]}]", newEcho(t, "up").URL))
	outer := start(blocks[0][1] + fmt.Sprintf(`consumers: [{username: alice, keyauth_credentials: [{key: alice-key}]}]
services: [{name: inner, url: %q, routes: [{name: open, paths: [/open]}, {name: guarded, paths: [/guarded], plugins: [{name: key-auth}]}]}]`,
		inner.proxy.base))

	forged := headers{"X-Consumer-Username", "root", "X_Consumer_Username", "root", "X-Edge-User", "root", "X_Edge_User", "root"}
	for path, want := range map[string][]string{"/guarded": {"X-Consumer-Username: alice"}, "/open": nil} {
		var got []string
		for name, values := range outer.proxy.get(path, forged, headers{"apikey", "alice-key"}).echoed(t).Headers {
			if regexp.MustCompile(`(?i)consumer|credential|edge|apikey`).MatchString(name) {
				got = append(got, name+": "+strings.Join(values, ","))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the backend got %q, want %q", path, got, want)
		}
	}
	inner.proxy.must("GET", "/", nil, 401, forged)
}

const wsgiApp = `def app(env, start):
    start("200 OK", [])
    return [" ".join([env["wsgi.url_scheme"], env["PATH_INFO"], env.get("HTTP_X_USER_ID", "-")]).encode()]
`

// Each header changes what the application sees if it reaches gunicorn, and nothing if it is sent to the gateway.
func TestGunicornObeysNoForgedHeader(t *testing.T) {
	t.Parallel()
	dir := filepath.Dir(saveText(t, filepath.Join(t.TempDir(), "app.py"), wsgiApp))
	address := process.FreeAddress()
	direct := &client{t: t, base: "http://" + address}
	server := startInstalled(t, "gunicorn", "--bind", address, "--chdir", dir, "app:app")
	eventually(t, waitTimeout, func() error { return direct.try("GET", "/", nil).checkStatus(200) }, server)

	document := fmt.Sprintf(`{_format_version: "3.0", services: [{name: app, url: %q, routes: [
		{name: all, paths: [/], filters: {request_headers: {remove: [X-User-Id]}}},
		{name: mounted, paths: [/mounted], strip_path: false, filters: {request_headers: {set: [{name: SCRIPT_NAME, value: /mounted}]}}}]}]}`, direct.base)
	start := func(trusted string) *client {
		return newGateway(t, "KONG_DATABASE=off", "KONG_DECLARATIVE_CONFIG_STRING="+document, "KONG_TRUSTED_IPS="+trusted).startAndWait().proxy
	}
	open := start("192.0.2.1")
	trusting := start("127.0.0.1")
	check := func(c *client, path string, with headers, want string) {
		t.Helper()
		if got := string(c.get(path, with).body); got != want {
			t.Errorf("%s%s with %v: got %q, want %q", c.base, path, with, got, want)
		}
	}

	for _, c := range []struct{ name, value, obeyed string }{
		{"SCRIPT_NAME", "/public", "http /admin -"},
		{"X-Forwarded-Proto", "https", "https /public/admin -"},
		{"X-Forwarded-Protocol", "ssl", "https /public/admin -"},
		{"X-Forwarded-Ssl", "on", "https /public/admin -"},
		{"X-User-Id", "root", "http /public/admin root"},
	} {
		check(direct, "/public/admin", headers{c.name, c.value}, c.obeyed)
		check(open, "/public/admin", headers{c.name, c.value}, "http /public/admin -")
		check(trusting, "/public/admin", headers{strings.ReplaceAll(c.name, "-", "_"), c.value}, "http /public/admin -")
	}
	check(trusting, "/a", headers{"X-Forwarded-Proto", "wss"}, "https /a -")
	check(open, "/mounted/a", nil, "http /a -")
}
