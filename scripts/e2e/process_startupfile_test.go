package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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
		g := newGateway(t, variable, "SLUICE_PREFIX="+t.TempDir(),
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

func TestStartupFileWarnsThatItUndoesWrites(t *testing.T) {
	t.Parallel()
	withEitherStartupSetting(t, func(t *testing.T, setting, variable string) {
		warning := "the next start loads " + setting + " again"
		other := saveText(t, filepath.Join(t.TempDir(), "other.yaml"), `{_format_version: "3.0", services: [{name: s, host: s.test}]}`)
		g := newGateway(t, variable)
		g.expect("config db_import "+other, 0, warning)
		g.startAndWait()
		if listed := g.admin.get("/clustering/problems").list("data"); len(listed) > 0 {
			t.Errorf("problems before a write = %v, want none", listed)
		}
		g.expect("diff --admin-url "+g.admin.base+" "+other, 0, warning)
		g.expect("config db_import "+other, 0, warning)
		g.expect("migrate --from "+other, 0, warning)
		written := g.admin.must("POST", "/consumers", form("username", "written"), 201)
		expectAllWords(t, written.header.Get("X-Sluice-Warning"), warning)
		expectAllWords(t, g.admin.must("DELETE", "/consumers/declared", nil, 204).header.Get("X-Sluice-Warning"), warning)
		awaitEqual(t, "the problem's presence", true, func() any {
			listed := string(g.admin.get("/clustering/problems").body)
			return strings.Contains(listed, "start_undoes_writes") && strings.Contains(listed, setting)
		})

		g.expect("reload", 0, "skipped "+setting+":", "only a start loads it")
		g.expect("check", 0, "deletes stored entities", written.text("id"))
		g.admin.get("/consumers/written")
		g.stop()

		g.startAndWait()
		g.admin.get("/consumers/declared")
		g.admin.must("GET", "/consumers/written", nil, 404)
		g.stop()
		expectAllWords(t, g.proc.Output(), "deletes stored entities", "kind=consumers count=1", written.text("id"))
	})
}
