package e2e

import (
	"fmt"
	"testing"
)

// A target health status set through the Admin API reaches every node, including nodes that start later
// or restart while the control plane is down. Each node reports the health and its reason.
func TestManualTargetHealth(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	up := newEcho(t, "up")
	c.must("POST", "/upstreams", form("name", "marked", "healthchecks.passive.unhealthy.tcp_failures", "5"), 201)
	c.must("POST", "/upstreams/marked/targets", form("target", up.address()), 201)
	c.must("POST", "/services", form("name", "one", "host", "marked"), 201)
	c.must("POST", "/services/one/routes", form("paths[]", "/one"), 201)
	for _, n := range c.nodes {
		eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).checkStatus(200) }, n.program)
	}
	c.awaitTargetHealth("marked", "HEALTHY", "HEALTHY", "HEALTHY")

	marked := c.must("PUT", "/upstreams/marked/targets/"+up.address()+"/unhealthy", nil, 204)
	if marked.header.Get("X-Sluice-Revision") == "" {
		t.Error("a mark is no change of the configuration")
	}
	c.awaitTargetHealth("marked", "UNHEALTHY", "UNHEALTHY by hand", "UNHEALTHY by hand")
	for _, n := range c.nodes {
		n.must("GET", "/one", nil, 503)
	}
	if h := c.must("GET", "/upstreams/marked/health?balancer_health=1", nil, 200); h.field("data", "health") != "UNHEALTHY" {
		t.Errorf("the balancer's health: %s", h.body)
	}

	// One node restarts while the control plane is down, and another is added.
	c.control.stop()
	c.nodes[0].stop()
	c.nodes[0].start()
	c.nodes[0].awaitReady()
	c.nodes[0].must("GET", "/one", nil, 503)
	c.control.start()
	c.awaitAdminAPI()
	third := c.addNode()
	third.must("GET", "/one", nil, 503)
	c.awaitTargetHealth("marked", "UNHEALTHY", "UNHEALTHY by hand", "UNHEALTHY by hand", "UNHEALTHY by hand")

	c.must("PUT", "/upstreams/marked/targets/"+up.address()+"/"+up.address()+"/healthy", nil, 204)
	c.awaitTargetHealth("marked", "HEALTHY", "HEALTHY by hand", "HEALTHY by hand", "HEALTHY by hand")
	for _, n := range c.nodes {
		n.must("GET", "/one", nil, 200)
	}
	// The manual health status is deleted with the target, and is not exported in declarative
	// documents.
	c.must("PUT", "/upstreams/marked/targets/"+up.address()+"/127.0.0.1:1/healthy", nil, 404)
	c.must("PUT", "/upstreams/marked/targets/"+up.address()+"/name/healthy", nil, 400)
	c.must("PUT", "/upstreams/marked/targets/10.0.0.1:1/healthy", nil, 404)
	c.must("DELETE", "/upstreams/marked/targets/"+up.address(), nil, 204)
	c.must("POST", "/upstreams/marked/targets", form("target", up.address()), 201)
	c.must("DELETE", "/upstreams/marked", nil, 204)
}

// The control plane shows each node's passive health check results with the reason, even after the node
// has disconnected.
func TestNodesReportTargetHealth(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	dead := deadAddress()
	c.must("POST", "/upstreams", form("name", "checked", "healthchecks.passive.unhealthy.tcp_failures", "1"), 201)
	c.must("POST", "/upstreams/checked/targets", form("target", dead), 201)
	c.must("POST", "/services", form("name", "one", "host", "checked", "retries", "0"), 201)
	c.must("POST", "/services/one/routes", form("paths[]", "/one"), 201)

	n := c.nodes[0]
	eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).checkStatus(502) }, n.program)
	n.must("GET", "/one", nil, 503)
	eventually(t, waitTimeout, func() error {
		m, nodes, err := c.targetHealth("checked")
		if err == nil && (m != "UNHEALTHY" || len(nodes) != 2 ||
			fmt.Sprint(nodes) != "[HEALTHY UNHEALTHY traffic]" && fmt.Sprint(nodes) != "[UNHEALTHY traffic HEALTHY]") {
			err = fmt.Errorf("the health is %s, nodes say %q", m, nodes)
		}
		return err
	}, c.control)

	if h := n.status.must("GET", "/upstreams/checked/health?balancer_health=1", nil, 200); h.field("data", "health") != "UNHEALTHY" {
		t.Errorf("the node's own view: %s", h.body)
	}
	h := n.status.must("GET", "/upstreams/checked/health", nil, 200)
	if rows := h.list("data"); len(rows) != 1 || rows[0]["target"] != dead || rows[0]["health"] != "UNHEALTHY" {
		t.Errorf("the node's own view of the target: %s", h.body)
	}
	n.status.must("GET", "/upstreams/nope/health", nil, 404)

	// The node's row in the list of data planes also counts the unhealthy target.
	eventually(t, waitTimeout, func() error {
		for _, row := range c.must("GET", "/clustering/data-planes", nil, 200).list("data") {
			if b, ok := row["balancer"].(map[string]any); ok && b["unhealthy"] == 1.0 {
				return nil
			}
		}
		return fmt.Errorf("no node tells of a target that is unhealthy")
	}, c.control)

	n.stop()
	eventually(t, waitTimeout, func() error {
		m, nodes, err := c.targetHealth("checked")
		if err == nil && (m != "HEALTHY" || len(nodes) != 2 ||
			fmt.Sprint(nodes) != "[HEALTHY UNHEALTHY traffic reported]" && fmt.Sprint(nodes) != "[UNHEALTHY traffic reported HEALTHY]") {
			err = fmt.Errorf("the health is %s, nodes say %q", m, nodes)
		}
		return err
	}, c.control)
}

// The status API shows the node's DNS cache.
func TestStatusShowsDNSCache(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.addNode("--dns_order", "A", "--dns_resolver", "127.0.0.1:1", "--dns_hostsfile", "/etc/hosts")
	up := newEcho(t, "up")
	c.addService("local", "http://localhost:"+port(up.address()), "/local")
	n.must("GET", "/local", nil, 200)
	r := n.status.must("GET", "/status/dns", nil, 200)
	names := r.list("names")
	if len(names) != 1 || names[0]["name"] != "localhost" || names[0]["type"] != "hosts" {
		t.Errorf("names: %s", r.body)
	}
	if servers := r.list("servers"); len(servers) != 1 || servers[0]["address"] != "127.0.0.1:1" {
		t.Errorf("servers: %s", r.body)
	}
}

func TestMarkThatAHealthCheckHasUndoneDoesNotReturn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	probes := func(interval float64) object {
		return object{"healthchecks": object{"active": object{"healthy": object{"successes": 1}, "unhealthy": object{"interval": interval}}}}
	}
	c.must("PUT", "/upstreams/marked", probes(0.1), 200)
	c.must("POST", "/upstreams/marked/targets", form("target", up.address()), 201)
	c.must("POST", "/services", form("name", "one", "host", "marked"), 201)
	c.must("POST", "/services/one/routes", form("paths[]", "/one"), 201)

	marked := c.must("PUT", "/upstreams/marked/targets/"+up.address()+"/unhealthy", nil, 204, waitForAll)
	c.awaitTargetHealth("marked", "HEALTHY", "HEALTHY checks")
	awaitEqual(t, "a revision after the mark", true, func() any {
		return fmt.Sprint(c.get("/history").list("data")[0]["revision"]) != marked.header.Get("X-Sluice-Revision")
	})

	// Without probes, a mark that returned would stay.
	c.must("PATCH", "/upstreams/marked", probes(0), 200, waitForAll)
	c.nodes[0].stop()
	c.nodes[0].start()
	c.nodes[0].awaitReady()
	c.nodes[0].get("/one")
	c.addNode().get("/one")
}
