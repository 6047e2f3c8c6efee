package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func certificateExpiry(row map[string]any) float64 {
	details, _ := row["cert_details"].(map[string]any)
	at, _ := details["expiry_timestamp"].(float64)
	return at
}

// A node joins with a token alongside one that uses the shared certificate, and both reconnect after
// all processes restart.
func TestJoinWithToken(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	c.control.awaitOutput(filepath.Join(c.prefix, "join.token"))
	line := c.cli().must("token", "create", "--comment", "the walk")
	if !strings.HasSuffix(line, "@"+c.clusterAddress) || strings.Contains(line, "\n") {
		t.Fatalf("the join line is %q", line)
	}
	joined := c.joinNode(line)
	c.addService("one", up.URL, "/one")
	if info, err := os.Stat(filepath.Join(joined.prefix, "cluster-identity.pem")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode of the identity: %v, %v", info, err)
	}
	row := c.nodeRow(joined)
	if left := time.Until(time.Unix(int64(certificateExpiry(row)), 0)); row["joined"] != true || left < 23*time.Hour || left > 25*time.Hour {
		t.Errorf("the row of the node: %v", row)
	}
	if row := c.nodeRow(c.nodes[0]); row["joined"] != false || certificateExpiry(row) == 0 {
		t.Errorf("the row of the node with the shared certificate: %v", row)
	}
	if out := c.cli().must("nodes"); !strings.Contains(out, joined.nodeID()) || !strings.Contains(out, " own ") || !strings.Contains(out, " shared ") {
		t.Errorf("nodes:\n%s", out)
	}
	var rows []map[string]any
	if err := json.Unmarshal([]byte(c.cli().must("nodes", "--json")), &rows); err != nil || len(rows) != 2 {
		t.Errorf("nodes --json: %d rows, %v", len(rows), err)
	}

	// A restart needs no join token, because the prefix holds the node's identity and the control
	// plane's address.
	joined.stop()
	joined.args = withoutFlag(joined.args, "--join")
	joined.start()
	joined.awaitReady()
	joined.get("/one")
	c.awaitState(joined, "applied")
	c.control.stop()
	c.control.start()
	c.awaitAdminAPI()
	for _, n := range c.nodes {
		c.awaitState(n, "applied")
	}
	c.addService("two", up.URL, "/two")
	joined.get("/two")
	c.control.kill()
	c.control.start()
	c.awaitAdminAPI()
	c.addService("three", up.URL, "/three")
}

// A joined node keeps its identity when files in its prefix are lost or corrupted. If it can no longer
// authenticate, it serves its cached configuration.
func TestJoinedNodeLosesFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	up := newEcho(t, "up")
	n := c.joinNode(c.cli().must("token", "create"))
	addServiceForNode(c, n, "one", up.URL, "/one")
	id, path := n.nodeID(), filepath.Join(n.prefix, "kong.id")
	n.args = withoutFlag(n.args, "--join")

	for _, damage := range []func() error{
		func() error { return os.Remove(path) },
		func() error { return os.Truncate(path, 0) },
		func() error { return os.WriteFile(path, make([]byte, 37), 0o600) },
	} {
		n.stop()
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		n.start()
		n.awaitReady()
		if got := n.nodeID(); got != id {
			t.Fatalf("the node is %s, was %s", got, id)
		}
		c.awaitState(n, "applied")
	}

	// Delete the disk cache while the node runs, and make no further configuration changes.
	if err := os.RemoveAll(filepath.Join(n.prefix, "cache")); err != nil {
		t.Fatal(err)
	}
	eventually(t, 2*waitTimeout, func() error {
		if files, _ := filepath.Glob(filepath.Join(n.prefix, "cache", "*.log")); len(files) == 0 {
			return errors.New("the node's cache is not written again")
		}
		return nil
	}, n.program)

	n.kill()
	if err := os.Truncate(filepath.Join(n.prefix, "cluster-identity.pem"), 100); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.awaitReady()
	n.get("/one")
	if why := fmt.Sprint(n.status.get("/status").field("certificate")); !strings.Contains(why, "cluster-identity.pem") {
		t.Errorf("the status says %s", why)
	}
}

// A token admits only its configured number of nodes, and further attempts are reported.
func TestJoinTokenUseLimit(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	line := c.cli().must("token", "create", "--uses", "1", "--ttl", "30m")
	first := c.joinNode(line)

	unauthorized := c.newNodeWithIdentity([]string{"--join", line})
	unauthorized.start()
	unauthorized.awaitOutput("the join token is used up")
	if r := unauthorized.status.try("GET", "/status/ready", nil); r.checkStatus(503) != nil {
		t.Error(r.checkStatus(503))
	}

	eventually(t, waitTimeout, func() error {
		for _, l := range c.get("/audit/requests?status=401").list("data") {
			if l["path"] == "/clustering/join" && l["method"] == "JOIN" && l["client_ip"] == "127.0.0.1" {
				return nil
			}
		}
		return errors.New("the audit log does not show who was refused")
	})
	if r := c.get("/clustering/data-planes").list("data"); len(r) != 1 {
		t.Errorf("%d nodes are listed", len(r))
	}

	var tokens []map[string]any
	if err := json.Unmarshal([]byte(c.cli().must("token", "list", "--json")), &tokens); err != nil {
		t.Fatal(err)
	}
	used := 0
	for _, token := range tokens {
		if token["state"] == "used up" && token["used"] == float64(1) {
			used++
			if out, err := c.cli().try("token", "revoke", token["id"].(string)); err != nil {
				t.Errorf("token revoke: %s %v", out, err)
			}
			if out, err := c.cli().try("token", "revoke", token["id"].(string)); err == nil {
				t.Errorf("token revoke again: %s", out)
			}
		}
	}
	if used != 1 {
		t.Errorf("tokens: %v", tokens)
	}

	// The first node stays connected, even after restarting with the exhausted token.
	first.stop()
	first.start()
	first.awaitReady()
	c.awaitState(first, "applied")
	unauthorized.stop()
}

// A short-lived certificate is renewed repeatedly over one stream.
func TestNodeCertificateRenewal(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0, "--cluster_node_cert_ttl", "4s")
	n := c.joinNode(c.cli().must("token", "create"))
	before := certificateExpiry(c.nodeRow(n))
	for round := range 3 {
		eventually(t, waitTimeout, func() error {
			if at := certificateExpiry(c.nodeRow(n)); at <= before {
				return fmt.Errorf("round %d: the certificate ends at %v as before", round, at)
			}
			return nil
		}, n.program)
		before = certificateExpiry(c.nodeRow(n))
	}
	if times := strings.Count(n.proc.Output(), "connected to the control plane"); times != 1 {
		t.Errorf("the node has connected %d times", times)
	}
	eventually(t, waitTimeout, func() error {
		if at := n.status.get("/status").number("certificate", "expiry_timestamp"); at < before {
			return fmt.Errorf("the node says that its certificate ends at %v, the control plane at %v", at, before)
		}
		return nil
	}, n.program)
}

// A control plane outage outlasts the node's certificate. Traffic continues, even across a node
// restart, and the node renews the certificate when the control plane returns.
func TestNodeCertificateExpiresDuringOutage(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, grace string
		uses        string
		back        bool
	}{
		{"within the grace", "10m", "1", true},
		{"later, with a token", "1s", "0", true},
		{"later, without a token", "1s", "1", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 0, "--cluster_node_cert_ttl", "2s", "--cluster_node_cert_grace", test.grace)
			up := newEcho(t, "up")
			n := c.joinNode(c.cli().must("token", "create", "--uses", test.uses))
			c.addService("one", up.URL, "/one")

			c.control.kill()
			n.stop()
			n.start()
			n.awaitReady()

			end := n.status.get("/status").number("certificate", "expiry_timestamp")
			eventually(t, waitTimeout, func() error {
				if r := n.try("GET", "/one", nil); r.checkStatus(200) != nil {
					t.Fatal(r.checkStatus(200))
				}
				if left := time.Until(time.Unix(int64(end)+2, 0)); left > 0 {
					return fmt.Errorf("%v are left", left)
				}
				return nil
			}, n.program)

			c.control.start()
			c.awaitAdminAPI()
			if test.back {
				c.awaitState(n, "applied")
				c.addService("two", up.URL, "/two")
				return
			}

			n.awaitOutput("has expired")
			n.get("/one")
			eventually(t, waitTimeout, func() error {
				if why := n.status.get("/status").text("certificate", "error"); !strings.Contains(why, "expired") {
					return fmt.Errorf("/status says %q", why)
				}
				return nil
			}, n.program)

			// A new token lets the node rejoin.
			n.stop()
			n.args = append(withoutFlag(n.args, "--join"), "--join", c.cli().must("token", "create"))
			n.start()
			c.awaitState(n, "applied")
			c.addService("two", up.URL, "/two")
		})
	}
}

// A revoked node is disconnected immediately and keeps proxying with its last configuration. After
// "nodes forget" removes it from the node list, it can join again.
func TestRevokeNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	n := c.joinNode(c.cli().must("token", "create"))
	c.addService("one", up.URL, "/one")
	c.cli().must("nodes", "revoke", n.nodeID())
	n.awaitOutput("the node is revoked")
	c.awaitState(n, "revoked")
	c.must("POST", "/services/one/routes", form("name", "late", "paths[]", "/late"), 201)
	c.nodes[0].awaitRoute("/late")
	n.get("/one")
	n.must("GET", "/late", nil, 404)
	n.stop()
	n.start()
	n.awaitReady() // the node starts from its disk cache
	n.get("/one")
	n.awaitOutput("the node is revoked")
	if out, err := c.cli().try("nodes", "revoke", "no-such-node"); err == nil || !strings.Contains(out, "no-such-node") {
		t.Errorf("revoke of what is not there: %s %v", out, err)
	}
	c.cli().must("nodes", "forget", n.nodeID())
	n.stop()
	n.args = append(withoutFlag(n.args, "--join"), "--join", c.cli().must("token", "create"))
	n.start()
	c.awaitState(n, "applied")
	n.awaitRoute("/late")

	// A node with the shared certificate is addressed by its ID.
	other := c.nodes[0]
	if out, err := c.cli().try("nodes", "forget", other.nodeID()); err == nil || !strings.Contains(out, "listed again") {
		t.Errorf("forget of a connected one: %s %v", out, err)
	}
	c.cli().must("nodes", "revoke", other.nodeID())
	c.awaitState(other, "revoked")
	other.get("/one")
	other.stop()
	c.cli().must("nodes", "forget", other.nodeID())
	other.start()
	c.awaitState(other, "applied")
}

// A node rejects another cluster's control plane, whether it has a token or a certificate, and keeps
// its configuration.
func TestJoinWrongCluster(t *testing.T) {
	t.Parallel()
	c, outsider := newCluster(t, 0), newCluster(t, 0)
	up := newEcho(t, "up")
	line := c.cli().must("token", "create", "--address", outsider.clusterAddress)
	lost := c.newNodeWithIdentity([]string{"--join", line})
	lost.start()
	lost.awaitOutput("the control plane belongs to another cluster")
	if used := outsider.get("/audit/requests").list("data"); len(used) != 0 {
		t.Errorf("the other cluster has heard of the token: %v", used)
	}
	lost.stop()

	n := c.joinNode(c.cli().must("token", "create"))
	addServiceForNode(c, n, "one", up.URL, "/one")
	n.stop()
	n.args = append(withoutFlag(n.args, "--join"), "--cluster_control_plane", outsider.clusterAddress)
	n.start()
	n.awaitReady()
	n.awaitOutput("the control plane belongs to another cluster")
	n.get("/one")
	if rows := outsider.get("/clustering/data-planes").list("data"); len(rows) != 0 {
		t.Errorf("the other cluster lists %v", rows)
	}
	n.stop()
	n.args = withoutFlag(n.args, "--cluster_control_plane")
	n.start()
	c.awaitState(n, "applied")
}

// addServiceForNode is like addService but waits only for n.
func addServiceForNode(c *cluster, n *node, name, url, path string) {
	c.t.Helper()
	c.must("POST", "/services", form("name", name, "url", url), 201)
	c.must("POST", "/services/"+name+"/routes", form("name", name, "paths[]", path), 201)
	n.awaitRoute(path)
}

// A second node with the same ID can neither join nor replace the first.
func TestJoinWithDuplicateID(t *testing.T) {
	t.Parallel()
	const id = "0b9a3ad0-5f1c-4c2b-8a53-8d6c0f8f4c11"
	c := newCluster(t, 0)
	up := newEcho(t, "up")
	line := c.cli().must("token", "create", "--uses", "0")
	first := c.joinNode(line, "--node_id", id)
	addServiceForNode(c, first, "one", up.URL, "/one")
	second := c.newNodeWithIdentity([]string{"--join", line}, "--node_id", id)
	second.start()
	second.awaitOutput("a node with that id is connected")
	second.stop()

	// A node with the shared certificate cannot use the ID.
	third := c.newNode("--node_id", id)
	third.start()
	third.awaitOutput("belongs to a node that has joined")
	third.stop()

	// Try the same ID with a copy of the first node's prefix directory.
	fourth := c.newNodeWithIdentity(nil, "--node_id", id)
	if err := os.CopyFS(fourth.prefix, os.DirFS(first.prefix)); err != nil {
		t.Fatal(err)
	}
	fourth.start()
	fourth.awaitOutput("connected to the control plane")
	c.must("POST", "/services/one/routes", form("paths[]", "/two"), 201, headers{"X-Sluice-Wait", "2"})
	rows := c.get("/clustering/data-planes").list("data")
	if len(rows) != 2 || rows[0]["duplicate_of"] != id && rows[1]["duplicate_of"] != id {
		t.Errorf("listed are %v", rows)
	}
	c.must("POST", "/clustering/data-planes/"+id+"/revoke", nil, 204)
	for _, n := range []*node{first, fourth} {
		n.get("/two")
		awaitEqual(t, "connected", false, func() any { return n.status.get("/status").field("control_plane", "connected") })
	}
	fourth.stop()
	first.stop()
}

// A drained node reports that it is not ready, but still serves requests.
func TestDrainNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	n := c.nodes[0]
	c.cli().must("nodes", "drain", n.nodeID())
	n.status.must("GET", "/status/ready", nil, 503)
	n.get("/one")
	expectDraining := func(draining bool) {
		t.Helper()
		eventually(t, waitTimeout, func() error {
			if got := c.get("/clustering/data-planes").list("data")[0]["draining"]; got != draining {
				return fmt.Errorf("the row says draining: %v, want %t", got, draining)
			}
			return nil
		}, n.program)
	}
	expectDraining(true)
	c.cli().must("nodes", "drain", "--off", n.nodeID())
	n.status.get("/status/ready")
	expectDraining(false)
	n.stop()
	c.awaitState(n, "away")
	if out, err := c.cli().try("nodes", "drain", n.nodeID()); err == nil || !strings.Contains(out, "not connected") {
		t.Errorf("drain of one that is away: %s %v", out, err)
	}
}

// The Admin API offers the CLI's operations on join tokens and nodes, to admins only.
func TestClusterMembershipAPI(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, prefix: filepath.Join(t.TempDir(), "cp"), clusterAddress: process.FreeAddress()}
	admin := process.FreeAddress()
	c.client = &client{t: t, base: "http://" + admin}
	c.control = &program{t: t, name: "sluice-controlplane", args: []string{
		"--prefix", c.prefix, "--admin_listen", admin, "--cluster_listen", c.clusterAddress, "--status_listen", "off",
		"--enforce_rbac", "on", "--cluster_advertise", "cp.example:8005",
	}}
	c.control.start()
	eventually(t, waitTimeout, func() error { return c.try("GET", "/", nil).checkStatus(401) }, c.control)

	token := func(role string) headers {
		t.Helper()
		return headers{"Kong-Admin-Token", c.cli().must("admin-token", "create", role, "role="+role)}
	}
	reader, editor, adminToken := token("read-only"), token("editor"), token("admin")

	for _, call := range []struct{ method, path string }{
		{"GET", "/clustering/tokens"},
		{"POST", "/clustering/tokens"},
		{"DELETE", "/clustering/tokens/x"},
		{"DELETE", "/clustering/data-planes/x"},
		{"POST", "/clustering/data-planes/x/revoke"},
		{"POST", "/clustering/data-planes/x/drain"},
	} {
		c.must(call.method, call.path, nil, 401)
		for _, caller := range []headers{reader, editor} {
			c.must(call.method, call.path, nil, 403, caller)
		}
	}

	created := c.must("POST", "/clustering/tokens", object{"uses": 3, "ttl": 600, "comment": "from afar"}, 201, adminToken)
	if line := created.text("join"); line != created.text("token")+"@cp.example:8005" || created.header.Get("Cache-Control") != "no-store" {
		t.Errorf("the join line: %q", line)
	}
	path := "/clustering/tokens/" + created.text("id")
	if fetched := c.must("GET", path, nil, 200, adminToken); fetched.text("token") != "" || fetched.text("join") != "" ||
		fetched.number("uses") != 3 || fetched.text("state") != "good" {
		t.Errorf("the token is shown as %s", fetched.body)
	}

	for _, wrong := range []object{{"uses": -1}, {"ttl": 0}, {"address": "here"}, {"secret": "mine"}} {
		c.must("POST", "/clustering/tokens", wrong, 400, adminToken)
	}

	line := c.must("POST", "/clustering/tokens", object{"address": c.clusterAddress}, 201, adminToken).text("join")
	c.must("DELETE", path, nil, 204, adminToken)
	c.must("GET", path, nil, 404, adminToken)

	n := c.newNodeWithIdentity([]string{"--join", line})
	n.start()
	id := "/clustering/data-planes/"
	eventually(t, waitTimeout, func() error {
		rows := c.must("GET", "/clustering/data-planes", nil, 200, reader).list("data")
		if len(rows) == 0 {
			return errors.New("no node is listed")
		}
		id = "/clustering/data-planes/" + rows[0]["id"].(string)
		return nil
	}, n.program)
	eventually(t, waitTimeout, func() error {
		if state := c.must("GET", id, nil, 200, reader).text("state"); state != "applied" {
			return fmt.Errorf("the node is %s", state)
		}
		return nil
	}, n.program)
	n.awaitReady()

	c.must("POST", id+"/drain", nil, 204, adminToken)
	n.status.must("GET", "/status/ready", nil, 503)
	c.must("DELETE", id+"/drain", nil, 204, adminToken)

	c.must("POST", id+"/revoke", nil, 204, adminToken)
	n.awaitOutput("the node is revoked")
	if row := c.must("GET", id, nil, 200, reader); row.text("state") != "revoked" || row.number("revoked_at") == 0 {
		t.Errorf("the row: %s", row.body)
	}
	eventually(t, waitTimeout, func() error { return c.try("POST", id+"/drain", nil, adminToken).checkStatus(409) })

	c.must("DELETE", id, nil, 204, adminToken)
	c.must("GET", id, nil, 404, adminToken)
	c.must("DELETE", id, nil, 404, adminToken)
	c.must("POST", id+"/revoke", nil, 404, adminToken)

	objects := fmt.Sprint(c.must("GET", "/audit/objects?dao_name=cluster_nodes", nil, 200, adminToken).list("data"))
	if !strings.Contains(objects, "revoke node") || !strings.Contains(objects, "admin") {
		t.Errorf("the audit log does not say who revoked: %s", objects)
	}
	secret := strings.Split(line, ".")[2]
	for _, log := range []string{"/audit/objects", "/audit/requests"} {
		if strings.Contains(string(c.must("GET", log, nil, 200, adminToken).body), secret) {
			t.Errorf("%s shows the secret of a token", log)
		}
	}
}

// The systemd unit passes the join token as a credential, which is blank if there is none.
func TestJoinTokenFromSystemd(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	for credential, n := range map[string]*node{"\n": c.newNode(), c.cli().must("token", "create"): c.newNodeWithIdentity(nil)} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "join"), []byte(credential), 0o400); err != nil {
			t.Fatal(err)
		}
		n.env = []string{"CREDENTIALS_DIRECTORY=" + dir}
		n.copyPrefixTemplate()
		n.start()
		n.awaitReady()
	}
}
