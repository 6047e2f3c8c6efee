package access_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestRemovingARoleKeepsTheOthers(t *testing.T) {
	f := newFixture(t)
	inTeam := f.role("team", "workspace-admin")
	f.ann.SetRole(inTeam, true)
	f.ann.SetRole(inTeam, true)
	f.ann.SetRole(f.role("default", "observer"), true)
	f.ann.SetRole(f.role("default", "admin"), false)
	f.update("default", f.saveAnn)
	f.wantWorkspaces(access.Any, "team")
	f.ann.SetRole(inTeam, false)
	f.update("default", f.saveAnn)
	f.wantWorkspaces(access.Any)
}
