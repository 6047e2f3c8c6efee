package ops

import (
	"fmt"
	"io"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/shared/dial"
)

func TestSyncTellsMissingWorkspaceFromMissingEndpoint(t *testing.T) {
	t.Parallel()
	for response, want := range map[string]string{
		`404 {"message":"Workspace 'team' not found"}`: "Workspace 'team' not found",
		`404 {"message":"Not found"}`:                  errNoSync.Error(),
		`404 page not found`:                           errNoSync.Error(),
	} {
		transport := dial.NewTransport(0)
		transport.RegisterProtocol("script", &scriptedResponses{[]string{response}})
		client := local.NewClient(transport, "script://gateway", nil)
		client.Workspace = "team"
		a := Apply{Sync: Sync{Client: client, Paths: []string{t.TempDir()}, Out: io.Discard, Messages: io.Discard}}
		saveFile(t, a, "routes")
		_, diffErr := a.Diff(t.Context())
		dumpErr := a.Dump(t.Context(), "-", false)
		if fmt.Sprint(diffErr) != want || fmt.Sprint(dumpErr) != want {
			t.Errorf("%s: Diff() = %v and Dump() = %v, want %q", response, diffErr, dumpErr, want)
		}
	}
}
