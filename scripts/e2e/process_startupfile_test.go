package e2e

import (
	"os"
	"path/filepath"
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

func TestStartupFileRefusesWritesAndLeavesTheStore(t *testing.T) {
	t.Parallel()
	withEitherStartupSetting(t, func(t *testing.T, setting, variable string) {
		g := newGateway(t, "KONG_CLUSTER_LISTEN="+process.FreeAddress()).startAndWait()
		g.admin.must("POST", "/consumers", form("username", "written"), 201)
		g.admin.must("POST", "/services", form("name", "s", "url", newEcho(t, "up").URL), 201)
		g.admin.must("POST", "/services/s/routes", form("paths[]", "/kept"), 201)
		node := newGateway(t, "KONG_ROLE=data_plane", "SLUICE_JOIN="+filepath.Join(g.prefix, "join.token")).startAndWait()
		node.await("/kept", 200)
		g.stop()
		readStore := func() string {
			content, err := os.ReadFile(filepath.Join(g.prefix, "sluice.db"))
			if err != nil {
				t.Fatal(err)
			}
			return string(content)
		}
		before := readStore()

		g.env = append(g.env, variable)
		for range 2 {
			g.startAndWait()
			g.admin.get("/consumers/declared")
			g.admin.must("GET", "/consumers/written", nil, 404)
			g.admin.must("POST", "/consumers", form("username", "lost"), 405)
			node.await("/kept", 404)
			g.expect("check", 0)
			g.stop()
		}
		g.expect("config show database", 0, "database = off", setting)
		if readStore() != before {
			t.Error("the store has changed")
		}

		g.env = append(g.env, "KONG_DATABASE=postgres")
		g.startAndWait()
		g.admin.get("/consumers/written")
		g.admin.must("GET", "/consumers/declared", nil, 404)
		g.await("/kept", 200)
		node.await("/kept", 200)
		g.admin.must("POST", "/consumers", form("username", "later"), 201, waitForAll)
	})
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
