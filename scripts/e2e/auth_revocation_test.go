package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// startClusterWithMismatchedCertificate starts a cluster whose node serves a certificate from a vault, and replaces the
// certificate but not the key. It returns once the node has read the new certificate. repair replaces
// the key too.
func startClusterWithMismatchedCertificate(t *testing.T) (c *cluster, id string, secrets secretFiles, repair func()) {
	t.Helper()
	c, secrets = newCluster(t, 0), newSecretFiles(t)
	n := c.addNode(secrets.settings()...)
	cert, key := selfSignedPEMPair(t, "old")
	secrets.write("a.crt", cert)
	secrets.write("a.key", key)
	id = c.must("POST", "/certificates", vaultCertificate("a"), 201).text("id")
	c.must("POST", "/routes", object{"name": "vault", "paths": []string{"/vault"}}, 201)
	c.must("POST", "/routes/vault/plugins", object{"name": "pre-function", "config": object{
		"access": []string{`kong.response.exit(200, (kong.vault.get(kong.request.get_header("Reference"))))`},
	}}, 201)
	c.addProtectedAPI("first", "second")
	c.revokeKey("first")
	wantSubset(t, "certificate", n.commonName("a.test"), "old")

	cert, key = selfSignedPEMPair(t, "new")
	secrets.write("a.crt", cert)
	awaitEqual(t, "the secret on the node", strings.TrimSpace(cert), func() any {
		return string(n.get("/vault", headers{"Reference", secretReference("a.crt")}).body)
	})
	return c, id, secrets, func() { secrets.write("a.key", key) }
}

func TestRevocationWithMismatchedCertificate(t *testing.T) {
	t.Parallel()
	c, id, _, repair := startClusterWithMismatchedCertificate(t)
	n := c.nodes[0]
	cert, key := selfSignedPEMPair(t, "other") // adding a certificate makes the node rebuild all certificates
	c.must("POST", "/certificates", object{"cert": cert, "key": key, "snis": []string{"other.test"}}, 201)
	c.must("PATCH", "/certificates/"+id, object{"tags": []string{"changed"}}, 200)
	c.revokeKey("second")
	wantSubset(t, "held-back entity", c.awaitOneHeldBack(n, "", "previous", "does not match")["id"], id)
	wantSubset(t, "certificates", []any{n.commonName("a.test"), n.commonName("other.test")}, []any{"old", "other"})
	repair()
	awaitEqual(t, "certificate", "new", func() any { return n.commonName("a.test") })
	c.awaitNoneHeldBack(n)
}

func TestRevocationAfterRestartWithMismatchedCertificate(t *testing.T) {
	t.Parallel()
	c, id, secrets, repair := startClusterWithMismatchedCertificate(t)
	n := c.nodes[0]
	c.control.stop()
	n.stop()
	n.start()
	n.awaitReady()
	n.checkDenies("first")

	c.control.start()
	c.awaitAdminAPI()
	c.addNode(secrets.settings()...).checkDenies("first")
	c.revokeKey("second")
	for _, n := range c.nodes {
		c.awaitHeldBack(n, func(held []any) bool { // expect two entities: the certificate and its SNI
			text := fmt.Sprint(held)
			return len(held) == 2 && strings.Contains(text, "id:"+id) && strings.Contains(text, "does not match")
		})
	}
	repair()
	for _, n := range c.nodes {
		awaitEqual(t, "certificate", "new", func() any { return n.commonName("a.test") })
		c.awaitNoneHeldBack(n)
	}
}

func TestRevocationWithPluginThatOneNodeLacks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0, withTurnstile(t)...)
	equipped, lacking := c.addNode(withTurnstile(t)...), c.addNode()
	c.addProtectedAPI("first")
	c.must("POST", "/batch", object{"operations": []object{addRoute("new"), addPlugin("new", "turnstile", nil)}}, 200)
	c.revokeKey("first")
	equipped.must("GET", "/new", nil, 403)
	equipped.get("/new?ticket=valid")
	lacking.must("GET", "/new", nil, 503)
	c.awaitOneHeldBack(lacking, "turnstile", "blocking", "does not have the plugin")

	lacking.restartWithout(nil, withTurnstile(t)...)
	lacking.awaitStatus("/new?ticket=valid", 200)
	lacking.checkDenies("first")
	c.awaitEqualRootHashes()
}

func TestRevocationAfterThreeKills(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.addProtectedAPI("first", "second")
	c.revokeKey("first")
	c.control.stop()
	for range 3 {
		n.kill()
		n.start()
		n.awaitReady()
		n.checkDenies("first")
	}
	c.control.start()
	c.awaitAdminAPI()
	c.revokeKey("second")
	n.checkDenies("first")
}

// A node that lost its cache must never accept a revoked key, even if the control plane sends it a
// cached snapshot from before the revocation, followed by a delta.
func TestRevocationAfterLostCache(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.addProtectedAPI("first")
	n := c.addNode()
	c.revokeKey("first")
	c.awaitNoneHeldBack(n)

	var passed atomic.Int64
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	for range 4 {
		clients.Go(func() {
			for ctx.Err() == nil {
				if n.try("GET", "/api?apikey=first", nil).status == 200 {
					passed.Add(1)
				}
			}
		})
	}

	for range 2 {
		n.restartWithout([]string{"cache"})
		n.awaitReady()
		n.checkDenies("first")
	}
	if count := passed.Load(); count > 0 {
		t.Errorf("%d requests with the revoked key passed while the node started", count)
	}
}
