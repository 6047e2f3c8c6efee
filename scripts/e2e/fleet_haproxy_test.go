package e2e

import (
	"encoding/base64"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// Behind the PROXY protocol, the Admin API sees the client of a trusted peer, and direct clients still work.
func TestAdminAPIBehindHAProxy(t *testing.T) {
	t.Parallel()
	admin, socket := process.FreeAddress(), filepath.Join(t.TempDir(), "admin")
	args := []string{"--prefix", t.TempDir(), "--admin_listen", admin + " proxy_protocol, unix:" + socket + " proxy_protocol"}
	control := &program{t: t, name: "sluice-controlplane", args: append([]string{
		"--cluster_listen=off", "--status_listen=off", "--enforce_rbac=on", "--admin_gui_auth=basic-auth", "--audit_log=on",
		"--nginx_admin_real_ip_header=proxy_protocol", "--nginx_admin_set_real_ip_from=127.0.0.1; set_real_ip_from unix:", "--nginx_admin_deny=192.0.2.66",
	}, args...)}
	control.start()
	control.awaitOutput("control plane started")

	token, err := newCLI(t, args...).try("admin-token", "create", "ci", "role=admin")
	if err != nil {
		t.Fatalf("admin-token create: %v\n%s", err, token)
	}
	direct, authorized := &client{t: t, base: "http://" + admin}, headers{"Kong-Admin-Token", strings.TrimSpace(token)}

	var trusted *client
	for i, c := range []struct{ server, want string }{
		{admin + " send-proxy source 127.0.0.2", "127.0.0.2"},
		{admin + " send-proxy", "192.0.2.7"},
		{"unix@" + socket + " send-proxy", "192.0.2.7"},
		{admin + " send-proxy-v2", "192.0.2.7"},
	} {
		front := process.FreeAddress()
		startHAProxy(t, front, "listen a\nbind "+front+"\n"+claimedClient+"server s "+c.server)
		trusted = &client{t: t, base: "http://" + front}

		name := fmt.Sprint("c", i)
		trusted.must("POST", "/consumers", form("username", name), 201, authorized, headers{"X-Client", "192.0.2.7", "proxy_protocol", "192.0.2.99"})
		objects := direct.get("/audit/objects?dao_name=consumers", authorized).list("data")
		if len(objects) != i+1 || objects[0]["client_ip"] != c.want {
			t.Errorf("server %s: the audit log has %v, want the client %s first", c.server, objects, c.want)
		}
	}
	trusted.must("GET", "/", nil, 403, authorized, headers{"X-Client", "192.0.2.66"})

	login := func(name, from string) int {
		credentials := "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":wrong"))
		return trusted.try("GET", "/auth", nil, headers{"Authorization", credentials, "Kong-Admin-User", name, "X-Client", from}).status
	}
	for i := 0; login(fmt.Sprint("user", i), "192.0.2.7") != 429; i++ {
		if i == 200 {
			t.Fatal("failed logins from one address are not limited")
		}
	}
	if status := login("other", "192.0.2.8"); status != 401 {
		t.Errorf("a login from another client of the load balancer = %d, want 401", status)
	}
}

// A node joins through a load balancer that routes by SNI, sends PROXY headers and checks readiness with them.
func TestClusterBehindHAProxy(t *testing.T) {
	t.Parallel()
	cluster, status, front := process.FreeAddress(), process.FreeAddress(), process.FreeAddress()
	c := newCluster(t, 0, "--cluster_listen", cluster+" proxy_protocol", "--status_listen", status+" proxy_protocol",
		"--nginx_http_real_ip_header=proxy_protocol", "--nginx_http_set_real_ip_from=127.0.0.1")
	c.clusterAddress = cluster
	_, statusPort, _ := net.SplitHostPort(status)
	startHAProxy(t, front, fmt.Sprintf(`frontend f
		bind %s
		tcp-request inspect-delay 30s
		tcp-request connection set-src ipv4(192.0.2.7)
		tcp-request content accept if { req.ssl_hello_type 1 }
		use_backend b if { req.ssl_sni -i cp.example } || { req.ssl_sni -m end .cluster.sluice.internal }
	backend b
		option httpchk GET /status/ready
		server s %s send-proxy-v2 check port %s check-send-proxy inter 1s fall 1 rise 1`, front, cluster, statusPort))
	byName := process.FreeAddress()
	startHAProxy(t, byName, fmt.Sprintf(`listen only_by_name
		bind %s
		tcp-request inspect-delay 30s
		tcp-request content reject unless { req.ssl_sni -i cp.example }
		server s %s`, byName, front))

	named := c.joinNode(c.cli().must("token", "create", "--address", byName), "--cluster_server_name=cp.example")
	unnamed := c.joinNode(c.cli().must("token", "create", "--address", front))
	for _, n := range []*node{named, unnamed} {
		if row := c.nodeRow(n); row["joined"] != true || row["ip"] != "192.0.2.7" {
			t.Errorf("got the node %v, want a joined one at 192.0.2.7", row)
		}
	}
	c.addNode() // connects directly, without a header
	c.addService("one", newEcho(t, "up").URL, "/one")
	if out := c.cli().must("health"); out == "" {
		t.Error("health printed nothing")
	}
	c.cli().must("nodes", "revoke", named.nodeID())
	c.awaitState(named, "revoked")
}
