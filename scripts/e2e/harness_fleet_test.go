package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// listNodes returns the rows of /clustering/data-planes, keyed by each node's "name" label.
func (c *cluster) listNodes() map[string]map[string]any {
	c.t.Helper()
	out := map[string]map[string]any{}
	for _, row := range c.must("GET", "/clustering/data-planes", nil, 200).list("data") {
		labels, _ := row["labels"].(map[string]any)
		name, _ := labels["name"].(string)
		if _, twice := out[name]; twice {
			c.t.Fatalf("%s is listed twice", name)
		}
		out[name] = row
	}
	return out
}

// nodeRow returns the node's row in the list of data planes.
func (c *cluster) nodeRow(n *node) map[string]any {
	c.t.Helper()
	for _, row := range c.get("/clustering/data-planes").list("data") {
		if row["id"] == n.nodeID() {
			return row
		}
	}
	return map[string]any{}
}

// awaitState waits until the control plane lists the node in a state.
func (c *cluster) awaitState(n *node, state string) {
	c.t.Helper()
	eventually(c.t, waitTimeout, func() error {
		if got := c.nodeRow(n)["state"]; got != state {
			return fmt.Errorf("the node is %v, want %s", got, state)
		}
		return nil
	})
}

// awaitStateWithin waits until the control plane lists the node in a state, and returns its row.
func (c *cluster) awaitStateWithin(n *node, within time.Duration, state string) map[string]any {
	c.t.Helper()
	var row map[string]any
	name := strings.TrimPrefix(n.label, "name:")
	eventually(c.t, within, func() error {
		if row = c.listNodes()[name]; row["state"] != state {
			return fmt.Errorf("%s is %v, not %s", name, row["state"], state)
		}
		return nil
	})
	return row
}

// awaitEqualRootHashes waits until all connected nodes have the same configuration root hash as the control
// plane.
func (c *cluster) awaitEqualRootHashes() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*waitTimeout)
	defer cancel()

	err := process.Poll(ctx, func() error {
		root := ""
		for i, n := range c.nodes {
			r := n.status.try("GET", "/status", nil)
			if err := r.checkStatus(200); err != nil {
				return fmt.Errorf("node %d: %w", i+1, err)
			}
			at, head := r.text("configuration", "position", "root"), r.text("configuration", "head", "root")
			switch {
			case at == "" || at != head:
				return fmt.Errorf("node %d serves %s and the head is %s", i+1, at, head)
			case root != "" && root != at:
				return fmt.Errorf("node %d serves %s, another one %s", i+1, at, root)
			}
			root = at
		}

		listed := map[string]bool{}
		for _, row := range c.get("/clustering/data-planes").list("data") {
			// A node that restarts behind a stalled link is listed twice until its old session expires.
			name := fmt.Sprint(row["labels"])
			if listed[name] {
				return fmt.Errorf("%s is listed twice", name)
			}
			listed[name] = true

			position, _ := row["position"].(map[string]any)
			if row["state"] != "applied" || row["lag"] != 0.0 || root != "" && position["root"] != root {
				return fmt.Errorf("%s is %v with a lag of %v at %v", name, row["state"], row["lag"], position["root"])
			}
		}
		return nil
	}, c.control.proc)
	if err != nil {
		c.t.Fatalf("the roots do not become equal: %v", err)
	}
}

// awaitHeldBack waits until the node has the newest revision and check accepts the list of entities
// that the node could not apply. It checks both the node's own list and the control plane's copy.
func (c *cluster) awaitHeldBack(n *node, check func(held []any) bool) {
	c.t.Helper()
	eventually(c.t, waitTimeout, func() error {
		status := n.status.try("GET", "/status", nil)
		if err := status.checkStatus(200); err != nil {
			return err
		}
		row := c.nodeRow(n)
		listed, _ := row["held_back"].([]any)
		own, _ := status.field("configuration", "held_back").([]any)
		if row["state"] != "applied" || row["lag"] != 0.0 || row["refused"] != nil || status.field("configuration", "refused") != nil ||
			status.field("control_plane", "connected") != true || len(own) != len(listed) || !check(own) || !check(listed) {
			return fmt.Errorf("the control plane lists %v\nthe node reports %s", row, status.body)
		}
		return nil
	}, n.program)
}

// awaitOneHeldBack waits until there is exactly one entity that the node could not apply, and returns
// it. The reported reason must contain all texts. Routes that are listed only because they depend on
// that entity are ignored.
func (c *cluster) awaitOneHeldBack(n *node, name, outcome string, texts ...string) (entity map[string]any) {
	c.t.Helper()
	c.awaitHeldBack(n, func(held []any) bool {
		held = slices.DeleteFunc(held, func(e any) bool { return strings.Contains(fmt.Sprint(e), "it depends on plugins "+name) })
		if len(held) != 1 {
			return false
		}
		entity, _ = held[0].(map[string]any)
		for _, text := range texts {
			if !strings.Contains(fmt.Sprint(entity["message"]), text) {
				return false
			}
		}
		got, _ := entity["name"].(string)
		return got == name && entity["outcome"] == outcome
	})
	return entity
}

func (c *cluster) awaitNoneHeldBack(n *node) {
	c.t.Helper()
	c.awaitHeldBack(n, func(held []any) bool { return len(held) == 0 })
}

// controlPlaneField returns a field of other's row in c's list of control planes.
func (c *cluster) controlPlaneField(other *cluster, field string) any {
	c.t.Helper()
	for _, row := range c.get("/clustering/control-planes").list("data") {
		if row["cluster_address"] == other.clusterAddress {
			return row[field]
		}
	}
	return nil
}

func (c *cluster) awaitLeadership() {
	c.t.Helper()
	awaitEqual(c.t, "leader", true, func() any { return c.controlPlaneField(c, "leader") })
}

// awaitDisconnected waits until the node reports that it is disconnected, with an error that contains
// reason.
func (n *node) awaitDisconnected(within time.Duration, reason string) {
	n.program.t.Helper()
	eventually(n.program.t, within, func() error {
		r := n.status.try("GET", "/status", nil)
		if err := r.checkStatus(200); err != nil {
			return err
		}
		if reported := r.text("control_plane", "error"); r.field("control_plane", "connected") != false ||
			reported == "" || !strings.Contains(reported, reason) {
			return fmt.Errorf("the link is %v", r.field("control_plane"))
		}
		return nil
	}, n.program)
}

// peerFlags returns the flags that make a node discover the peer at a loopback address through DNS.
func peerFlags(t *testing.T, address string) []string {
	t.Helper()
	hosts := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, []byte("127.0.0.1 peers.test\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--dns_hostsfile", hosts, "--cluster_peers", strings.Replace(address, "127.0.0.1", "peers.test", 1)}
}

// awaitSavedRevocations waits until the node's revocation list on disk contains text or, if want is
// false, does not contain it.
func (n *node) awaitSavedRevocations(text string, want bool) {
	n.program.t.Helper()
	awaitEqual(n.program.t, "the revocation list has "+text, want, func() any {
		list, _ := os.ReadFile(filepath.Join(n.prefix, "cluster-revocations.json"))
		return strings.Contains(string(list), text)
	})
}
