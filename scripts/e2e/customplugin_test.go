package e2e

import (
	"strings"
	"testing"
)

// TestCustomPlugin builds the example from CONTRIBUTING.md as an out-of-tree module, runs its tests and
// exercises the binaries.
func TestCustomPlugin(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	// make lint vets the plugin. Here, vet would analyze every dependency.
	if err := runGoInExample("ownplugin", dir, "test", "-vet=off", "-count=1", "./hello"); err != nil {
		t.Fatal(err)
	}
	if err := buildExample("ownplugin", dir); err != nil {
		t.Fatal(err)
	}
	c := newClusterWithBinaries(t, dir, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("greeted", up.URL, "/greeted")
	if r := c.try("POST", "/plugins", form("name", "hello", "config.greeting", "Go away")); r.status != 400 || !strings.Contains(string(r.body), "must be polite") {
		t.Errorf("an impolite config: %d %s", r.status, r.body)
	}
	// A node without the plugin keeps serving and reports that the plugin is missing.
	plain := c.newNode()
	plain.dir = ""
	plain.start()
	plain.awaitReady()
	r := c.must("POST", "/plugins", form("name", "hello", "config.greeting", "Welcome"), 201, headers{"X-Sluice-Wait", "all"})
	c.checkRefusal(r, plain)
	plain.get("/greeted")
	n.awaitHeader("/greeted", "X-Hello", "Welcome, stranger!")
	if fields := c.must("GET", "/schemas/plugins/hello", nil, 200).list("fields"); len(fields) != 2 {
		t.Errorf("the schema has the fields %v", fields)
	}
	if r := n.status.get("/metrics"); !strings.Contains(string(r.body), "hello_greetings_total ") {
		t.Errorf("the node has no metrics of hello:\n%s", r.body)
	}
}
