package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/kong/go-database-reconciler/pkg/file"

	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// indentPEM indents a PEM block for allKindsDocument.
func indentPEM(text string) string {
	return strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n    ")
}

// allKindsDocument declares every kind of entity.
const allKindsDocument = `
_format_version: "3.0"
services:
- name: one
  url: https://one.example:8443/base
  retries: 3
  tags: [a]
  tls_verify: true
  ca_certificates: [00000001-0000-4000-8000-000000000001]
  client_certificate: 00000001-0000-4000-8000-000000000002
  routes:
  - name: one-a
    paths: [/a, ~/re/\d+$]
    hosts: ["*.example.com"]
    headers: {x-version: ["1", "2"]}
    methods: [GET, POST]
    tags: [a]
    plugins:
    - name: request-transformer
      config: {add: {headers: ["x-a:b"]}}
  - name: one-tls
    protocols: [tls]
    snis: [tls.example.com]
  plugins:
  - name: rate-limiting
    instance_name: limits
    config: {minute: 5, policy: local}
- name: two
  host: up
  port: 80
  enabled: false
- name: three
  url: tls://db.example:5432
  routes:
  - name: three-tcp
    protocols: [tcp, tls]
    sources: [{ip: 10.0.0.0/8}, {port: 5000}]
    destinations: [{ip: 10.0.0.1, port: 5432}]
  - name: three-through
    protocols: [tls_passthrough]
    snis: [db.example]
  plugins:
  - name: ip-restriction
    protocols: [tcp, tls]
    config: {deny: [192.0.2.1]}
routes:
- name: alone
  paths: [/alone]
  strip_path: false
  https_redirect_status_code: 301
consumers:
- username: luka
  custom_id: "17"
  tags: [a]
  keyauth_credentials:
  - key: luka-key
    tags: [a]
  basicauth_credentials:
  - {username: luka, password: secret}
  hmacauth_credentials:
  - {username: luka, secret: secret}
  jwt_secrets:
  - {key: luka, secret: secret, algorithm: HS256}
  acls:
  - group: admins
  oauth2_credentials:
  - {name: app, client_id: app-id, client_secret: app-secret, redirect_uris: ["https://app.example/"], client_type: confidential, hash_secret: false}
  groups:
  - name: gold
  plugins:
  - name: request-termination
    config: {status_code: 403}
consumer_groups:
- name: gold
  tags: [a]
  plugins:
  - name: rate-limiting
    config: {minute: 50, policy: local}
plugins:
- name: key-auth
  config: {key_names: [apikey]}
  tags: [a]
- name: cors
  enabled: false
  protocols: [http]
upstreams:
- name: up
  algorithm: consistent-hashing
  hash_on: header
  hash_on_header: x-user
  healthchecks:
    active: {healthy: {interval: 5, successes: 2}, http_path: /health}
    passive: {unhealthy: {http_failures: 3}}
  targets:
  - {target: "10.0.0.1:8000", weight: 10}
  - {target: "10.0.0.2:8000"}
certificates:
- id: 00000001-0000-4000-8000-000000000002
  cert: |-
    CERT
  key: |-
    KEY
  snis:
  - name: one.example
  - name: two.example
ca_certificates:
- id: 00000001-0000-4000-8000-000000000001
  cert: |-
    AUTHORITY
vaults:
- name: env
  prefix: my-env
  description: secrets
  config: {prefix: KONG_}
key_sets:
- name: set
keys:
- name: key
  kid: kid-1
  set: {name: set}
  jwk: '{"kty":"OKP","kid":"kid-1","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}'
`

// moreKindsDocument adds to allKindsDocument what a dump has to rearrange for decK.
const moreKindsDocument = `{"_format_version": "3.0",
"services": [{"name": "graph", "host": "graph.test", "tags": ["shared"], "degraphql_routes": [{"uri": "/me", "query": "{ me { id } }"}],
  "routes": [{"name": "guest", "paths": ["/guest"], "tags": ["team"]}]}],
"upstreams": [{"name": "secure", "client_certificate": "00000001-0000-4000-8000-000000000002"}],
"consumer_groups": [{"name": "silver", "plugins": [{"name": "request-termination", "enabled": false}]}],
"consumers": [{"custom_id": "18", "groups": ["silver"], "mtls_auth_credentials": [
  {"subject_name": "any.test"}, {"subject_name": "one.test", "ca_certificate": "00000001-0000-4000-8000-000000000001"}]}]}`

func TestDeckReadsEveryDump(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	d := newDeck(t, c.base)
	d.sync(allKinds(t))
	if got := d.sync(c.cli().must("dump")); got != (syncCounts{}) {
		t.Errorf("a sync of the dump is not empty: %+v", got)
	}

	path := filepath.Join(t.TempDir(), "kong.yaml")
	if err := os.WriteFile(path, []byte(moreKindsDocument), 0o600); err != nil {
		t.Fatal(err)
	}
	c.cli().must("config", "db_import", path)
	for _, flags := range [][]string{nil, {"--json"}, {"--select-tag", "team"}, {"--select-tag", "shared", "--no-ids"}} {
		dumped := filepath.Join(t.TempDir(), "dump.yaml")
		c.cli().must(append([]string{"dump", dumped}, flags...)...)
		if _, err := file.GetContentFromFiles([]string{dumped}, false); err != nil {
			t.Errorf("decK refuses the dump with %q: %v", flags, err)
		}
		c.cli().must("diff", "--exit-code", dumped)
	}
}

// decK refuses an openid-connect config without cache_tokens_salt. Its dump and Sluice's therefore have one,
// which changes nothing on this gateway or on another.
func TestDeckSyncsDumpsWithOpenIDConnect(t *testing.T) {
	t.Parallel()
	const document = `{"_format_version": "3.0", "plugins": [{"name": "openid-connect", "config": {"issuer": "https://id.test", "audience_required": ["api"]}}]}`
	for _, version := range []string{"3.9", "3.15"} {
		staging, production := newCluster(t, 0, "--kong_version", version), newCluster(t, 0, "--kong_version", version)
		staging.must("POST", "/config", document, 201)
		production.must("POST", "/config", document, 201)
		dumps := []string{newDeck(t, staging.base).dump(), staging.cli().must("dump")}
		for _, c := range []*cluster{staging, production} {
			for _, text := range dumps {
				if got := newDeck(t, c.base).sync(text); got != (syncCounts{}) {
					t.Errorf("kong_version %s: sync = %+v, want no change from:\n%s", version, got, text)
				}
			}
			for _, text := range append(dumps, document) {
				if out, err := newCLI(t).withInput(text).try("diff", "--exit-code", "--admin-url", c.base, "-"); err != nil {
					t.Errorf("kong_version %s: diff: %v\n%s", version, err, out)
				}
			}
		}
	}
}

// allKinds returns allKindsDocument with certificates.
func allKinds(t *testing.T) string {
	cert, key := selfSignedPEMPair(t, "one.example")
	authority := tlstest.Issue(t, tlstest.Options{Name: "authority", CA: true})
	return strings.NewReplacer("CERT", indentPEM(cert), "KEY", indentPEM(key), "AUTHORITY", indentPEM(authority.PEM)).Replace(allKindsDocument)
}

// TestDeck drives a control plane as decK does: sync, an empty second sync, dump, sync of
// the dump, selection by tags, reset.
func TestDeck(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	content := allKinds(t)

	d := newDeck(t, c.base)
	first := d.sync(content)
	if first.Created < 30 || first.Updated+first.Deleted > 0 {
		t.Errorf("the first sync: %+v", first)
	}
	if again := d.sync(content); again != (syncCounts{}) {
		t.Errorf("the second sync is not empty: %+v", again)
	}

	dumped := d.dump()
	for _, text := range []string{
		"name: one-tls", "custom_id: \"17\"", "instance_name: limits", "group: admins", "prefix: my-env",
		"10.0.0.2:8000", "two.example", "kid-1", "gold", "app-id",
	} {
		if !strings.Contains(dumped, text) {
			t.Errorf("the dump has no %s", text)
		}
	}
	if again := d.sync(dumped); again != (syncCounts{}) {
		t.Errorf("a sync of the dump is not empty: %+v", again)
	}
	if diff := cmp.Diff(dumped, d.dump()); diff != "" {
		t.Errorf("the dump changes (-before +after):\n%s", diff)
	}

	changed := strings.NewReplacer(
		"retries: 3", "retries: 4",
		"minute: 5,", "minute: 6,",
		"weight: 10", "weight: 20",
		"- group: admins", "- group: others",
	).Replace(content)
	if got := d.sync(changed); got != (syncCounts{Created: 1, Updated: 3, Deleted: 1}) {
		t.Errorf("a sync of changes: %+v", got)
	}

	tagged := newDeck(t, c.base, "team")
	if got := tagged.sync(
		"_format_version: \"3.0\"\nservices:\n- name: tagged\n  host: h\n  tags: [team]\n  routes:\n  - name: tagged\n    paths: [/t]\n    tags: [team]\n",
	); got != (syncCounts{Created: 2}) {
		t.Errorf("a sync of what is tagged: %+v", got)
	}
	if dump := tagged.dump(); !strings.Contains(dump, "name: tagged") || strings.Contains(dump, "name: one") {
		t.Errorf("the dump of what is tagged: %s", dump)
	}

	if got := tagged.sync("_format_version: \"3.0\"\n"); got != (syncCounts{Deleted: 2}) {
		t.Errorf("a reset of what is tagged: %+v", got)
	}
	if got := d.sync(changed); got != (syncCounts{}) {
		t.Errorf("what is tagged took others along: %+v", got)
	}

	if got := d.sync("_format_version: \"3.0\"\n"); got.Deleted < 25 || got.Created+got.Updated > 0 {
		t.Errorf("the reset: %+v", got)
	}
	for _, path := range []string{
		"/services", "/routes", "/consumers", "/plugins", "/upstreams", "/certificates", "/snis", "/ca_certificates",
		"/vaults", "/keys", "/key-sets", "/key-auths", "/consumer_groups",
	} {
		if rows := c.get(path).list("data"); len(rows) > 0 {
			t.Errorf("the reset left %s: %v", path, rows)
		}
	}
}
