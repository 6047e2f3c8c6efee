package e2e

import (
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// With only trusted_ips, a client cannot choose its address, whichever header the load balancer writes.
func TestClientAddressBehindHAProxy(t *testing.T) {
	t.Parallel()
	const staff, visitor = "10.0.0.1", "192.0.2.7"
	c := newCluster(t, 0)
	n := c.addNode("--trusted_ips=127.0.0.1")
	c.addService("shop", newEcho(t, "backend").URL, "/shop")
	c.must("POST", "/plugins", object{"name": "ip-restriction", "config": object{"allow": []string{staff, "127.0.0.1"}}}, 201, waitForAll)

	const realIP = "http-request set-header X-Real-IP %[src]\n"
	for _, writes := range []string{"option forwardfor\n", realIP, "option forwardfor\n" + realIP} {
		front := process.FreeAddress()
		startHAProxy(t, front, "listen a\nbind "+front+"\n"+claimedClient+writes+"server s "+n.base[len("http://"):])
		balancer := &client{t: t, base: "http://" + front}

		balancer.must("GET", "/shop", nil, 200, headers{"X-Client", staff})
		for _, forged := range []headers{{}, {"X-Real-IP", staff}, {"X-Forwarded-For", staff}, {"X-Real-IP", staff, "X-Forwarded-For", staff}} {
			balancer.must("GET", "/shop", nil, 403, headers{"X-Client", visitor}, forged)
		}
	}
}

// A TCP load balancer passes on all of a client's headers, so only its PROXY header counts.
func TestClientAddressBehindATCPBalancer(t *testing.T) {
	t.Parallel()
	const staff, visitor = "10.0.0.1", "192.0.2.7"
	proxied := process.FreeAddress()
	c := newCluster(t, 0)
	n := c.newNode("--trusted_ips=127.0.0.1")
	n.args[slices.Index(n.args, "--proxy_listen")+1] += ", " + proxied + " proxy_protocol"
	n.start()
	n.awaitReady()
	c.addService("shop", newEcho(t, "backend").URL, "/shop")
	c.must("POST", "/plugins", object{"name": "ip-restriction", "config": object{"allow": []string{staff}}}, 201, waitForAll)

	front := process.FreeAddress()
	startHAProxy(t, front, "listen a\nbind "+front+"\n"+claimedClient+"server s "+proxied+" send-proxy")
	balancer := &client{t: t, base: "http://" + front}
	balancer.must("GET", "/shop", nil, 200, headers{"X-Client", staff})
	for _, forged := range []headers{{"X-Real-IP", staff}, {"X-Forwarded-For", staff}} {
		balancer.must("GET", "/shop", nil, 403, headers{"X-Client", visitor}, forged)
	}
}
