package e2e

import (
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

// startedOnACopy returns a running gateway whose store has the consumer "written" and the admin token "old". Its startup
// file, the last of its variables, is at the returned path.
func startedOnACopy(t *testing.T) (g *gateway, file string) {
	t.Helper()
	g = newGateway(t).startAndWait()
	g.admin.must("POST", "/consumers", form("username", "written"), 201)
	g.expect("admin-token create old role=admin", 0)
	g.stop()

	file = saveText(t, filepath.Join(t.TempDir(), "kong.yaml"), startupDocument)
	g.env = append(g.env, "KONG_DECLARATIVE_CONFIG="+file)
	return g.startAndWait(), file
}

func TestReturnFromAStartupFileKeepsRevocations(t *testing.T) {
	t.Parallel()
	g, file := startedOnACopy(t)
	g.expect("admin-token revoke old", 0)
	token := headers{"Kong-Admin-Token", strings.Fields(g.expect("admin-token create new role=admin", 0))[0]}
	saveText(t, file, `{_format_version: "3.0"}`)
	g.expect("reload", 0)
	g.stop()

	g.env = g.env[:len(g.env)-1]
	g.expect("check", 1, "give the file again")
	g.expect("start", 1, "give the file again")

	g.env = append(g.env, "KONG_DATABASE=postgres", "KONG_ENFORCE_RBAC=on")
	g.startAndWait()
	g.admin.get("/consumers/written", token)
	g.admin.get("/admin-tokens/new", token)
	g.admin.must("GET", "/admin-tokens/old", nil, 404, token)
}

func TestStartWithoutAnUnchangedFileReturnsToTheStore(t *testing.T) {
	t.Parallel()
	g, _ := startedOnACopy(t)
	g.stop()
	g.env = g.env[:len(g.env)-1]
	g.startAndWait().admin.get("/consumers/written")
}

// The last release opens the original, as a prefix without the copy does.
func TestCopyEndsWhenTheOriginalIsUsed(t *testing.T) {
	t.Parallel()
	g, _ := startedOnACopy(t)
	g.stop()

	other := newGateway(t)
	g.script("mkdir " + other.prefix + "; mv " + g.prefix + "/sluice.db " + other.prefix)
	other.expect("admin-token revoke old", 0)
	g.script("mv " + other.prefix + "/sluice.db " + g.prefix)

	g.expect("admin-token create new role=admin", 0)
	g.startAndWait().admin.must("GET", "/admin-tokens/old", nil, 404)
	g.admin.get("/admin-tokens/new")
}

func TestDowngradeHandsOverTheAdminsOfTheCopy(t *testing.T) {
	t.Parallel()
	g, _ := startedOnACopy(t)
	g.expect("admin-token revoke old", 0)
	g.expect("downgrade --dry-run", 0, "stop the gateway")
	g.expect("downgrade", 1, "stop the gateway")
	g.stop()
	g.expect("downgrade", 0, "can open the store")

	other := newGateway(t)
	g.script("mkdir " + other.prefix + "; mv " + g.prefix + "/sluice.db " + other.prefix)
	other.expect("admin-token revoke old", 1)
}

func TestEncryptionKeyAppliesToTheOriginalToo(t *testing.T) {
	t.Parallel()
	g, _ := startedOnACopy(t)
	g.expect("admin-token revoke old", 0)
	first, second := strings.Repeat("1", 64), strings.Repeat("2", 64)
	withFile := slices.Clip(g.env)
	for _, keys := range [][]string{
		{"SLUICE_STORE_ENCRYPTION_KEY=" + first},
		{"SLUICE_STORE_ENCRYPTION_KEY=" + second, "SLUICE_STORE_ENCRYPTION_KEY_PREVIOUS=" + first, "KONG_DATABASE=off"},
		{"SLUICE_STORE_ENCRYPTION_KEY=" + second, "KONG_DATABASE=postgres"},
	} {
		g.stop()
		g.env = append(withFile, keys...)
		g.startAndWait().admin.must("GET", "/admin-tokens/old", nil, 404)
		g.script("if grep -q written " + g.prefix + "/sluice.db*; then exit 1; fi")
	}
	g.admin.get("/consumers/written")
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
