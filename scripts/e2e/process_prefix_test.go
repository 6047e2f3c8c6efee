package e2e

import (
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func TestCommandsFindADataPlaneByItsPrefix(t *testing.T) {
	t.Parallel()
	g := newGateway(t, "KONG_CLUSTER_LISTEN="+process.FreeAddress()).startAndWait()
	node := newGateway(t, "KONG_ROLE=data_plane", "SLUICE_JOIN="+filepath.Join(g.prefix, "join.token")).startAndWait()

	shell := newGateway(t)
	shell.env = nil
	prefix := " --prefix " + node.prefix
	shell.expect("reload"+prefix, 0, "has reloaded")
	shell.expect("drain 0"+prefix, 0)
	shell.expect("health"+prefix, 1, "draining")
	shell.expect("quit"+prefix, 0, "has stopped")
	shell.expect("quit"+prefix, 1, "is not running")
	g.expect("health", 0)
}
