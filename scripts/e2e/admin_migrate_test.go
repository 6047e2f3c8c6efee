package e2e

import (
	"bytes"
	"crypto/sha1"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
)

func TestMigrateReportsThenCopies(t *testing.T) {
	t.Parallel()
	const id = "11111111-1111-4111-8111-111111111111"
	from := fakeKong(t, `{"trusted_ips":["10.0.0.0/8"],"tls_certificate_verify":true,"nginx_proxy_directives":[{"name":"include","value":"x.conf"}]}`,
		map[string]string{
			"/services":    fmt.Sprintf(`{"id":%q,"url":%q}`, id, newEcho(t, "up").URL),
			"/routes":      fmt.Sprintf(`{"paths":["/s"],"service":{"id":%q}}`, id),
			"/consumers":   fmt.Sprintf(`{"id":%q,"username":"a","username_lower":"a","type":0}`, id), // as Kong Enterprise lists it
			"/basic-auths": fmt.Sprintf(`{"consumer":{"id":%q},"username":"a","password":"%x"}`, id, sha1.Sum([]byte("b"+id))),
			// These plugins cause more errors than the Admin API lists for one document.
			"/plugins":     strings.Repeat(`{"name":"geo"},`, 150) + `{"name":"basic-auth"},{"name":"cors","config":{"shade":1}}`,
			"/workspaces":  `{"name":"default"},{"name":"team"}`,
			"/event-hooks": `{}`,
		})
	g := newGateway(t)

	g.expect("migrate", 2, "--from is required")
	g.expect("migrate"+strings.Replace(from, "secret", "wrong", 1), 1, "401")
	g.expect("migrate"+from, 3,
		"'geo'", "config.shade: unknown field", "nginx_proxy_include", "trusted_ips = 10.0.0.0/8", `workspace "team"`, "/event-hooks: 1")
	g.expect("migrate"+from, 3, "150 entities: name: plugin 'geo'", "and 147 more")
	g.expect("migrate --all-errors"+from, 3, `plugins[150] "geo"`)
	g.expect("migrate --output "+filepath.Join(t.TempDir(), "kong.json")+from, 3, "kong.json before you load it")

	from += " --skip-plugins geo,cors"
	g.expect("migrate --dry-run"+from, 0, "would create 5", "tls_certificate_verify = on")
	g.expect("migrate --database off --dry-run"+from, 0, "database is off")
	g.expect("migrate --database off"+from, 3, "database is off")
	if _, err := os.Stat(g.prefix); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a refused migration or a dry run created the prefix: %v", err)
	}

	t.Log(g.expect("migrate"+from, 0, "5 created", `"geo": 150 left out`))
	g.startAndWait().proxy.must("GET", "/s", nil, 401)
	g.proxy.get("/s", headers{"Authorization", "Basic YTpi"})
}

func TestMigrateWarnsAboutKeysetsAndAdmins(t *testing.T) {
	t.Parallel()
	const keysets = "keysets that Kong generated are not copied"
	g := newGateway(t)
	kong := fakeKong(t, `{}`, map[string]string{"/services": "", "/routes": "", "/plugins": `{"name":"jwt-signer"}`, "/admins": `{}`})
	g.expect("migrate --dry-run"+kong, 0, keysets, "/admins: 1 not copied")
	migrate := "migrate --dry-run --from " + saveText(t, filepath.Join(t.TempDir(), "kong.json"), `{"_format_version":"3.0","plugins":[{"name":"jwt-signer"}]}`)
	g.expect(migrate+" --enforce_rbac on --admin_gui_auth basic-auth", 0, keysets, "Kong's admins")
	if report := g.expect(migrate+" --skip-plugins jwt-signer", 0); strings.Contains(report, "not copied") {
		t.Errorf("warned without jwt-signer or admin_gui_auth:\n%s", report)
	}
}

func TestMigrateRoundTrip(t *testing.T) {
	t.Parallel()
	certificate, key, err := clustertls.Generate("a.test", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	document := fmt.Appendf(nil, `_format_version: "3.0"
services: [{name: s, host: pool, routes: [{name: r, paths: [/s], plugins: [{name: rate-limiting, config: {minute: 5}}]}]}]
upstreams: [{name: pool, targets: [{target: "127.0.0.1:1"}, {target: "127.0.0.1:2", weight: 0}]}]
certificates: [{cert: %q, key: %q, snis: [{name: a.test, tags: [x]}]}]
vaults: [{name: env, prefix: mine}]
consumer_groups: [{name: gold}]
consumers:
- username: a
  groups: [{name: gold}]
  keyauth_credentials: [{key: k}]
  jwt_secrets: [{key: j}]
  hmacauth_credentials: [{username: h}]
  oauth2_credentials: [{name: o, client_secret: s, hash_secret: true}]
  acls: [{group: g}]
`, certificate, key)
	for i := range 1100 { // enough consumers for two pages of results
		document = fmt.Appendf(document, "- username: c%d\n", i)
	}

	dir, source, target := t.TempDir(), newGateway(t).startAndWait(), newGateway(t).startAndWait()
	created := source.expect("migrate --from "+saveText(t, filepath.Join(dir, "kong.yml"), string(document)), 0)
	_, summary, _ := strings.Cut(created, "Migrated:")
	migrate := "migrate --from " + source.admin.base

	target.expect(migrate+" --dry-run", 0, "consumers: 1101")
	target.admin.must("GET", "/services/s", nil, 404)
	target.expect(migrate, 0, summary, "revision 1.")
	target.expect(migrate, 0, "0 created, 0 updated, revision 1.")

	for _, path := range []string{
		"/routes/r/plugins", "/upstreams/pool/targets/all", "/certificates", "/snis", "/consumer_groups/gold", "/key-auths", "/jwts", "/oauth2",
	} {
		if got, want := target.admin.get(path).body, source.admin.get(path).body; !bytes.Equal(got, want) {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}

	source.admin.must("POST", "/workspaces", form("name", "team"), 201)
	source.admin.must("POST", "/team/consumers", form("username", "t"), 201)
	target.expect(migrate+" --workspace team", 0)
	target.admin.get("/team/consumers/t")
	target.expect(migrate+" --workspace typo", 1, "404")

	file := filepath.Join(dir, "out.json")
	dbless := newGateway(t, "KONG_DATABASE=off", "KONG_DECLARATIVE_CONFIG="+file)
	dbless.expect(migrate, 3, "--output")
	dbless.expect(migrate+" --output "+file, 0)
	dbless.expect(migrate+" --output "+file, 1, "exists")
	dbless.startAndWait().admin.get("/consumers/c1099")

	for _, broken := range []string{"", "a: [", "services: []"} {
		target.expect("migrate --from "+saveText(t, file, broken), 3, "Errors:")
	}
}

func TestMigrateReportsLuaModules(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plugin := filepath.Join(dir, "kong", "plugins", "geo")
	if err := os.MkdirAll(plugin, 0o750); err != nil {
		t.Fatal(err)
	}
	saveText(t, filepath.Join(plugin, "handler.lua"), `local ffi = require "ffi" return {PRIORITY = 1, VERSION = "1"}`)
	saveText(t, filepath.Join(plugin, "schema.lua"), `return {name = "geo", fields = {{config = {type = "record", fields = {}}}}}`)
	migrate := "migrate --dry-run --from " + saveText(t, filepath.Join(dir, "kong.yml"), `_format_version: "3.0"
plugins:
- name: geo
- {name: pre-function, config: {access: ['require "acme.absent"']}}
- {name: post-function, config: {access: ['require "cjson"']}}
`)
	g := newGateway(t, "KONG_PLUGINS=bundled,geo", "KONG_LUA_PACKAGE_PATH="+dir+"/?.lua")
	g.expect(migrate, 3, "handler.lua:1: module 'ffi'", `plugin "pre-function": module 'acme.absent'`)
	saveText(t, filepath.Join(plugin, "handler.lua"), `return {PRIORITY = 1, VERSION = "1"}`)
	g.expect(migrate+" --skip-plugins pre-function", 3, "cjson, which the sandbox does not allow")
	g.expect(migrate+" --skip-plugins pre-function --untrusted_lua_sandbox_requires cjson", 0, "would create 2")
}

func TestMigratePredictsSandboxFailure(t *testing.T) {
	t.Parallel()
	file := saveText(t, filepath.Join(t.TempDir(), "kong.yml"), `_format_version: "3.0"
routes: [{paths: [/], plugins: [{name: pre-function, config: {access: ['require "kong.tools.gzip" kong.response.exit(200)']}}]}]
`)
	for allowed, status := range map[string]int{"cjson": 500, "kong.tools.gzip": 200} {
		g := newGateway(t, "KONG_UNTRUSTED_LUA_SANDBOX_REQUIRES="+allowed)
		g.expect("migrate --dry-run --from "+file, map[int]int{500: 3, 200: 0}[status])
		report := g.expect("config db_import "+file, 0)
		if strings.Contains(report, "kong.tools.gzip, which the sandbox does not allow") != (status == 500) {
			t.Errorf("with %s allowed, requests get %d, but the report is:\n%s", allowed, status, report)
		}
		g.startAndWait().proxy.must("GET", "/", nil, status)
	}
}
