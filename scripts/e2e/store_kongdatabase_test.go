package e2e

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// The IDs in rows.sql.
const (
	kongAlice   = "'00000000-0000-4000-8000-00000000a11c'"
	kongService = "'00000000-0000-4000-8000-000000000001'"
)

// contents returns every row outside the store's schema.
func (db kongDatabase) contents() string {
	return db.run("SELECT schema_to_xml('public', true, false, '')")
}

func (db kongDatabase) hasStore() bool {
	return db.run("SELECT to_regclass('sluice.schema_version') IS NOT NULL") == "t"
}

func (g *gateway) awaitKey(key string, status int) {
	g.t.Helper()
	eventually(g.t, waitTimeout, func() error { return g.proxy.try("GET", "/keyed?apikey="+key, nil).checkStatus(status) }, g.program)
}

// awaitProblem waits until the problem list has a text, or lacks it.
func (g *gateway) awaitProblem(text string, want bool) {
	g.t.Helper()
	eventually(g.t, waitTimeout, func() error {
		if list := string(g.admin.get("/clustering/problems").body); strings.Contains(list, text) != want {
			return fmt.Errorf("problems have %q = %v, want %v: %s", text, !want, want, list)
		}
		return nil
	}, g.program)
}

func TestKongDatabaseIsCopiedOnce(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t),
		"INSERT INTO keyauth_credentials (consumer_id, key, ttl) VALUES ("+kongAlice+", 'expired', now() - interval '1 s'), ("+
			kongAlice+", 'expiring', now() + interval '1 h')",
		"INSERT INTO consumers (username) VALUES ('${{ env \"DECK_X\" }}')",
		`UPDATE plugins SET config = config || '{"removed_long_ago": null}'`,
		"INSERT INTO sm_vaults (prefix, name, config) VALUES ('mine', 'env', '{}')",
		"CREATE TABLE orders AS SELECT 1 AS n", "CREATE TABLE listeners AS SELECT 1 AS n",
	)
	before := db.contents()
	a, b := db.gateway(), db.gateway()
	for line, phrase := range map[string]string{
		"list": "Executed migrations:", "status": `"needs_bootstrap":false`, "bootstrap": "Database already bootstrapped",
		"up && kong migrations finish": "Database is already up-to-date", "finish": "No pending migrations to finish",
	} {
		a.expect("kong migrations "+line, 0, phrase)
	}
	a.expect("migrate --dry-run", 0, "would create 11", "listeners, orders", "key-auth.removed_long_ago")
	a.expect("check", 0)
	a.expect("token create", 1, "there is no store")
	if db.hasStore() {
		t.Fatal("a command has created the store, want the gateway to")
	}

	a.start()
	b.start()
	for _, g := range []*gateway{a, b} {
		g.awaitKey("alice-key", 200)
		g.awaitKey("expiring", 200)
		g.awaitKey("expired", 401)
		g.proxy.must("GET", "/basic", nil, 200, headers{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:wonderland"))})
		g.proxy.must("GET", "/basic", nil, 401)
	}
	if ttl := a.admin.get("/key-auths/expiring").number("ttl"); ttl < 1800 || ttl > 3600 {
		t.Errorf("the ttl of a key that had an hour left is %v", ttl)
	}
	wantSubset(t, "alice", a.admin.get("/consumers/alice").json(), map[string]any{"custom_id": "42", "created_at": 1714979289.0})
	a.admin.get("/vaults/mine")

	a.admin.must("DELETE", "/consumers/alice/key-auth/alice-key", nil, 204)
	b.awaitKey("alice-key", 401)
	a.expect("migrate", 0, "has not changed")
	a.stop()
	b.stop()
	if log := a.proc.Output() + b.proc.Output(); strings.Count(log, "Migrated:") != 1 || strings.Contains(log, postgrestest.Password) {
		t.Errorf("want one copy and no password in the logs:\n%s", log)
	}

	replaced := db.gateway().startAndWait()
	replaced.awaitKey("expiring", 200)
	replaced.awaitKey("alice-key", 401)
	replaced.awaitProblem("kong_changed", false)
	if after := db.contents(); after != before {
		t.Errorf("Kong's tables have changed from\n%s\nto\n%s", before, after)
	}
}

func TestKongDatabaseWrittenAfterTheCopy(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t),
		"INSERT INTO oauth2_credentials (id, consumer_id, name, client_id, client_secret) VALUES ("+kongAlice+", "+kongAlice+", 'app', 'id', 'secret')",
		"INSERT INTO oauth2_tokens (credential_id, access_token, token_type, expires_in, created_at, ttl) VALUES ("+
			kongAlice+", 'revoked', 'bearer', 3600, now(), now() + interval '1 h')",
	)
	g := db.gateway().startAndWait()
	g.awaitKey("alice-key", 200)
	g.admin.get("/oauth2_tokens/revoked")

	db.run("UPDATE keyauth_credentials SET key = 'rotated'", "DELETE FROM oauth2_tokens", "DELETE FROM cluster_events")
	g.awaitProblem("these tables differ: keyauth_credentials, oauth2_tokens\"", true)
	g.awaitOutput("migrate --replace")
	g.awaitKey("alice-key", 200)
	g.expect("migrate", 3, "--replace", "--mark-copied")
	g.admin.must("POST", "/consumers", object{"username": "trial"}, 201)
	g.expect("migrate --replace --dry-run", 0, "update 1 and delete 2")
	g.expect("migrate --replace", 0, "2 deleted")
	g.admin.must("GET", "/oauth2_tokens/revoked", nil, 404)
	g.awaitKey("alice-key", 401)
	g.awaitKey("rotated", 200)
	g.awaitProblem("kong_changed", false)

	db.run("TRUNCATE basicauth_credentials")
	g.awaitProblem("basicauth_credentials", true)
	g.expect("migrate --mark-copied", 0)
	g.awaitProblem("kong_changed", false)
	g.admin.get("/basic-auths/alice")

	db.run("DELETE FROM consumers")
	g.awaitProblem("kong_changed", true)
	db.run("DROP SCHEMA public CASCADE")
	g.awaitProblem("kong_changed", false)
}

// enterpriseTables adds an admin, whose key must not become a client's.
const enterpriseTables = `CREATE TABLE rbac_role_endpoints AS SELECT 1 AS n; CREATE TABLE admins AS SELECT 'root' AS username; CREATE TABLE event_hooks (n int);
	ALTER TABLE consumers ADD type integer NOT NULL DEFAULT 0;
	WITH admin AS (INSERT INTO consumers (username, type) VALUES ('root', 2) RETURNING id) INSERT INTO keyauth_credentials (consumer_id, key) SELECT id, 'admin-key' FROM admin`

func TestKongDatabaseThatCannotBeCopied(t *testing.T) {
	t.Parallel()
	server := postgrestest.New(t)
	for _, c := range []struct{ sql, want, remedy string }{
		{"INSERT INTO plugins (name, config) VALUES ('home-made', '{}')", `"home-made"`, "--skip-plugins home-made"},
		{enterpriseTables, "table admins", "--skip-tables admins"},
		{"CREATE TABLE rbac_role_endpoints (n int); CREATE TABLE cloned_plugins AS SELECT 1 AS n", "table cloned_plugins", "--skip-tables cloned_plugins"},
		{"UPDATE basicauth_credentials SET password = '$ke$1$-id-secret'", "000000000032]: password: encrypted by Kong's keyring", ""},
		{`INSERT INTO plugins (name, config) VALUES ('session', '{"secret": "$ke$1$-id-secret"}')`, "config.secret: encrypted", ""},
		{`UPDATE plugins SET config = config || '{"only_from": []}'`, `000000000021] "key-auth"`, ""},
		{"UPDATE schema_meta SET pending = '{025_390_to_3100}' WHERE subsystem = 'core'", "kong migrations finish", ""},
		{"UPDATE schema_meta SET last_executed = '014_230_to_270', executed = '{014_230_to_270}'", "Kong 2.7", ""},
		{"DROP TABLE schema_meta, workspaces", "older than Kong 1.1", ""},
		{"UPDATE routes SET ws_id = " + kongAlice, "which does not exist", ""},
	} {
		server.SQL(t, "DROP SCHEMA IF EXISTS public, sluice CASCADE; CREATE SCHEMA public")
		db := newKongDatabase(t, server, c.sql)
		g := db.gateway()

		if out := g.expect("start", 1, c.want); strings.Contains(out, "id-secret") {
			t.Errorf("the error has a secret:\n%s", out)
		}
		g.expect("check", 1, c.want)
		g.expect("config db_import "+saveText(t, filepath.Join(t.TempDir(), "kong.yml"), "_format_version: '3.0'"), 1, c.want)
		if _, err := os.Stat(filepath.Join(g.prefix, "sluice.db")); db.hasStore() || err == nil {
			t.Errorf("%s: a store was left behind", c.sql)
		}

		if c.remedy != "" {
			g.expect("migrate "+c.remedy, 0, "Migrated: 8 created")
			g.startAndWait()
			g.awaitKey("alice-key", 200)
			g.awaitKey("admin-key", 401)
			g.stop()
		}
	}
}

func TestKongDatabaseKeepsWorkspacesApart(t *testing.T) {
	t.Parallel()
	const team, ca, bob = "'00000000-0000-4000-8000-000000007ea0'", "'00000000-0000-4000-8000-0000000000ca'", "'00000000-0000-4000-8000-000000000b0b'"
	db := newKongDatabase(t, postgrestest.New(t),
		"INSERT INTO workspaces (id, name) VALUES ("+team+", 'team')",
		"INSERT INTO ca_certificates (id, cert) VALUES ("+ca+", '"+tlstest.Issue(t, tlstest.Options{CA: true}).PEM+"')",
		"INSERT INTO services (name, protocol, host, ca_certificates, ws_id) VALUES ('app', 'https', 'team.test', ARRAY["+ca+"::uuid], "+team+")",
		"INSERT INTO consumers (id, username, ws_id) VALUES ("+bob+", 'alice', "+team+")",
		"INSERT INTO keyauth_credentials (consumer_id, key, ws_id) VALUES ("+bob+", 'team-key', "+team+")",
		"CREATE TABLE consumer_groups AS SELECT "+team+"::uuid AS id, 'gold'::text AS name, "+team+"::uuid AS ws_id",
		"CREATE TABLE consumer_group_consumers AS SELECT "+team+"::uuid AS consumer_group_id, "+bob+"::uuid AS consumer_id, now()::timestamp AS created_at",
	)
	g := db.gateway().startAndWait()
	g.awaitKey("alice-key", 200)
	g.awaitKey("team-key", 401)
	wantSubset(t, "the team's service", g.admin.get("/team/services/app").text("host"), "team.test")
	wantSubset(t, "members", len(g.admin.get("/team/consumer_groups/gold/consumers").list("data")), 1)
	g.expect("migrate --replace", 0, "0 deleted")

	db.run(
		"DROP TABLE consumer_groups, consumer_group_consumers",
		"DELETE FROM consumers WHERE ws_id = "+team,
		"DELETE FROM services WHERE ws_id = "+team,
		"DELETE FROM workspaces WHERE id = "+team,
	)
	g.expect("migrate --replace", 0)
	g.admin.must("GET", "/team/services/app", nil, 404)
	g.admin.get("/ca_certificates/" + strings.Trim(ca, "'"))
}

func TestKongDatabaseStartsEmpty(t *testing.T) {
	t.Parallel()
	db := kongDatabase{postgrestest.New(t), t}
	db.run("CREATE ROLE \"we/ird\" LOGIN PASSWORD 'p@ss:/ +%#?'")
	g := db.gateway("KONG_PG_USER=we/ird", "KONG_PG_PASSWORD=p@ss:/ +%#?")
	g.expect("migrations list", 3, "needs bootstrapping")
	g.expect("migrations status", 3, `{"needs_bootstrap":true}`)
	g.expect("migrations up", 0)
	const grant = `CREATE SCHEMA sluice AUTHORIZATION "we/ird"`
	g.expect("migrations bootstrap", 1, grant)
	db.run(grant)
	g.expect("migrations list", 3)
	g.expect("migrations bootstrap", 0, "created", "Database is up-to-date")
	g.expect("migrations bootstrap", 0)
	g.expect("migrations list", 0)
	g.expect("config db_import "+saveText(t, filepath.Join(t.TempDir(), "kong.yml"), "_format_version: '3.0'\nconsumers: [{username: seeded}]"), 0)

	other := db.gateway().startAndWait()
	other.admin.get("/consumers/seeded")

	unreachable := db.gateway("KONG_PG_PORT="+strings.Split(process.FreeAddress(), ":")[1], "SLUICE_STORE_STARTUP_WAIT=1")
	unreachable.expect("start", 1, "still unavailable")
	unreachable.expect("migrations list", 1, "still unavailable")
}

func TestKongDatabaseHoldsOneStore(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t))
	db.run("ALTER SCHEMA public RENAME TO staging", "CREATE SCHEMA public")
	db.gateway().expect("migrations bootstrap", 1, "the schema staging has them")
	db.gateway("KONG_PG_SCHEMA=stagin").expect("start", 1, "the schema staging has them")
	newGateway(t).expect("migrate --dry-run --from "+db.URL()+"&search_path=staging", 0, "would create 8")
	g := db.gateway("KONG_PG_SCHEMA=staging", "SLUICE_USE_KONG_DATABASE=off").startAndWait()
	g.stop() // an empty store file is no obstacle
	g.env = append(g.env, "SLUICE_USE_KONG_DATABASE=on")
	g.startAndWait()
	g.awaitKey("alice-key", 200)
	db.gateway("KONG_PG_SCHEMA=production").expect("start", 1, "belongs to the installation in the schema staging")
	g.stop()

	db.run("DROP SCHEMA sluice, staging CASCADE")
	db.gateway("KONG_PG_SCHEMA=first").startAndWait()
	for _, command := range []string{"start", "check"} {
		db.gateway("KONG_PG_SCHEMA=second").expect(command, 1, "belongs to the installation in the schema first")
	}
}

func TestKongDatabaseNeverReplacesAStoreByItself(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t))
	g := db.gateway("SLUICE_USE_KONG_DATABASE=off")
	g.expect("migrate --from "+db.URL(), 0)
	g.startAndWait()
	g.admin.must("POST", "/consumers/alice/key-auth", object{"key": "new-key"}, 201)
	g.admin.must("DELETE", "/consumers/alice/key-auth/alice-key", nil, 204)
	g.stop()
	backup := filepath.Join(t.TempDir(), "backup.db")
	g.expect("backup "+backup, 0)

	g.env = append(g.env, "SLUICE_USE_KONG_DATABASE=on")
	g.expectRefusedStart("sluice.db has a configuration", "restore")
	g.expect("restore "+backup, 0)
	g.startAndWait()
	g.awaitKey("new-key", 200)
	g.awaitKey("alice-key", 401)
	g.stop()

	db.run("DROP SCHEMA sluice CASCADE")
	if err := os.Remove(filepath.Join(g.prefix, "sluice.db")); err != nil {
		t.Fatal(err)
	}
	g.start()
	g.awaitKey("new-key", 200)
	g.awaitOutput("control plane started")
	g.awaitProblem("store_lost", true)
	g.awaitKey("alice-key", 401)
	g.expect("migrate --replace", 0)
	g.awaitOutput("has used another store")
	g.admin.get("/key-auths/alice-key")
}

func TestKongDatabaseOfAnOldKongIsMarkedAsCopied(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t), "UPDATE schema_meta SET last_executed = '014_230_to_270', executed = '{}'")
	g := db.gateway()
	g.expect("migrate --mark-copied", 1, "there is no store")
	g.expect("migrate --from "+saveText(t, filepath.Join(t.TempDir(), "kong.yml"), "_format_version: '3.0'\nconsumers: [{username: alice}]"), 0)
	g.startAndWait()
	g.awaitProblem("has not copied", true)
	g.expect("migrate --mark-copied", 0)
	db.run("DELETE FROM basicauth_credentials")
	g.awaitProblem("these tables differ: basicauth_credentials\"", true)
}

func TestKongDatabaseWithTheEntitiesOfALuaPlugin(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t),
		"CREATE TABLE badges AS SELECT "+kongService+"::uuid AS id, "+kongAlice+"::uuid AS consumer_id, "+kongService+"::uuid AS tenant_id",
		`INSERT INTO plugins (name, config) VALUES ('badge', '{"of_an_older_version": 1}')`)
	dir := t.TempDir()
	folder := filepath.Join(dir, "kong/plugins/badge")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	saveText(t, filepath.Join(folder, "handler.lua"), `return {PRIORITY = 1, VERSION = "1"}`)
	saveText(t, filepath.Join(folder, "schema.lua"), `return {name = "badge", fields = {{config = {type = "record", fields = {}}}}}`)
	saveText(t, filepath.Join(folder, "daos.lua"), `return {{name = "badges", primary_key = {"id"}, fields = {
		{id = require("kong.db.schema.typedefs").uuid}, {consumer = {type = "foreign", reference = "consumers"}}, {tenant_id = {type = "string", uuid = true}}}}}`)
	g := db.gateway("KONG_PLUGINS=bundled,badge", "KONG_LUA_PACKAGE_PATH="+dir+"/?.lua").startAndWait()
	g.awaitOutput("badge.of_an_older_version")
	wantSubset(t, "badges", g.admin.get("/consumers/alice/badges").field("data"), []any{map[string]any{"tenant_id": strings.Trim(kongService, "'")}})
}

func TestKongDatabaseVerifiesTLS(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t))
	db.gateway("KONG_PG_SSL=on").expect("migrations list", 1, "TLS")
	db.gateway("KONG_PG_SSL=on", "KONG_PG_SSL_VERIFY=off").expect("migrations list", 0)
	db.gateway("KONG_PG_SSL=on", "KONG_PG_SSL_VERIFY=off", "KONG_PG_SSL_REQUIRED=on").expect("migrations list", 1, "TLS")

	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	leaf := tlstest.Issue(t, tlstest.Options{Hosts: []string{"127.0.0.1"}, Issuer: ca})
	saveOnServer := func(name, text string) {
		db.run(fmt.Sprintf("COPY (SELECT unnest(string_to_array('%s', E'\\n'))) TO PROGRAM 'umask 077; cat >%s'", text, name))
	}
	saveOnServer("server.crt", leaf.PEM)
	saveOnServer("server.key", leaf.KeyPEM)
	saveOnServer("ca.crt", ca.PEM)
	saveOnServer("pg_hba.conf", "hostssl all all all scram-sha-256 clientcert=verify-ca\nhostnossl all all all scram-sha-256")
	db.SQL(t, "ALTER SYSTEM SET ssl = on")
	db.SQL(t, "ALTER SYSTEM SET ssl_ca_file = 'ca.crt'")
	db.Stop()
	db.Start(t)

	dir := t.TempDir()
	renew := func(issuer *tlstest.Certificate) {
		client := tlstest.Issue(t, tlstest.Options{Name: "sluice", Issuer: issuer})
		saveText(t, filepath.Join(dir, "client.crt"), client.PEM)
		saveText(t, filepath.Join(dir, "client.key"), client.KeyPEM)
	}
	env := []string{"KONG_PG_SSL=on", "KONG_PG_SSL_CERT=" + dir + "/client.crt", "KONG_PG_SSL_CERT_KEY=" + dir + "/client.key"}
	renew(ca)
	db.gateway(env...).expect("migrations list", 1, "unknown authority", "add its CA to lua_ssl_trusted_certificate")
	g := db.gateway(append(env, "KONG_LUA_SSL_TRUSTED_CERTIFICATE=system,"+saveText(t, filepath.Join(dir, "ca.pem"), ca.PEM))...).startAndWait()
	g.awaitKey("alice-key", 200)

	// Kong checks only the CA. The error names the settings that do the same.
	otherName := append(slices.Clone(env), "KONG_PG_HOST=localhost", "KONG_LUA_SSL_TRUSTED_CERTIFICATE="+dir+"/ca.pem")
	db.gateway(otherName...).expectRefusedStart("pg_ssl_verify = off, pg_ssl_required = on", "PGSSLROOTCERT")
	caOnly := append(slices.Clone(otherName), "KONG_PG_SSL_VERIFY=off", "KONG_PG_SSL_REQUIRED=on")
	db.gateway(append(caOnly, "PGSSLROOTCERT="+dir+"/ca.pem")...).expect("migrations list", 0)
	db.gateway(append(caOnly, "PGSSLROOTCERT="+dir+"/client.crt")...).expect("migrations list", 1, "unknown authority")

	// The running gateway reads the client certificate for each connection.
	renew(nil)
	db.Stop()
	db.Start(t)
	g.awaitProblem("store_unwritable", true)
	g.admin.must("POST", "/consumers", object{"username": "bob"}, 503)
	renew(ca)
	eventually(t, waitTimeout, func() error { return g.admin.try("PUT", "/consumers/bob", object{}).checkStatus(200) }, g.program)
}

func TestKongDatabaseOnAnOldServerIsCopiedByHand(t *testing.T) {
	t.Parallel()
	old := newKongDatabase(t, postgrestest.NewOld(t),
		"UPDATE schema_meta SET last_executed = '015_270_to_280', executed = '{015_270_to_280}'",
		`INSERT INTO routes (name, service_id, paths) VALUES ('regex', `+kongService+`, '{"/v\\d+$"}')`,
		`INSERT INTO plugins (name, config) VALUES ('pre-function', '{"functions": [], "access": ["return"]}')`,
	)
	old.gateway().expectRefusedStart("version is 9.5", "12 or later", "migrate --from")
	wrong := strings.Replace(old.URL(), postgrestest.Password, "wrong-password", 1)
	newer := kongDatabase{postgrestest.New(t), t}
	for _, g := range []*gateway{newGateway(t), newGateway(t).startAndWait(), newer.gateway()} {
		if out := g.expect("migrate --from "+wrong, 1, "authentication failed"); strings.Contains(out, "wrong-password") {
			t.Errorf("the error has the password:\n%s", out)
		}
		g.expect("migrate --dry-run --from "+old.URL(), 0, "would create 10")
		g.expect("migrate --from "+old.URL(), 0, "Migrated: 10 created")
		g.expect("migrate --from "+old.URL(), 0, "has not changed")
		if g.proc == nil {
			g.startAndWait()
		}
		g.awaitKey("alice-key", 200)
		g.await("/v2", 200)
		g.awaitProblem("kong_changed", false)
	}
}

func TestEmptyPrefixUsesTheDatabaseThatKongSettingsName(t *testing.T) {
	t.Parallel()
	db := newKongDatabase(t, postgrestest.New(t))
	dumpKong := func() string {
		return db.run(`SELECT string_agg(query_to_xml(format('SELECT * FROM public.%I t ORDER BY t::text', tablename), true, false, '')::text, ''
			ORDER BY tablename) FROM pg_tables WHERE schemaname = 'public'`)
	}
	before := dumpKong()
	swapped := func(env ...string) *gateway {
		return db.gateway(append(env, "SLUICE_USE_KONG_DATABASE=", "KONG_DATABASE=postgres", "KONG_PG_HOST=127.0.0.1")...)
	}

	unreachable := swapped("KONG_PG_PORT="+strings.Split(process.FreeAddress(), ":")[1], "SLUICE_STORE_STARTUP_WAIT=1")
	for _, command := range []string{"check", "start"} {
		unreachable.expect(command, 1, "KONG_PG_HOST", "remove the pg_* settings")
	}

	g := swapped().startAndWait()
	g.awaitKey("alice-key", 200)
	g.admin.must("POST", "/consumers/alice/key-auth", object{"key": "new-key"}, 201)
	g.admin.must("DELETE", "/consumers/alice/key-auth/alice-key", nil, 204)
	g.expect("reload", 0)
	g.stop()

	for _, next := range []*gateway{g, swapped()} {
		next.startAndWait()
		next.awaitKey("new-key", 200)
		next.awaitKey("alice-key", 401)
		next.stop()
	}
	for _, prefix := range []string{g.prefix, unreachable.prefix} {
		if files, _ := filepath.Glob(prefix + "/sluice.db*"); len(files) > 0 {
			t.Errorf("the prefix has %v, want no store", files)
		}
	}
	if !strings.Contains(before, "alice-key") || dumpKong() != before {
		t.Error("Kong's tables have changed, or were not read")
	}
}

func TestUnusedDatabaseIsAProblem(t *testing.T) {
	t.Parallel()
	const remedy = "use_kong_database"
	g := newGateway(t).startAndWait()
	g.stop()
	g.env = append(g.env, "KONG_PG_HOST=db")
	g.expect("config db_import "+saveText(t, filepath.Join(t.TempDir(), "kong.yml"), "_format_version: '3.0'"), 0, "not in PostgreSQL", remedy)
	g.startAndWait()
	g.awaitOutput(remedy)
	expectAllWords(t, string(g.admin.get("/clustering/problems").body), "store_is_local", remedy, g.prefix)
}
