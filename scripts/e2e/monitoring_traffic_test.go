package e2e

import (
	"fmt"
	"testing"
	"time"
)

// The control plane aggregates the nodes' request counts by service, route, node and workspace.
// Requests served during an outage are included, and none is counted twice.
func TestTrafficMetrics(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	c.must("POST", "/workspaces", object{"name": "team"}, 201)
	c.must("POST", "/team/services", object{"name": "two", "url": up.URL}, 201)
	c.must("POST", "/team/services/two/routes", object{"name": "two", "paths": []string{"/two"}}, 201, waitForAll)

	for i, n := range c.nodes {
		for range 10 + i {
			n.get("/one")
		}
		n.get("/two")
		n.try("GET", "/one", nil, headers{"X-Status", "500"})
	}

	got := c.awaitRequestCount("/clustering/traffic?service=one&by=node", upstreamRequests(up)-2)
	nodes := got.list("nodes")
	if len(nodes) != 2 || got.field("total", "statuses", "5xx") != 2.0 || got.field("total", "codes", "500") != 2.0 {
		t.Errorf("service one: %s", got.body)
	}
	if got.field("total", "latency", "total", "p99") == nil || got.field("total", "latency", "upstream", "p50") == nil ||
		got.field("total", "bytes_out").(float64) < 1000 {
		t.Errorf("latencies of service one: %s", got.body)
	}
	if groups := got.list("groups"); len(groups) != 2 || groups[0]["points"] == nil {
		t.Errorf("groups: %s", got.body)
	}

	team := c.awaitRequestCount("/team/clustering/traffic", 2)
	if services := team.list("services"); len(services) != 1 || services[0]["name"] != "two" || services[0]["workspace"] != "team" {
		t.Errorf("services of the team: %s", team.body)
	}

	// Traffic during a control plane outage is reported afterwards.
	total := upstreamRequests(up)
	n := c.nodes[0]
	resume := suspend(t, c.control)
	for range 5 {
		n.get("/one")
		time.Sleep(300 * time.Millisecond) // spreads the requests over the outage, which may take longer
	}
	resume()
	c.awaitRequestCount("/clustering/traffic?service=one", total-2+5)

	// A restarted control plane has lost its counts. Nodes reconnect and resend those that were not
	// acknowledged.
	c.control.stop()
	for range 7 {
		n.get("/one")
	}
	time.Sleep(2 * time.Second) // the outage lasts at least one reporting interval

	c.control.start()
	c.awaitAdminAPI()
	eventually(t, waitTimeout, func() error {
		r := c.try("GET", "/clustering/traffic?service=one", nil)
		if r.field("total", "requests") != nil && r.field("total", "requests").(float64) >= 7 {
			return nil
		}
		return fmt.Errorf("after the restart: %s", r.body)
	})
}

// upstreamRequests returns the number of requests that an upstream has received, including those sent
// while waiting for a route.
func upstreamRequests(up *echo) float64 { return float64(up.calls.Load()) }
