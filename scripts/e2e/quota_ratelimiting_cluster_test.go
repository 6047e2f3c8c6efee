package e2e

import (
	"fmt"
	"strconv"
	"testing"
	"time"
)

// With policy=cluster, three unevenly loaded nodes together allow between 95% and 100% of the limit.
// While the control plane is down, they divide the limit among themselves.
func TestClusterRateLimiting(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	const limit = 300
	c.must("POST", "/services/one/plugins", object{"name": "rate-limiting", "config": object{
		"year": limit, "policy": "cluster", "limit_by": "header", "header_name": "X-Who",
	}}, 201, waitForAll)

	caller := func(name string) headers { return headers{"X-Who", name} }
	for i, calls := range [][]int{{400, 60, 10}, {200, 200, 200}, {350, 0, 0}, {0, 5, 500}} {
		got := sendConcurrentBurst(t, c.nodes, calls, "/one", caller(fmt.Sprint("uneven", i)))
		t.Logf("calls %v: %d of %d came through", calls, got, limit)
		if got > limit || float64(got) < 0.95*limit {
			t.Errorf("calls %v: %d came through, want %d, within 5 %%", calls, got, limit)
		}

		// Only the quota that nodes have leased in advance remains.
		for _, n := range c.nodes {
			got += exhaustLimit(t, n, "/one", caller(fmt.Sprint("uneven", i)))
			blocked := n.must("GET", "/one", nil, 429, caller(fmt.Sprint("uneven", i)))
			if blocked.header.Get("X-RateLimit-Remaining-Year") != "0" || blocked.header.Get("Retry-After") == "" {
				t.Errorf("blocked with %v", blocked.header)
			}
		}
		if got > limit {
			t.Errorf("calls %v: %d came through in the end, want %d", calls, got, limit)
		}
	}

	// Requests counted on one node are reflected in another node's headers once it has reported them.
	sendConcurrentBurst(t, c.nodes, []int{100, 0, 0}, "/one", caller("told"))
	earlierProbes := 0
	eventually(t, waitTimeout, func() error {
		time.Sleep(time.Duration(earlierProbes) * 50 * time.Millisecond) // a slow client, whose probes leave quota
		left, err := strconv.Atoi(c.nodes[1].get("/one", caller("told")).header.Get("X-RateLimit-Remaining-Year"))
		left += earlierProbes
		earlierProbes++
		if err == nil && (left > 199 || left < 180) {
			return fmt.Errorf("the second node says %d left, want about 199", left)
		}
		return err
	})
	sendConcurrentBurst(t, c.nodes, []int{50, 20, 10}, "/one", caller("half"))

	c.control.kill()
	eventually(t, waitTimeout, func() error {
		for _, n := range c.nodes {
			if n.status.get("/status").field("control_plane", "connected") == true {
				return fmt.Errorf("%s is still connected", n.base)
			}
		}
		return nil
	})

	for i, name := range []string{"away", "half"} {
		got := sendConcurrentBurst(t, c.nodes, []int{400, 150, 150}, "/one", caller(name))
		unheard := 0
		if name == "half" {
			got += 80
			unheard = 80 * 2 / 3 // two nodes may have missed each request, and each takes a third of it again
		}
		t.Logf("without a control plane, %s: %d of %d came through", name, got, limit)
		// The total may slightly exceed the limit, because nodes can also use quota that they leased
		// before the outage.
		if got > limit+limit/25+unheard || i == 0 && got < limit*9/10 {
			t.Errorf("%s: %d came through without a control plane, want %d", name, got, limit)
		}
	}

	c.control.start()
	c.awaitAdminAPI()
	eventually(t, waitTimeout, func() error {
		if n := len(c.listNodes()); n != 3 {
			return fmt.Errorf("%d nodes", n)
		}
		for _, n := range c.nodes {
			if n.status.get("/status").field("control_plane", "connected") != true {
				return fmt.Errorf("%s is not connected", n.base)
			}
		}
		return nil
	})

	// Nodes report their counts again within 750 ms. Only a request shows that, and it would use up quota.
	time.Sleep(2 * time.Second)
	if got := sendConcurrentBurst(t, c.nodes, []int{100, 100, 100}, "/one", caller("uneven0")); got > limit/25 {
		t.Errorf("a control plane that was started anew let %d more pass", got)
	}
	if got := sendConcurrentBurst(t, c.nodes, []int{200, 100, 100}, "/one", caller("new")); got > limit || float64(got) < 0.95*limit {
		t.Errorf("afterwards %d come through", got)
	}
}

// Configs share usage if they have the same workspace, route and service.
func TestOwnLimitKeepsUsage(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	for i, policy := range []string{"local", "local", "cluster", "cluster"} {
		ws := fmt.Sprint("/ws", i)
		c.must("POST", "/workspaces", form("name", ws[1:]), 201)
		c.must("POST", ws+"/services", form("name", "s", "url", up.URL), 201)
		c.must("POST", ws+"/services/s/routes", form("paths[]", ws), 201)
		c.must("POST", ws+"/consumers", form("username", "bob"), 201)
		c.must("POST", ws+"/plugins", form("name", "key-auth", "config.anonymous", "bob"), 201)
		for _, step := range []struct {
			scope       string
			limit, want int
		}{{"", 3, 3}, {"/services/s", 4, 4}, {"/consumers/bob", 5, 2}} {
			config := object{"policy": policy, "year": step.limit, "limit_by": "ip"}
			c.must("POST", ws+step.scope+"/plugins", object{"name": "rate-limiting", "config": config}, 201, waitForAll)
			if got := exhaustLimit(t, c.nodes[0], ws); got != step.want {
				t.Errorf("%s on %s: admitted %d, want %d", policy, ws+step.scope, got, step.want)
			}
		}
	}
}
