package problems

import (
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
)

func TestOnlyNodesOfSilentControlPlanesAreUnknown(t *testing.T) {
	t.Parallel()
	members := []cluster.Member{{Details: cluster.Details{NodeID: "up"}}, {Details: cluster.Details{NodeID: "down"}, Age: time.Minute}}
	for _, test := range []struct {
		controlPlane string
		silence      time.Duration
		want         check
	}{
		{"down", 57 * time.Second, nodeUnknown},
		{"down", 2 * time.Minute, nodeDisconnected},
		{"up", 0, nodeDisconnected},
	} {
		n := &nodelist.NodeInfo{Row: nodelist.Row{ControlPlane: test.controlPlane}, State: nodelist.Away, Missing: true, Silence: test.silence}
		if got := disconnectedNodes([]*nodelist.NodeInfo{n}, members); len(got) != 1 || check(got[0].Check) != test.want {
			t.Errorf("node of %q, silent for %v: got %v, want %s", test.controlPlane, test.silence, got, test.want)
		}
	}
}
