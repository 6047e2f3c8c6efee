package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const startupDocument = `{_format_version: "3.0", consumers: [{username: declared}]}`

// withEitherStartupSetting passes each setting's name, and a variable that sets it to startupDocument.
func withEitherStartupSetting(t *testing.T, run func(t *testing.T, setting, variable string)) {
	t.Helper()
	file := saveText(t, filepath.Join(t.TempDir(), "kong.yaml"), startupDocument)
	for setting, value := range map[string]string{"declarative_config": file, "declarative_config_string": startupDocument} {
		t.Run(setting, func(t *testing.T) { run(t, setting, "KONG_"+strings.ToUpper(setting)+"="+value) })
	}
}

// The Compose file of Kong/docker-kong sets KONG_DECLARATIVE_CONFIG also with a database, and puts
// KONG_PREFIX on a tmpfs. Sluice's images set SLUICE_PREFIX.
func TestKongComposeSettingsKeepTheStore(t *testing.T) {
	t.Parallel()
	withEitherStartupSetting(t, func(t *testing.T, setting, variable string) {
		prefix := "SLUICE_PREFIX=" + t.TempDir()
		newGateway(t, prefix).startAndWait().stop() // a store in the prefix stays in use
		g := newGateway(t, variable, prefix,
			"KONG_DATABASE=postgres", "KONG_PG_DATABASE=kong", "KONG_PG_HOST=db", "KONG_PG_USER=kong",
			"KONG_PG_PASSWORD_FILE="+saveText(t, filepath.Join(t.TempDir(), "password"), "kong"),
			"KONG_ADMIN_ACCESS_LOG=/dev/stdout", "KONG_ADMIN_ERROR_LOG=/dev/stderr",
			"KONG_PROXY_ACCESS_LOG=/dev/stdout", "KONG_PROXY_ERROR_LOG=/dev/stderr")
		g.expect("kong migrations bootstrap", 0)
		g.startAndWait()
		g.admin.must("POST", "/services", form("name", "s", "url", newEcho(t, "up").URL), 201)
		written := g.admin.must("POST", "/services/s/routes", form("paths[]", "/kept"), 201)
		if warning := written.header.Get("X-Sluice-Warning"); warning != "" {
			t.Errorf("a write warns %q, want no warning", warning)
		}
		g.stop()
		if err := os.RemoveAll(g.prefix); err != nil {
			t.Fatal(err)
		}

		g.startAndWait()
		g.proxy.get("/kept")
		g.expect("kong reload", 0, "skipped "+setting+": it is ignored")
		g.admin.must("GET", "/consumers/declared", nil, 404)
		g.expect("check", 0, "ignored "+setting+":")
		if listed := g.admin.get("/clustering/problems").list("data"); len(listed) != 1 || listed[0]["check"] != "store_is_local" {
			t.Errorf("problems = %v, want only that pg_host is not used", listed)
		}
		g.stop()
		expectAllWords(t, g.proc.Output(), "ignored "+setting+":")
	})
}

func TestStartupFileUsesTheOneStore(t *testing.T) {
	t.Parallel()
	withEitherStartupSetting(t, func(t *testing.T, setting, variable string) {
		g := newGateway(t, "KONG_CLUSTER_LISTEN="+process.FreeAddress()).startAndWait()
		g.admin.must("POST", "/consumers", form("username", "written"), 201)
		g.admin.must("POST", "/services", form("name", "s", "url", newEcho(t, "up").URL), 201)
		revision := g.admin.must("POST", "/services/s/routes", form("paths[]", "/kept"), 201).header.Get("X-Sluice-Revision")
		node := newGateway(t, "KONG_ROLE=data_plane", "SLUICE_JOIN="+filepath.Join(g.prefix, "join.token")).startAndWait()
		node.await("/kept", 200)
		g.stop()

		withoutFile := slices.Clip(g.env)
		g.env = append(withoutFile, variable)
		for _, command := range []string{"check", "start"} {
			g.expect(command, 1, setting, "consumers: 1, routes: 1, services: 1", "database = off", "database = postgres")
		}

		for _, env := range [][]string{{variable, "KONG_DATABASE=off"}, {variable}} {
			g.env = slices.Concat(withoutFile, env)
			g.startAndWait()
			g.admin.get("/consumers/declared")
			g.admin.must("GET", "/consumers/written", nil, 404)
			g.admin.must("POST", "/consumers", form("username", "lost"), 405)
			node.await("/kept", 404)
			g.expect("check", 0)
			g.stop()
		}
		g.expect("config show database", 0, "database = off", setting)

		g.env = withoutFile
		g.startAndWait()
		g.admin.must("GET", "/consumers/written", nil, 404)
		g.expect("rollback --yes --include-consumers "+revision, 0)
		g.admin.get("/consumers/written")
		node.await("/kept", 200)
	})
}

// The last release runs a startup file on a copy of the store, and knows no mark.
func TestUpgradeFromReleaseWithAStartupFile(t *testing.T) {
	release := releaseBinaries(t)
	backend := newEcho(t, "up").URL
	file := filepath.Join(t.TempDir(), "kong.yaml")
	keep := func(keys []string) {
		saveText(t, file, fmt.Sprintf(`{_format_version: "3.0", services: [{name: s, url: %q, routes: [{name: r, paths: [/]}]}],
			plugins: [{name: key-auth}], consumers: [{username: ann, keyauth_credentials: [{key: %s}]}]}`, backend, strings.Join(keys, "}, {key: ")))
	}
	keys := []string{"a", "b", "c", "d", "e"}
	keep(keys)
	c := newClusterWithBinaries(t, release, 1, "--declarative_config", file)

	// Each start revokes a key, and none follows a downgrade.
	for i, dir := range []string{"", release, "", release} {
		c.control.stop()
		keep(keys[i+1:])
		c.startControlFrom(dir)
		eventually(t, waitTimeout, func() error { return c.nodes[0].try("GET", "/?apikey="+keys[i], nil).checkStatus(401) }, c.control)
		c.nodes[0].get("/?apikey=e")
	}
}

func TestStartupFileSeedsAPrefixWithoutAStore(t *testing.T) {
	t.Parallel()
	g := newGateway(t, "KONG_DECLARATIVE_CONFIG_STRING="+startupDocument).startAndWait()
	g.stop()
	g.env = append(g.env, "KONG_DATABASE=postgres")
	g.startAndWait()
	g.admin.get("/consumers/declared")
	g.admin.must("POST", "/consumers", form("username", "written"), 201, waitForAll)
}
