package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// buildFaulty builds both planes with the plugin in testdata/faulty, once.
var buildFaulty = sync.OnceValues(func() (string, error) {
	dir := filepath.Join(buildDir, "faulty")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	return dir, buildExample("faulty", dir)
})

func faultyBinaries(t *testing.T) string {
	t.Helper()
	dir, err := buildFaulty()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// If the control plane accepts a plugin that the node cannot build, the node holds back (does not
// apply) only that plugin. It reports why, logs the error once, and applies later changes.
func TestUnbuildablePluginIsHeldBack(t *testing.T) {
	t.Parallel()
	c := newClusterWithBinaries(t, faultyBinaries(t), 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	c.addService("other", up.URL, "/other")
	traffic := n.startTraffic(t, "/one", "up")

	for where, reason := range map[string]string{"error": "is nothing for this node", "build": "panic"} {
		id := c.must("POST", "/services/other/plugins", object{"name": "faulty", "config": object{"where": where}}, 201).text("id")
		c.awaitOneHeldBack(n, "faulty", "omitted", reason)
		c.must("POST", "/services/one/routes", form("paths[]", "/during-"+where), 201, waitForAll)
		n.get("/during-" + where)
		n.get("/other")

		// A new route that the plugin would cover returns 503 instead of being served without the
		// plugin.
		c.must("POST", "/services/other/routes", form("paths[]", "/new-"+where), 201, waitForAll)
		n.must("GET", "/new-"+where, nil, 503)
		c.awaitOneHeldBack(n, "faulty", "blocking", reason)
		if times := strings.Count(n.proc.Output(), "entity held back: kind=plugins id="+id); times != 1 {
			t.Errorf("%s: it was logged %d times", where, times)
		}

		c.must("DELETE", "/plugins/"+id, nil, 204)
		c.awaitNoneHeldBack(n)
		n.get("/new-" + where)
		c.must("POST", "/services/one/routes", form("paths[]", "/after-"+where), 201)
		n.awaitRoute("/after-" + where)
	}

	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// A plugin that panics under traffic fails only the requests that it handles, and the panic is logged.
func TestPluginPanic(t *testing.T) {
	t.Parallel()
	c := newClusterWithBinaries(t, faultyBinaries(t), 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	c.addService("other", up.URL, "/other")
	traffic := n.startTraffic(t, "/one", "up")
	pid := n.proc.PID()

	for _, where := range []string{"access", "header_filter", "log"} {
		r := c.must("POST", "/services/other/plugins", object{"name": "faulty", "config": object{"where": where}}, 201, waitForAll)
		for range 50 {
			got := n.try("GET", "/other", nil)
			if want := map[bool]int{true: 200, false: 500}[where == "log"]; got.status != want || got.err != nil {
				t.Fatalf("panic in %s: %d %s %v", where, got.status, got.body, got.err)
			}
		}
		c.must("DELETE", "/plugins/"+r.text("id"), nil, 204, waitForAll)
		n.get("/other")
	}

	traffic.stopAndCheck()
	n.awaitOutput("faulty was told to")
	if n.proc.PID() != pid {
		t.Error("the panic restarted the node")
	}
	if r := n.status.get("/metrics"); !strings.Contains(string(r.body), "panics") {
		t.Errorf("no metric tells of panics")
	}
	c.awaitEqualRootHashes()
}

// Large entities and large snapshots arrive intact.
func TestLargeEntities(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")

	// 3 MB that compress poorly.
	large := incompressibleText(3 << 20)
	c.must("POST", "/services", object{"name": "large", "host": "h"}, 201)
	c.must("POST", "/services/large/routes", form("paths[]", "/large"), 201)
	c.must("POST", "/services/large/plugins", object{
		"name":   "request-termination",
		"config": object{"status_code": 200, "body": large, "content_type": "text/plain"},
	}, 201, waitForAll)
	if got := n.get("/large"); string(got.body) != large {
		t.Errorf("%d bytes arrived of %d", len(got.body), len(large))
	}

	// More than 20 MB in total, for a node that joins later and one that starts from its cache.
	for i := range 7 {
		c.must("POST", "/services", object{"name": fmt.Sprintf("large%d", i), "host": "h"}, 201)
		c.must("POST", fmt.Sprintf("/services/large%d/plugins", i), object{
			"name":   "request-termination",
			"config": object{"status_code": 200, "body": incompressibleText(3 << 20)},
		}, 201)
	}
	late := c.addNode()
	if got := late.get("/large"); string(got.body) != large {
		t.Errorf("%d bytes arrived at the later node of %d", len(got.body), len(large))
	}

	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
	eventually(t, waitTimeout, func() error {
		row := c.listNodes()["node2"]
		if fmt.Sprint(row["persisted"]) != fmt.Sprint(row["position"]) {
			return fmt.Errorf("the later node has %v on disk of %v", row["persisted"], row["position"])
		}
		return nil
	})

	c.control.kill()
	late.kill()
	late.start()
	late.awaitReady()
	if got := late.get("/large"); string(got.body) != large {
		t.Errorf("%d bytes are served from disk of %d", len(got.body), len(large))
	}
}

// incompressibleText returns size bytes of pseudo-random text.
func incompressibleText(size int) string {
	b := make([]byte, size)
	x := uint64(88172645463325252)
	for i := range b {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		b[i] = 'a' + byte(x%26)
	}
	return string(b)
}

// As in Kong, a service cannot be deleted while it has routes, but a document without it removes it and
// its thousands of routes. A cascading delete is a single revision.
func TestCascadingDelete(t *testing.T) {
	t.Parallel()
	const many = 5000
	c := newCluster(t, 2)
	up := newEcho(t, "up")

	routes := make([]object, many)
	for i := range routes {
		routes[i] = object{"name": fmt.Sprintf("r%d", i), "paths": []string{fmt.Sprintf("/many%d", i)}}
	}
	keys := make([]object, many)
	for i := range keys {
		keys[i] = object{"key": fmt.Sprintf("key%d", i)}
	}
	kept := object{"name": "one", "url": up.URL, "routes": []object{{"name": "one", "paths": []string{"/one"}}}}
	document := object{
		"_format_version": "3.0", "services": []object{kept, {"name": "large", "url": up.URL, "routes": routes}},
		"consumers": []object{{"username": "holder", "keyauth_credentials": keys}},
	}

	c.must("POST", "/config", document, 201)
	for _, n := range c.nodes {
		n.awaitRoute("/many4999")
	}

	traffic := c.nodes[0].startTraffic(t, "/one", "up")
	c.must("DELETE", "/services/large", nil, 400)
	c.nodes[0].get("/many4999")

	before := c.must("PATCH", "/services/one", object{"retries": 4}, 200).header.Get("X-Sluice-Revision")
	after := c.must("DELETE", "/consumers/holder", nil, 204, waitForAll).header.Get("X-Sluice-Revision")
	if a, b := parseInt(before), parseInt(after); b != a+1 {
		t.Errorf("a consumer with %d credentials took revisions %d to %d", many, a, b)
	}
	c.must("GET", "/key-auths/key17", nil, 404)

	c.must("POST", "/config", object{"_format_version": "3.0", "services": []object{kept}}, 201)
	for _, n := range c.nodes {
		eventually(t, waitTimeout, func() error { return n.try("GET", "/many4999", nil).checkStatus(404) }, n.program)
		n.must("GET", "/many0", nil, 404)
		n.get("/one")
	}

	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

func parseInt(text string) (n int) {
	_, _ = fmt.Sscan(text, &n)
	return n
}

// Two nodes with the same ID both receive updates and are counted, and the second is listed as a
// duplicate. It takes over the ID when the first disconnects.
func TestDuplicateNodeID(t *testing.T) {
	t.Parallel()
	const id = "5d9cd2e4-0a4f-4d3f-9c39-1f1f5f0f3a11"
	c := newCluster(t, 0)
	first := c.addNode("--node_id", id)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := first.startTraffic(t, "/one", "up")

	second := c.newNode("--node_id", id)
	second.start()
	second.awaitReady()
	if row := c.awaitStateWithin(second, waitTimeout, "applied"); row["duplicate_of"] != id || row["id"] == id ||
		!strings.Contains(fmt.Sprint(row["reason"]), "same node id") {
		t.Errorf("the second one is listed as %v", row)
	}

	if r := c.must("POST", "/services/one/routes", form("paths[]", "/first"), 201, waitForAll); r.header.Get("X-Sluice-Applied") != "2/2" {
		t.Errorf("applied by %s", r.header.Get("X-Sluice-Applied"))
	}
	first.get("/first")
	second.get("/first")
	if rows := c.listNodes(); len(rows) != 2 || rows["node1"]["state"] != "applied" || rows["node1"]["id"] != id {
		t.Errorf("listed are %v", rows)
	}

	traffic.stopAndCheck()
	first.stop()
	eventually(t, waitTimeout, func() error {
		if rows := c.get("/clustering/data-planes").list("data"); len(rows) != 1 || rows[0]["id"] != id || rows[0]["state"] != "applied" {
			return fmt.Errorf("listed are %v", rows)
		}
		return nil
	})
	second.get("/first")

	c.nodes = c.nodes[1:]
	c.awaitEqualRootHashes()
}

// A node of an older version keeps entities of kinds that it does not know. Its revision and root hash
// match the control plane's, it reports the unknown kinds, and after an upgrade it loads them from its
// cache. An older control plane likewise preserves such entities in a store written by a newer one.
func TestUnknownEntityKindsArePreserved(t *testing.T) {
	t.Parallel()
	newer := faultyBinaries(t)
	c := newClusterWithBinaries(t, newer, 1)
	n := c.newNode()
	n.dir = ""
	n.start()
	n.awaitReady()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")

	leftOut := func(want bool) {
		t.Helper()
		eventually(t, waitTimeout, func() error {
			r := n.status.try("GET", "/status", nil)
			if err := r.checkStatus(200); err != nil {
				return err
			}
			if got := fmt.Sprint(r.field("configuration", "left_out")); strings.Contains(got, "novelties") != want {
				return fmt.Errorf("the node does without %s", got)
			}
			return nil
		}, n.program)
	}

	for i := range 3 {
		if r := c.must("POST", "/novelties", form("name", fmt.Sprint("n", i)), 201, waitForAll); r.header.Get("X-Sluice-Applied") != "2/2" {
			t.Errorf("a novelty is applied by %s", r.header.Get("X-Sluice-Applied"))
		}
	}
	c.must("PATCH", "/novelties/n0", form("tags[]", "changed"), 200)
	c.must("DELETE", "/novelties/n1", nil, 204)
	c.must("POST", "/services/one/routes", form("paths[]", "/two"), 201)
	n.awaitRoute("/two")

	leftOut(true)
	if row := c.awaitStateWithin(n, waitTimeout, "applied"); !strings.Contains(fmt.Sprint(row["left_out"]), "novelties") {
		t.Errorf("the control plane lists %v", row)
	}
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()

	// Restart from the cache, first with the same binary and then with the newer one.
	c.control.stop()
	for _, dir := range []string{"", newer} {
		n.stop()
		n.dir = dir
		n.start()
		n.awaitReady()
		n.get("/two")
		leftOut(dir == "")
	}
	c.control.start()
	c.awaitAdminAPI()
	c.awaitEqualRootHashes()

	// The reverse: an older control plane with the store of a newer one.
	c.control.stop()
	c.control.dir = ""
	c.control.start()
	c.awaitAdminAPI()
	c.must("POST", "/services/one/routes", form("paths[]", "/three"), 201)
	for _, n := range c.nodes {
		n.awaitRoute("/three")
	}
	c.must("GET", "/novelties", nil, 404)
	c.awaitEqualRootHashes()

	c.control.stop()
	c.control.dir = newer
	c.control.start()
	c.awaitAdminAPI()
	if kept := c.get("/novelties").list("data"); len(kept) != 2 {
		t.Errorf("of two novelties %v are left", kept)
	}
	c.awaitEqualRootHashes()
}
