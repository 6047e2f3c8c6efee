package e2e

import (
	"fmt"
	"testing"
	"time"
)

// Traffic continues when the control plane is killed, even if a data plane restarts during the outage.
func TestControlPlaneOutage(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	kept, restarted := c.nodes[0], c.nodes[1]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	before := c.listNodes()

	c.control.kill()
	for range 20 {
		kept.get("/one")
	}
	restarted.stop()
	restarted.start()
	restarted.awaitReady()
	restarted.get("/one")
	// The node also restarts from its cache after a crash.
	restarted.kill()
	restarted.start()
	restarted.awaitReady()
	restarted.get("/one")

	c.control.start()
	c.awaitAdminAPI()
	if got := c.get("/services/one").text("name"); got != "one" {
		t.Errorf("the service is %q after the restart", got)
	}
	c.must("POST", "/services/one/routes", form("name", "two", "paths[]", "/two"), 201)
	kept.awaitRoute("/two")
	restarted.awaitRoute("/two")
	eventually(t, waitTimeout, func() error {
		for name, row := range c.listNodes() {
			if row["id"] != before[name]["id"] {
				return fmt.Errorf("%s is %v now and was %v", name, row["id"], before[name]["id"])
			}
		}
		if got := len(c.listNodes()); got != 2 {
			return fmt.Errorf("%d data planes are listed", got)
		}
		return nil
	})
}

// Three data planes receive the same configuration and are listed with their sync state.
func TestFleetSync(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	for i, n := range c.nodes {
		if got := n.get("/one").echoed(t).Name; got != "up" {
			t.Errorf("node %d is answered by %q", i+1, got)
		}
	}

	eventually(t, waitTimeout, func() error {
		rows := c.listNodes()
		if len(rows) != 3 {
			return fmt.Errorf("%d data planes are listed, want 3: %v", len(rows), rows)
		}

		hashes := map[any]bool{}
		for name, row := range rows {
			for _, field := range []string{
				"id", "ip", "hostname", "version", "config_hash", "last_seen", "updated_at", "sync_status", "labels", "cert_details", "ttl",
				"position", "state", "lag",
			} {
				if _, ok := row[field]; !ok {
					return fmt.Errorf("%s has no %s: %v", name, field, row)
				}
			}
			if id, _ := row["id"].(string); !isUUID.MatchString(id) {
				return fmt.Errorf("%s has id %v", name, row["id"])
			}
			if row["sync_status"] != "normal" || row["version"] != "3.9.3" {
				return fmt.Errorf("%s has sync_status %v, version %v", name, row["sync_status"], row["version"])
			}
			if seen, _ := row["last_seen"].(float64); time.Since(time.Unix(int64(seen), 0)).Abs() > time.Minute {
				return fmt.Errorf("%s was last seen at %v", name, row["last_seen"])
			}
			hashes[row["config_hash"]] = true
		}

		if len(hashes) != 1 {
			return fmt.Errorf("config hashes differ: %v", hashes)
		}
		return nil
	})

	// A node that joins later has the full configuration as soon as it is ready.
	late := c.addNode()
	late.get("/one")
	late.stop()
	if r := c.nodes[0].try("GET", "/one", nil); r.checkStatus(200) != nil {
		t.Error(r.checkStatus(200))
	}
}
