package e2e

import (
	"fmt"
	"strings"
	"testing"
)

func addClone(c *cluster, name, ref string, priority any) {
	c.t.Helper()
	c.must("POST", "/cloned-plugins", object{"name": name, "ref": ref, "priority": priority}, 201)
}

func TestClonedAllowListHoldsBesideDenyList(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.addService("api", newEcho(t, "api").URL, "/api")
	c.must("POST", "/plugins", object{"name": "ip-restriction", "config": object{"allow": []string{"192.0.2.0/24"}}}, 201)
	denyList := object{"deny": []string{"198.51.100.7"}}
	c.expectBadRequest("POST", "/routes/api/plugins", object{"name": "ip-restriction", "config": denyList}, "clone ip-restriction in cloned_plugins")

	addClone(c, "team-addresses", "ip-restriction", nil)
	c.addRoutePlugin("api", "team-addresses", denyList)
	c.nodes[0].must("GET", "/api", nil, 403)

	c.expectBadRequest("PATCH", "/cloned-plugins/team-addresses", object{"ref": "acl"}, "cannot change while")
	c.expectBadRequest("POST", "/cloned-plugins", object{"name": "other", "ref": "cors"}, "'cors' cannot be cloned")
	c.expectBadRequest("POST", "/cloned-plugins", object{"name": "other", "ref": "team-addresses"}, "cannot be cloned")
}

func TestClonedFunctionsBothRun(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.addService("api", newEcho(t, "api").URL, "/api")
	appending := func(letter string) object {
		return object{"access": []string{`kong.ctx.plugin.runs = (kong.ctx.plugin.runs or 0) + 1
			kong.service.request.set_header("X-Order", (kong.request.get_header("X-Order") or "") .. "` + letter + `" .. kong.ctx.plugin.runs)`}}
	}
	order := func() any { return strings.Join(c.nodes[0].get("/api").echoed(t).Headers["X-Order"], "") }

	addClone(c, "logging-function", "post-function", -2000)
	c.must("POST", "/services/api/plugins", object{"name": "post-function", "config": appending("s")}, 201)
	c.addRoutePlugin("api", "logging-function", appending("r"))
	awaitEqual(t, "the order", "s1r1", order)

	c.must("PATCH", "/cloned-plugins/logging-function", object{"priority": 5}, 200)
	awaitEqual(t, "the order after a new priority", "r1s1", order)
}

// An address rule precedes the logins whatever its priority, unless a clone states one.
func TestClonePriorityCrossesStages(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.addService("api", newEcho(t, "api").URL, "/api")
	addClone(c, "addresses", "ip-restriction", nil)
	c.addRoutePlugin("api", "key-auth", object{})
	c.addRoutePlugin("api", "addresses", object{"deny": []string{"127.0.0.1"}})
	c.nodes[0].must("GET", "/api", nil, 403)

	c.must("PATCH", "/cloned-plugins/addresses", object{"priority": 990}, 200, waitForAll)
	c.nodes[0].must("GET", "/api", nil, 401)
	chain := string(c.get("/routes/api/plugin-chain").body)
	if strings.Index(chain, `"addresses"`) < strings.Index(chain, `"key-auth"`) {
		t.Errorf("the control plane lists the chain %s, want key-auth first", chain)
	}
}

func TestClonesHaveTheirOwnCounters(t *testing.T) {
	t.Parallel()
	for name, limits := range map[string]func(n int) object{
		"local":   func(n int) object { return object{"year": n, "policy": "local"} },
		"cluster": func(n int) object { return object{"year": n, "policy": "cluster"} },
		"namespace": func(n int) object {
			return object{"limit": []int{n}, "window_size": []int{31536000}, "namespace": "same", "window_type": "fixed"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plugin := "rate-limiting"
			if name == "namespace" {
				plugin = "rate-limiting-advanced"
			}

			c := newCluster(t, 1)
			c.addService("api", newEcho(t, "api").URL, "/api")
			addClone(c, "second-limit", plugin, nil)
			c.addRoutePlugin("api", plugin, limits(10))
			c.addRoutePlugin("api", "second-limit", limits(6))
			if got := exhaustLimit(t, c.nodes[0], "/api"); got != 6 {
				t.Errorf("%d requests passed, want 6", got)
			}
		})
	}
}

func TestTwoLimitsShowTheLowerQuota(t *testing.T) {
	t.Parallel()
	for _, clone := range []string{"a-later-limit", "z-earlier-limit"} {
		c := newCluster(t, 1)
		c.addService("api", newEcho(t, "api").URL, "/api")
		addClone(c, clone, "rate-limiting", nil)
		c.addRoutePlugin("api", clone, object{"year": 1000})
		c.addRoutePlugin("api", "rate-limiting", object{"year": 2})

		for _, want := range []string{"200 2 1 1", "200 2 0 0", "429 2 0 0"} {
			r := c.nodes[0].try("GET", "/api", nil)
			header := r.header.Get
			got := fmt.Sprint(r.status, " ", header("RateLimit-Limit"), " ", header("RateLimit-Remaining"), " ", header("X-RateLimit-Remaining-Year"))
			if got != want {
				t.Errorf("beside %s: got the status, limit and remaining quotas %s, want %s", clone, got, want)
			}
		}
	}
}

func TestClonedLoginHasItsOriginalsCredentials(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.addService("api", newEcho(t, "api").URL, "/api")
	c.must("POST", "/consumers", object{"username": "alice"}, 201)
	c.must("POST", "/consumers/alice/key-auth", object{"key": "key-of-alice"}, 201)
	addClone(c, "partner-key", "key-auth", nil)
	c.addRoutePlugin("api", "partner-key", object{"key_names": []string{"partner"}})

	n := c.nodes[0]
	n.must("GET", "/api", nil, 401)
	n.must("GET", "/api?partner=key-of-alice", nil, 200)
	c.must("DELETE", "/consumers/alice", nil, 204, waitForAll)
	n.must("GET", "/api?partner=key-of-alice", nil, 401)

	n.stop()
	checkNoSecrets(t, n.proc.Output(), "key-of-alice")
}

// A review shows and judges the configs of a clone that the same change defines.
func TestReviewKnowsCloneOfItsChange(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.addService("api", newEcho(t, "api").URL, "/api")
	c.must("POST", "/consumers", object{"username": "alice"}, 201)
	c.must("POST", "/consumers/alice/key-auth", object{"key": "key-of-alice"}, 201)
	c.addRoutePlugin("api", "key-auth", object{})
	c.nodes[0].must("GET", "/api?apikey=key-of-alice", nil, 200)
	c.nodes[0].stop() // which reports its callers

	review := c.must("POST", "/batch?dry_run=1", object{"operations": []object{
		operation("POST", "/cloned-plugins", object{"name": "second-acl", "ref": "acl"}),
		operation("POST", "/routes/api/plugins", object{"name": "second-acl", "config": object{"allow": []string{"partners"}}}),
	}}, 200)
	expectAllWords(t, fmt.Sprint(review.field("entities")), "partners")
	expectAllWords(t, fmt.Sprint(review.field("lockout", "refused")), "alice", "not_allowed")
}
