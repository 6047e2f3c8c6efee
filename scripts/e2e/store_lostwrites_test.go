package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// The texts of the problems about the writes of loseWrites.
const (
	heldProblem       = "it is held"
	lostRouteChange   = "differs in methods"
	lostPluginProblem = "plugin ip-restriction on route api"
)

var lostRestriction = object{"name": "ip-restriction", "config": object{"deny": []string{"192.0.2.1"}}}

// loseWrites promotes a standby that lacks a deletion, a change and an addition. It returns how the list names the
// deleted key.
func loseWrites(t *testing.T, beforePromotion func(*cluster)) (c *cluster, key string) {
	t.Helper()
	db := newManagedPostgres(t)
	c = newCluster(t, 1, "--store_url", db.url)
	c.addProtectedAPI("leaked-secret", "second")
	key = "keyauth credential " + c.get("/key-auths/leaked-secret").text("id")
	db.promoteLagging(func() {
		c.must("POST", "/routes/api/plugins", lostRestriction, 201)
		c.must("PATCH", "/routes/api", object{"methods": []string{"GET"}}, 200)
		c.revokeKey("leaked-secret")
		beforePromotion(c)
	})
	return c, key
}

func TestNodesFollowAFailoverAtOnce(t *testing.T) {
	t.Parallel()
	c, _ := loseWrites(t, func(*cluster) {})
	eventually(t, waitTimeout, func() error { // nodes have followed once the route takes all methods again
		c.nodes[0].checkDenies("leaked-secret")
		return c.nodes[0].try("POST", "/api?apikey=second", nil).checkStatus(200)
	}, c.control)
	c.nodes[0].checkDenies("leaked-secret")
	c.must("GET", "/key-auths/leaked-secret", nil, 404)
	c.control.awaitOutput("repeated the deletions that the store had lost")
	expectAllWords(t, c.cli().must("history", "--all"), "repeat of lost deletions")
	c.awaitLostWrites(lostRouteChange, lostPluginProblem)
	c.must("POST", "/consumers/c/key-auth", object{"key": "new"}, 201, waitForAll)
	awaitEqual(t, "the status with a new key", 200, func() any { return c.nodes[0].try("GET", "/api?apikey=new", nil).status })
	c.revokeKey("second")

	c.control.stop()
	c.startUntilReady()
	c.awaitState(c.nodes[0], "applied")
	c.awaitLostWrites(lostRouteChange, lostPluginProblem)
	c.must("POST", "/routes/api/plugins", lostRestriction, 201)
	c.awaitLostWrites(lostRouteChange)
	expectAllWords(t, c.cli().must("nodes", "release"), lostRouteChange)
	c.control.awaitOutput("released despite lost writes")
	c.awaitLostWrites()
	c.awaitEqualRootHashes()
}

func TestLostDeletionOfAConsumerIsRepeatedAndCanBeUndone(t *testing.T) {
	t.Parallel()
	db := newManagedPostgres(t)
	c := newCluster(t, 1, "--store_url", db.url)
	c.addProtectedAPI("secret")
	db.promoteLagging(func() { c.must("DELETE", "/consumers/c", nil, 204, waitForAll) })

	c.control.awaitOutput("repeated the deletions that the store had lost")
	c.must("PUT", "/consumers/next", object{}, 200)
	c.awaitEqualRootHashes()
	c.nodes[0].must("GET", "/api?apikey=secret", nil, 401)
	c.awaitLostWrites()

	repeated := c.get("/history?author=gateway&size=1").list("data")[0]["revision"]
	c.cli().must("rollback", "--yes", "--only", fmt.Sprint(repeated))
	c.nodes[0].get("/api?apikey=secret")
}

func TestStartOnAnOlderCopyHoldsNodes(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *cluster){
		"repeated": func(_ *testing.T, c *cluster) {
			c.must("PATCH", "/routes/api", object{"methods": []string{"GET"}}, 200)
		},
		"released": func(t *testing.T, c *cluster) {
			t.Helper()
			expectAllWords(t, c.cli().must("nodes", "release"), lostRouteChange)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, key := loseWrites(t, func(c *cluster) { c.control.stop() })
			n := c.nodes[0]
			c.startUntilListening()
			c.must("POST", "/consumers/c/key-auth", object{"key": "early"}, 201)
			c.awaitLostWrites(heldProblem, key, lostRouteChange, lostPluginProblem)
			for _, written := range []*response{
				c.must("POST", "/consumers/c/key-auth", object{"key": "new"}, 201),
				c.must("DELETE", "/consumers/unknown", nil, 204),
			} {
				expectAllWords(t, written.header.Get("X-Sluice-Warning"), "held", "nodes release")
			}

			out := c.cli().must("nodes", "release", "--dry-run")
			for _, want := range []string{key, "(consumer c)", "would release 1 "} {
				if !strings.Contains(out, want) || strings.Contains(out, "leaked-secret") {
					t.Errorf("dry run printed %q, want %q and no secret", out, want)
				}
			}
			c.must("DELETE", "/key-auths/leaked-secret", nil, 204)
			c.must("POST", "/routes/api/plugins", lostRestriction, 201)
			c.awaitLostWrites(heldProblem, lostRouteChange)
			c.awaitState(n, "held")
			n.checkDenies("leaked-secret", "new")

			end(t, c)
			c.awaitState(n, "applied")
			c.awaitLostWrites()
			n.checkDenies("leaked-secret")
			n.get("/api?apikey=new")
			c.revokeKey("second")
			c.awaitEqualRootHashes()
		})
	}
}

func TestLostWritesOutlastTheHeldNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.addProtectedAPI("leaked", "other")
	old := filepath.Join(t.TempDir(), "old")
	c.cli().must("backup", old)
	c.revokeKey("leaked")
	c.revokeKey("other")
	c.control.stop()
	copyFile(t, c.storeFile(), old)
	c.startUntilReady()
	const key = "keyauth credential"
	c.awaitLostWrites(heldProblem, key, key)

	c.nodes[0].stop()
	c.awaitLostWrites(key, key)
	c.must("DELETE", "/key-auths/leaked", nil, 204)
	c.awaitLostWrites(key)
	expectAllWords(t, c.cli().must("nodes", "release"), "Lost writes:", key)
	c.awaitLostWrites()
}

// A rollout makes a node's root differ from the store's, which must not hide lost writes. Automation has
// written past the nodes' revision by the time they are back.
func TestLostWritesDuringRollout(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.addProtectedAPI("leaked")
	c.startRollout("POST", "/services/api/routes", object{"paths": []string{"/new"}}, object{"labels": object{"name": "node1"}, "bake_seconds": longBake})
	old := filepath.Join(t.TempDir(), "old")
	c.cli().must("backup", old)
	c.revokeKey("leaked")
	for _, n := range c.nodes {
		n.stop()
	}
	c.control.stop()
	copyFile(t, c.storeFile(), old)
	c.startUntilReady()
	for range 10 {
		c.must("POST", "/consumers/c/key-auth", object{}, 201)
	}
	for _, n := range c.nodes {
		n.start()
		n.awaitReady()
		c.awaitState(n, "held")
		n.checkDenies("leaked")
	}
}

func TestTenantSeesOnlyItsLostWrites(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.must("POST", "/workspaces", object{"name": "team"}, 201)
	tenant := headers{"Kong-Admin-Token", c.cli().must("admin-token", "create", "dev", "role=editor", "workspace=team")}
	c.must("PUT", "/team/consumers/own-deleted", object{}, 200)
	c.must("PUT", "/consumers/other-deleted", object{}, 200)
	old := filepath.Join(t.TempDir(), "old")
	c.cli().must("backup", old)
	c.must("DELETE", "/team/consumers/own-deleted", nil, 204)
	c.must("DELETE", "/consumers/other-deleted", nil, 204)
	c.must("PUT", "/team/consumers/own-created", object{}, 200)
	c.must("PUT", "/consumers/other-created", object{}, 200, waitForAll)
	c.control.kill()
	copyFile(t, c.storeFile(), old)
	c.control.args = append(c.control.args, "--enforce_rbac", "on")
	c.control.start()
	awaitEqual(t, "the tenant's problems", "own-deleted own-created", func() any {
		var names []string
		for _, p := range c.try("GET", "/team/clustering/problems", nil, tenant).list("data") {
			names = append(names, fmt.Sprint(p["entity"].(map[string]any)["name"]))
		}
		return strings.Join(names, " ")
	})
	c.must("POST", "/team/clustering/release?dry_run=1", nil, 403, tenant)
}
