package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// Failed requests on two nodes use none of a cluster's quota.
func TestCountedStatusesInACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.addService("up", newEcho(t, "up").URL, "/up")
	c.addService("down", "http://127.0.0.1:1", "/down")
	c.must("POST", "/plugins", form("name", "rate-limiting", "config.year", "20", "config.policy", "cluster", "config.limit_by", "ip",
		"config.counted_statuses[]", "2xx", "config.counted_statuses[]", "404"), 201, waitForAll)
	for i := range 30 {
		c.nodes[i%2].must("GET", "/down", nil, 502)
	}
	admitted := 0
	eventually(t, waitTimeout, func() error { // the other node reports its last refund in the background
		admitted += exhaustLimit(t, c.nodes[0], "/up", headers{})
		if admitted != 20 {
			return fmt.Errorf("admitted %d after 30 failures, want 20", admitted)
		}
		return nil
	})
	c.nodes[1].must("GET", "/up", nil, 429)
}

// A node that would count every status blocks the write, and is listed after an override.
func TestUpgradeFromReleaseNamesCountedStatuses(t *testing.T) {
	r := rollbackRelease(t)
	if filepath.Base(r.dir) != release050 {
		t.Skip("needs 0.5.0")
	}
	c := newCluster(t, 0)
	c.dir = r.dir
	c.addNode()
	plugin := r.newerPlugin(r.value)
	plugin["enabled"] = true
	expectAllWords(t, string(c.must("POST", "/plugins", plugin, 409).body), r.term)
	c.must("POST", "/plugins", plugin, 201, headers{"X-Sluice-Allow-Unsupported", "true"})
	eventually(t, waitTimeout, func() error {
		node := c.get("/clustering/data-planes").list("data")[0]
		if held := fmt.Sprint(node["held_back"]); !strings.Contains(held, filepath.Base(newerPath)) {
			return fmt.Errorf("held_back = %s, want the plugin", held)
		}
		return nil
	})
}

// The command must not make a running control plane of 0.5.0 delete its history to reach 0.4.0.
func TestUpgradeFromReleaseDowngradesOnline(t *testing.T) {
	r := rollbackRelease(t)
	if filepath.Base(r.dir) != release050 {
		t.Skip("needs 0.5.0")
	}
	older := rollbacks[release040]
	c := newClusterWithBinaries(t, r.dir, 0)
	c.must("PUT", newerPath, older.newerPlugin(older.value), 200)
	expectAllWords(t, c.storeCLI().must("downgrade", "--to", "0.5.0"), "Sluice 0.5.0 can open the store.")
	c.must("DELETE", newerPath, nil, 204)
	c.storeCLI().must("downgrade", "--to", "0.5.0")
	expectAllWords(t, c.storeCLI().must("downgrade", "--to", "0.4.0", "--dry-run"), "Only the history")

	// The command of 0.5.0 still leads to 0.4.0.
	c.control.stop()
	c.startControlFrom("")
	expectAllWords(t, c.storeCLI().from(r.dir).must("downgrade"), "Deleted the history. Sluice 0.4.0")
	if got := c.storeCLI().must("downgrade", "--to", "0.4.0", "--dry-run"); strings.Contains(got, "history") {
		t.Errorf("got %q, want a store of the first format", got)
	}
}
