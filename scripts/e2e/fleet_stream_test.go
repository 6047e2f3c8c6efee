package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"
)

// The response to every write reports its revision.
func TestWritesReportTheirRevision(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	last := int64(-1)
	for i, r := range []*response{
		c.must("POST", "/services", form("name", "one", "host", "h"), 201),
		c.must("PATCH", "/services/one", form("retries", "1"), 200),
		c.must("PUT", "/services/two", form("host", "h"), 200),
		c.must("DELETE", "/services/two", nil, 204),
	} {
		revision, err := strconv.ParseInt(r.header.Get("X-Sluice-Revision"), 10, 64)
		if err != nil || revision <= last {
			t.Errorf("write %d: X-Sluice-Revision = %q after %d", i+1, r.header.Get("X-Sluice-Revision"), last)
		}
		last = revision
	}
}

// After a write that waited for all nodes, no node serves an older configuration.
func TestWriteWaitsForAllNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	up := newEcho(t, "up")
	c.must("POST", "/services", form("name", "one", "url", up.URL), 201)
	for i := range 20 {
		path := fmt.Sprintf("/wait%d", i)
		r := c.must("POST", "/services/one/routes", form("paths[]", path), 201, waitForAll)
		if got := r.header.Get("X-Sluice-Applied"); got != "2/2" {
			t.Fatalf("X-Sluice-Applied = %q, want 2/2", got)
		}
		for j, n := range c.nodes {
			if r := n.try("GET", path, nil); r.checkStatus(200) != nil {
				t.Fatalf("node %d after a waited write: %v", j+1, r.checkStatus(200))
			}
		}
	}
	// With a suspended node, the write still commits, and the response reports the missing node.
	suspend(t, c.nodes[1].program)
	r := c.must("POST", "/services/one/routes", form("paths[]", "/late"), 201, headers{"X-Sluice-Wait", "all", "X-Sluice-Wait-Timeout", expiringWait})
	if got := r.header.Get("X-Sluice-Applied"); got != "1/2" {
		t.Errorf("X-Sluice-Applied with a stopped node = %q, want 1/2", got)
	}
	if r := c.must("POST", "/services/one/routes", form("paths[]", "/one"), 201, headers{"X-Sluice-Wait", "1"}); r.header.Get("X-Sluice-Applied") == "" {
		t.Error("no X-Sluice-Applied when one node is enough")
	}
	c.must("POST", "/services/one/routes", form("paths[]", "/x"), 400, headers{"X-Sluice-Wait", "some"})
}

// A write does not wait for a node that has shut down, waits only briefly for one that was killed, and
// waits for one that has restarted.
func TestWriteDoesNotWaitForStoppedNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	eventually(t, waitTimeout, func() error {
		for name, row := range c.listNodes() {
			if seen, _ := row["last_seen"].(float64); seen < row["created_at"].(float64)+4 {
				return fmt.Errorf("%s has not been there for long", name)
			}
		}
		return nil
	})

	// The total in X-Sluice-Applied is the number of nodes that "all" waits for at that moment. No write may
	// need its timeout, which is longer than the client's.
	for i, step := range []struct {
		before     func()
		wait, want string
	}{
		{c.nodes[2].stop, "2", "2/2"},
		{c.nodes[1].kill, "1", "1/2"},
		{c.nodes[1].start, "all", "2/2"},
		{c.nodes[1].kill, "all", "1/1"},
	} {
		step.before()
		if got := c.writeAndGetAppliedCount(step.wait, "X-Sluice-Wait-Timeout", "600"); got != step.want {
			t.Errorf("write %d: X-Sluice-Applied = %q, want %q", i, got, step.want)
		}
	}
}

// Writes made while the node is down arrive in order when it reconnects.
func TestWritesDuringNodeDowntimeArriveInOrder(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.must("POST", "/services", form("name", "one", "url", up.URL), 201)
	n.stop()
	for i := range 50 {
		c.must("PUT", fmt.Sprintf("/services/one/routes/r%d", i%10), object{"paths": []string{fmt.Sprintf("/v%d", i)}}, 200)
	}
	n.start()
	n.awaitReady()
	for i := 40; i < 50; i++ {
		n.awaitRoute(fmt.Sprintf("/v%d", i))
		n.get(fmt.Sprintf("/v%d", i))
	}
	n.must("GET", "/v39", nil, 404)
}

// BenchmarkConfigPropagation measures the time from the Admin API's response until a route is served. The
// goal is a median of 20 ms on an idle machine.
func BenchmarkConfigPropagation(b *testing.B) {
	c := newCluster(b, 1)
	n := c.nodes[0]
	c.addService("one", newEcho(b, "up").URL, "/one")
	var took []time.Duration
	for b.Loop() {
		path := fmt.Sprintf("/fresh%d/", len(took))
		c.must("POST", "/services/one/routes", form("paths[]", path), 201)
		written := time.Now()
		eventually(b, waitTimeout, func() error { return n.try("GET", path, nil).checkStatus(200) }, n.program)
		took = append(took, time.Since(written))
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(took[len(took)-1].Seconds()*1000, "max-ms")
}
