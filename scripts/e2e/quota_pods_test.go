package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/scripts/e2e/relay"
	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

// addPayingCustomer adds /api with a yearly cluster quota, and the consumer alice.
func addPayingCustomer(c *cluster, limit int) {
	c.t.Helper()
	addCustomers(c, "", nil, "alice")
	c.must("POST", "/plugins", object{"name": "rate-limiting", "instance_name": "quota", "config": object{"year": limit, "policy": "cluster"}}, 201, waitForAll)
}

func TestKilledPodsUseUpNoQuota(t *testing.T) {
	t.Parallel()
	onEitherStore(t, func(t *testing.T, settings []string) {
		t.Parallel()
		c := newCluster(t, 0, settings...)
		const limit, pods = 100_000, 4
		addPayingCustomer(c, limit)
		for range pods { // each takes half of the free quota as its allowance
			n := c.addNode()
			n.callAs("alice", 200)
			n.kill()
		}
		// The next request needs the quota that they held, so it waits until that is reclaimed.
		c.must("PATCH", "/plugins/quota", object{"config": object{"year": limit / 2}}, 200)
		c.addNode().callAs("alice", 200)
		awaitQuotas(c, "alice", fmt.Sprint(limit/2-pods-1, "/", limit/2))
	})
}

func TestStoppingPodDeliversItsUsage(t *testing.T) {
	t.Parallel()
	onEitherStore(t, func(t *testing.T, settings []string) {
		t.Parallel()
		c := newCluster(t, 0, settings...)
		addPayingCustomer(c, 1000)
		n := c.addNode()
		n.callAs("alice", 200)
		c.control.stop()
		n.callAs("alice", 200, 200, 200)
		awaitEqual(t, "a long backoff", true, func() any { return strings.Count(n.proc.Output(), "not connected to a control plane") >= 6 })
		c.startControlFrom("")
		n.stop()
		c.addNode()
		awaitUsage(c, "alice:4")
		awaitQuotas(c, "alice", "996/1000")
	})
}

func TestStoppingPodWaitsForTheControlPlaneToReturn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	addPayingCustomer(c, 1000)
	n := c.addNode(shutdownTimeout, "1h")
	c.control.stop()
	n.callAs("alice", 200, 200, 200)
	n.signal(syscall.SIGTERM)
	time.Sleep(8 * time.Second) // a control plane that is slow to return
	c.startControlFrom("")
	n.awaitExit(waitTimeout)

	c.addNode()
	awaitUsage(c, "alice:3")
	awaitQuotas(c, "alice", "997/1000")
}

func TestPodWithNothingToDeliverStopsWithoutAControlPlane(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		c := newCluster(t, 0)
		addPayingCustomer(c, 1000)
		n := c.addNode(shutdownTimeout, "1h")
		n.callAs("alice", 200)
		awaitUsage(c, "alice:1")
		awaitQuotas(c, "alice", "999/1000")
		c.control.signal(signal)
		n.stop()
		c.control.kill()
	}
}

func TestStoppingPodLogsWhatItCouldNotDeliver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	addPayingCustomer(c, 1000)
	n := c.addNode(shutdownTimeout, "2s")
	c.control.signal(syscall.SIGSTOP)
	defer c.control.signal(syscall.SIGCONT)
	n.callAs("alice", 200, 200, 200)
	n.stop()
	expectAllWords(t, n.proc.Output(), "could not deliver all usage", "requests=3", "quota_counters=1", "the grace period has ended")
}

func TestPodFromAPeerRefillsNoQuota(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	address := process.FreeAddress()
	peer := c.addNode("--cluster_peer_listen", address)
	peer.awaitSavedRevocations("graceMs", true)
	addQuotaOf30(t, c)
	before := headers{"X-Who", "before"}
	during := headers{"X-Who", "during"}
	exhaustLimit(t, peer, "/one", before)
	c.control.stop()
	exhaustLimit(t, peer, "/one", during)
	n := c.addNode(peerFlags(t, address)...)
	for who, want := range map[string]int{"before": 0, "during": 0, "unknown": 15} {
		if got := exhaustLimit(t, n, "/one", headers{"X-Who", who}); got != want {
			t.Errorf("the new node admitted %d requests of %q, want %d", got, who, want)
		}
	}
}

func TestPodLearnsTheNumberOfNodesWithoutTheDatabase(t *testing.T) {
	t.Parallel()
	db := postgrestest.New(t)
	c := newCluster(t, 2, "--store_url", db.URL())
	addQuotaOf30(t, c)
	db.Stop()
	if got := exhaustLimit(t, c.addNode(), "/one"); got != 10 {
		t.Errorf("the third node admitted %d of 30, want 10", got)
	}
}

// The connection takes longer than a lease call may.
func TestDistantNodeThatRestartsAdmitsNoUsedUpCustomer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	addPayingCustomer(c, 2)
	far, link := c.addRelayedNode()
	far.stop()
	c.addNode().callAs("alice", 200, 200, 429)

	link.SetDistance(500 * time.Millisecond)
	link.Set(relay.Distant)
	far.start()
	far.awaitReady()
	far.callAs("alice", 429)
}
