package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

// nodeStatusCodes lists each node's response status.
func nodeStatusCodes(nodes []*node, path string) string {
	var out []int
	for _, n := range nodes {
		out = append(out, n.try("GET", path, nil).status)
	}
	return fmt.Sprint(out)
}

// startLoadOnNodes sends up to 50 requests per second to each node and path. The function that it returns
// stops the load and counts the nodes that failed a request.
func startLoadOnNodes(t *testing.T, nodes []*node, paths ...string) func() int {
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	var failed sync.Map
	for _, n := range nodes {
		// Several slow clients keep up the rate that the gates need, even when responses are slow.
		for _, path := range slices.Repeat(paths, 5) {
			work.Go(func() {
				for ; ctx.Err() == nil; sleepContext(ctx, 100*time.Millisecond) {
					if n.try("GET", path, nil).checkStatus(200) != nil {
						failed.Store(n, true)
					}
				}
			})
		}
	}
	return func() (count int) {
		cancel()
		work.Wait()
		failed.Range(func(_, _ any) bool { count++; return true })
		return count
	}
}

func TestRolloutGates(t *testing.T) {
	t.Parallel()
	c, up := newCluster(t, 4), newEcho(t, "up")
	c.addService("busy", up.URL, "/busy")
	c.addService("other", up.URL, "/other")
	for _, mistake := range []struct {
		gate, method, path string
		body               object
	}{
		{"5xx", "PATCH", "/services/busy", object{"url": "http://" + deadAddress()}},
		{"no_route_404", "DELETE", "/routes/busy", nil},
		{"401_403", "POST", "/routes/busy/plugins", object{"name": "key-auth"}},
	} {
		stop := startLoadOnNodes(t, c.nodes, "/busy", "/other")
		r := c.awaitRollout(c.startRollout(mistake.method, mistake.path, mistake.body, object{"percent": 25, "bake_seconds": longBake}), "rolled_back")
		took := r.number("finished_at") - r.number("created_at")
		t.Logf("rolled back after %.1f s: %s", took, r.text("reason"))
		if touched := stop(); touched != 1 || !strings.Contains(r.text("reason"), "gate "+mistake.gate) {
			t.Errorf("%s: %d nodes failed requests for %.1f s: %s", mistake.gate, touched, took, r.body)
		}
		awaitEqual(t, "after the rollback", "[200 200 200 200]", func() any { return nodeStatusCodes(c.nodes, "/busy") })
	}

	stop, file := startLoadOnNodes(t, c.nodes, "/busy", "/other"), filepath.Join(t.TempDir(), "rollout.json")
	if err := os.WriteFile(file, []byte(`{"operations": [{"method": "PATCH", "path": "/routes/busy", "body": {"paths": ["/busy", "/new"]}}],
		"stages": [{"percent": 25, "bake_seconds": 2}, {"percent": 100, "bake_seconds": 2}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Log(c.cli().must("rollout", "start", "--wait", file))
	c.awaitEqualRootHashes()
	if failed, got := stop(), nodeStatusCodes(c.nodes, "/new"); failed != 0 || got != "[200 200 200 200]" {
		t.Errorf("a harmless rollout: %d nodes failed requests, the new path has %s", failed, got)
	}
}

func TestRolloutWithUnresponsiveUpstream(t *testing.T) {
	t.Parallel()
	unresponsive, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, which are never read
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 2)
	c.addService("api", newEcho(t, "up").URL, "/api")
	stop := startLoadOnNodes(t, c.nodes, "/api")
	defer func() { _ = unresponsive.Close(); stop() }()
	r := c.startRollout("PATCH", "/services/api", object{"url": "http://" + unresponsive.Addr().String()}, object{"percent": 50, "bake_seconds": longBake})
	got := c.awaitRollout(r, "rolled_back")
	took := got.number("finished_at") - got.number("created_at")
	t.Logf("rolled back after %.1f s: %s", took, got.text("reason"))
	if !strings.Contains(got.text("reason"), "gate p99 failed on route api: no response") {
		t.Errorf("rolled back after %.1f s: %s", took, got.body)
	}
}

func TestRolloutThatCrashesCanaryNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	canary := c.nodes[0]
	r := c.startRollout("PUT", "/consumers/c", object{}, object{"labels": object{"name": "node1"}})
	canary.stop()
	canary.start()
	c.awaitState(canary, "applied")
	if got := fmt.Sprint(c.nodeRow(canary)["left_out"]); got != "[]" {
		t.Errorf("the staged node skips %s, want nothing", got)
	}
	wantSubset(t, "after a clean restart", c.get(r).text("evidence", "verdict"), "insufficient")
	canary.kill()
	canary.start()
	if reason := c.awaitRollout(r, "rolled_back").text("reason"); !strings.Contains(reason, "gate lost_nodes failed: 1 of 1 nodes") {
		t.Errorf("rolled back for %q", reason)
	}
	c.awaitEqualRootHashes()
}

func TestRolloutWithConcurrentWrites(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	canary := c.addNode("--plugins", "key-auth")
	c.addService("api", newEcho(t, "up").URL, "/api")
	c.must("POST", "/routes/api/plugins", object{"name": "key-auth"}, 201)
	c.must("PUT", "/consumers/c", object{}, 200)
	c.must("POST", "/consumers/c/key-auth", object{"key": "old"}, 201)
	expect := func(path, want string) {
		t.Helper()
		if got := nodeStatusCodes(c.nodes, path); got != want {
			t.Fatalf("%s: got %s, want %s", path, got, want)
		}
	}
	stage := object{"labels": object{"name": "node2"}, "bake_seconds": 1}
	r := c.startRollout("POST", "/services/api/routes", object{"paths": []string{"/new"}}, stage)
	id := strings.TrimPrefix(r, "/rollouts/")
	expect("/new", "[404 200]")
	c.must("DELETE", "/key-auths/old", nil, 204, waitForAll)
	expect("/api?apikey=old", "[401 401]")
	c.addNode("--cluster_dp_labels", "name:joined")
	if reason := c.awaitRollout(r, "paused").text("reason"); !strings.Contains(reason, "too little traffic") {
		t.Errorf("paused for %q", reason)
	}

	c.control.kill()
	canary.stop()
	canary.start()
	canary.awaitReady()
	c.control.start()
	c.awaitAdminAPI()
	awaitEqual(t, "reconnected", "3/3", func() any { return c.writeAndGetAppliedCount("all") })
	c.must("POST", "/consumers/c/key-auth", object{"key": "new"}, 201, waitForAll)
	c.awaitState(canary, "applied")
	expect("/new", "[404 200 404]")
	if log := canary.proc.Output(); strings.Contains(strings.ToLower(log), "repair") || c.nodeRow(canary)["rollout"] != id {
		t.Errorf("the node left its stage: %v\n%s", c.nodeRow(canary), log)
	}
	for _, step := range [][2]string{{"resume", "running"}, {"pause", "paused"}, {"abort", "rolled_back"}, {"status", "aborted by command line"}} {
		if out := c.cli().must("rollout", step[0], id); !strings.Contains(out, step[1]) {
			t.Errorf("rollout %s: %s", step[0], out)
		}
	}
	c.writeAndGetAppliedCount("all")
	expect("/new", "[404 404 404]")
	expect("/api?apikey=old", "[401 401 401]")
	expect("/api?apikey=new", "[200 200 200]")

	c.awaitRollout(c.startRollout("POST", "/plugins", object{"name": "cors"}, stage), "rolled_back")
	if out := c.cli().must("rollout", "list"); !strings.Contains(out, "gate rejected_config failed") {
		t.Errorf("rollout list: %s", out)
	}
	c.awaitState(canary, "applied")

	// The rollout and a concurrent write both delete the key. It stays deleted when aborting the
	// rollout restores the consumer.
	r = c.startRollout("DELETE", "/consumers/c", nil, stage)
	expect("/api?apikey=new", "[200 401 200]")
	c.must("DELETE", "/key-auths/new", nil, 204, waitForAll)
	c.must("POST", r+"/abort", nil, 200, waitForAll)
	expect("/api?apikey=new", "[401 401 401]")
	if log := c.control.proc.Output(); strings.Contains(log, "diverge") {
		t.Errorf("a staged root was wrong:\n%s", log)
	}
}

func TestRolloutSurvivesFailover(t *testing.T) {
	t.Parallel()
	url := postgrestest.New(t).URL()
	a := newCluster(t, 0, "--store_url", url)
	a.awaitLeadership()
	b := newCluster(t, 0, "--store_url", url)
	nodes := []*node{b.addNode("--cluster_control_plane", a.clusterAddress+","+b.clusterAddress), b.addNode()}
	b.addService("api", newEcho(t, "up").URL, "/api")
	a.awaitState(nodes[1], "applied")

	// The leader evaluates the gates for a node of another control plane.
	stop := startLoadOnNodes(t, nodes, "/api")
	b.awaitRollout(b.startRollout("DELETE", "/routes/api", nil, object{"labels": object{"name": "node2"}}), "rolled_back")
	stop()
	b.writeAndGetAppliedCount("all")

	stop = startLoadOnNodes(t, nodes, "/api")
	r := a.startRollout("PATCH", "/routes/api", object{"paths": []string{"/api", "/new"}}, object{"labels": object{"name": "node1"}, "bake_seconds": 3})
	a.control.kill()
	stopNew := startLoadOnNodes(t, nodes[:1], "/new")
	b.must("DELETE", "/routes/api", nil, 409)
	nodes[1].must("GET", "/new", nil, 404)
	b.awaitRollout(r, "completed")
	b.awaitEqualRootHashes()
	nodes[1].get("/new")
	if stop()+stopNew() != 0 {
		t.Error("requests failed during the failover")
	}
}
