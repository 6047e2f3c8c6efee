package gateway

import (
	"net/http"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (g *testGateway) teamToken(role string) string {
	return schema.GetString(g.mustWrite(http.MethodPost, "/admin-tokens", `{"name":"`+role+`","role":"`+role+`","workspace":"team"}`), "token")
}

func TestRollbackCommand(t *testing.T) {
	g := startGateway(t, plugins.Bundled())
	g.create(`/workspaces {"name":"team"}`, `/team/services {"name":"own","host":"h"}`, `/services {"name":"other","host":"h"}`)
	editor := g.teamToken("editor")
	g.wantCommand(rootToken, "rollback", 1, "- delete service other\n0 to create, 0 to update, 1 to delete.")
	g.wantCommand(rootToken, "rollback 0", 1, "answer y, or pass --yes")
	g.wantCommand(rootToken, "rollback --yes last", 2, "REVISION")
	g.wantCommand(rootToken, "rollback --yes 99", 1, "revision")
	g.wantCommand(g.teamToken("read-only"), "rollback --yes", 1, "do not have permissions")
	g.wantCommand(editor, "rollback --yes", 0, "- delete service own (workspace team)\n0 to create, 0 to update, 1 to delete.\nApplied revision")
	g.wantCommand(rootToken, "dump", 0, "name: other")
	g.wantCommand(editor, "rollback --yes --json", 0, `"applied": 1`)
	g.wantCommand(editor, "dump", 0, "name: own")
}

func TestHistoryCommand(t *testing.T) {
	g := startGateway(t, plugins.Bundled())
	g.create(`/workspaces {"name":"team"}`, `/team/services {"name":"own","host":"h"}`, `/services {"name":"other","host":"h"}`)
	g.wantCommand(rootToken, "history", 0, "create service own")
	g.wantCommand(rootToken, "history --limit 1 --json", 0, `"name": "other"`)
	g.wantCommand(rootToken, "history --limit 1 --search own", 0, "create service own")
	g.wantCommand(g.teamToken("read-only"), "history --limit 1", 0, "create service own")
	g.wantCommand(rootToken, "history --limit 0", 2, "--limit")
}

func TestPurgeCommand(t *testing.T) {
	g := startGateway(t, plugins.Bundled())
	g.create(`/workspaces {"name":"team"}`, `/team/routes {"name":"own","paths":["/own"]}`)
	other := schema.GetString(g.mustWrite(http.MethodPost, "/routes", `{"paths":["/other"]}`), "id")
	editor := g.teamToken("editor")
	g.wantCommand(editor, "purge --route own", 0, "Purged proxy-cache.\nPurged proxy-cache-advanced.\n")
	g.wantCommand(editor, "purge --route "+other, 1, "not found in workspace team")
	g.wantCommand(editor, "purge --tag a --workspace default", 1, "do not have permissions")
	g.wantCommand(g.teamToken("read-only"), "purge --tag a", 1, "do not have permissions")
	g.wantCommand(editor, "purge", 2, "either --all")
	g.wantCommand(editor, "purge --all --tag a", 2, "either --all")
	g.wantCommand(editor, "purge --route own --tag=", 2, "--tag is empty")
	g.wantCommand(editor, "purge --tag a --tag b", 1, "tag: given more than once")
	g.wantCommand(editor, "purge --route own --prefix "+t.TempDir(), 2, "--path-prefix")
	g.wantCommand(editor, "purge --all --cache cors", 2, "--cache")
}
