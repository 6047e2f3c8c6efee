package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/relay"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// Both sides detect a stalled stream on a live TCP connection by missing heartbeats, and the node
// reconnects.
func TestStalledStream(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n, link := c.addRelayedNode()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")
	link.Set(relay.Stall)
	began := time.Now()
	c.awaitStateWithin(n, faultDetectionTimeout, "away")
	n.awaitDisconnected(faultDetectionTimeout, "")
	t.Logf("both sides had noticed after %v", time.Since(began).Round(time.Second))
	c.must("POST", "/services/one/routes", form("paths[]", "/meanwhile"), 201)
	// Only new connections pass; the existing ones remain stalled.
	link.Set(relay.Pass)
	n.awaitRoute("/meanwhile")
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// A node that reads one byte per second does not delay others. Its stream is closed, and it catches up
// once the link recovers.
func TestSlowReader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	slow, link := c.addRelayedNode()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := slow.startTraffic(t, "/one", "up")
	link.Set(relay.Trickle)
	for i := range 20 {
		path := fmt.Sprintf("/slow%d", i)
		c.must("POST", "/services/one/routes", form("paths[]", path), 201, headers{"X-Sluice-Wait", "1", "X-Sluice-Wait-Timeout", "10"})
		if r := c.nodes[0].try("GET", path, nil); r.checkStatus(200) != nil {
			t.Fatalf("the other node after a waited write: %v", r.checkStatus(200))
		}
	}
	row := c.listNodes()["node2"]
	if row["state"] == "applied" {
		t.Errorf("a node that reads a byte a second is %v", row["state"])
	}
	link.Set(relay.Pass)
	slow.awaitRoute("/slow19")
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// A link that flaps delivers changes while it is up, and never causes a wrong response.
func TestFlappingLink(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n, link := c.addRelayedNode()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")
	writes := 0
	for range 4 {
		link.Set(relay.Refuse)
		n.awaitDisconnected(waitTimeout, "")
		for end := writes + 40; writes < end; writes++ {
			c.must("PUT", fmt.Sprintf("/services/one/routes/f%d", writes%20), object{"paths": []string{fmt.Sprintf("/flap%d", writes)}}, 200)
		}
		link.Set(relay.Pass)
		n.awaitRoute(fmt.Sprintf("/flap%d", writes-1))
	}
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// A suspended node, as under a debugger or during a VM migration, is listed as disconnected. Other
// nodes continue, and it catches up when it resumes.
func TestSuspendedNodeCatchesUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := c.nodes[0].startTraffic(t, "/one", "up")
	stopped := c.nodes[1]
	suspend(t, stopped.program)
	c.awaitStateWithin(stopped, faultDetectionTimeout, "away")
	for i := range 300 {
		c.must("PUT", fmt.Sprintf("/services/one/routes/s%d", i%50), object{"paths": []string{fmt.Sprintf("/stopped%d", i)}}, 200)
	}
	c.nodes[0].awaitRoute("/stopped299")
	if err := stopped.proc.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	stopped.awaitRoute("/stopped299")
	stopped.must("GET", "/stopped200", nil, 404)
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// namespace is a network namespace with one link to the host, which iptables can break.
type namespace struct {
	t                   *testing.T
	name                string
	hostIP, namespaceIP string // addresses of the link's two ends
}

// newNamespace creates a network namespace. Without the privilege, the test skips, or fails with
// CI=true.
func newNamespace(t *testing.T) *namespace {
	t.Helper()
	testkit.Program(t, "ip")
	testkit.Program(t, "iptables")

	number := os.Getpid() % 250
	ns := &namespace{
		t:           t,
		name:        fmt.Sprintf("sluice%d", os.Getpid()),
		hostIP:      fmt.Sprintf("10.231.%d.1", number),
		namespaceIP: fmt.Sprintf("10.231.%d.2", number),
	}
	hostLink, peerLink := "sl"+strconv.Itoa(os.Getpid())+"a", "sl"+strconv.Itoa(os.Getpid())+"b"
	t.Cleanup(func() {
		_ = exec.Command("ip", "link", "del", hostLink).Run()
		_ = exec.Command("ip", "netns", "del", ns.name).Run()
	})

	for _, args := range [][]string{
		{"ip", "netns", "add", ns.name},
		{"ip", "link", "add", hostLink, "type", "veth", "peer", "name", peerLink, "netns", ns.name},
		{"ip", "addr", "add", ns.hostIP + "/30", "dev", hostLink},
		{"ip", "link", "set", hostLink, "up"},
		{"ip", "-n", ns.name, "addr", "add", ns.namespaceIP + "/30", "dev", peerLink},
		{"ip", "-n", ns.name, "link", "set", peerLink, "up"},
		{"ip", "-n", ns.name, "link", "set", "lo", "up"},
		{"ip", "netns", "exec", ns.name, "iptables", "-L", "-n"},
	} {
		if err := ns.run(args...); err != nil {
			testkit.Missing(t, fmt.Sprintf("root for a network namespace (%v)", err))
		}
	}
	return ns
}

func (ns *namespace) run(args ...string) error {
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// iptables runs iptables in the namespace.
func (ns *namespace) iptables(args ...string) {
	ns.t.Helper()
	if err := ns.run(append([]string{"ip", "netns", "exec", ns.name, "iptables"}, args...)...); err != nil {
		ns.t.Fatal(err)
	}
}

// Packets are dropped silently, as by a firewall that has lost the connection's state, so neither side
// gets a FIN or RST.
func TestHalfOpenConnection(t *testing.T) {
	t.Parallel()
	ns := newNamespace(t)
	c := newCluster(t, 0, "--cluster_listen", ns.hostIP+":8005")
	n := c.newNode("--cluster_control_plane", ns.hostIP+":8005", "--proxy_listen", ns.namespaceIP+":8000", "--status_listen", ns.namespaceIP+":8100")
	n.base, n.status.base = "http://"+ns.namespaceIP+":8000", "http://"+ns.namespaceIP+":8100"
	n.wrap = []string{"ip", "netns", "exec", ns.name}
	n.start()
	n.awaitReady()
	up := newEcho(t, "up")
	// The upstream is at the host's end of the link.
	upstream := "http://" + ns.hostIP + ":" + up.address()[strings.LastIndex(up.address(), ":")+1:]
	exposeUpstreamAt(t, ns.hostIP, up)
	c.addService("one", upstream, "/one")
	traffic := n.startTraffic(t, "/one", "up")
	ns.iptables("-A", "OUTPUT", "-p", "tcp", "--dport", "8005", "-j", "DROP")
	ns.iptables("-A", "INPUT", "-p", "tcp", "--sport", "8005", "-j", "DROP")
	began := time.Now()
	c.must("POST", "/services/one/routes", form("paths[]", "/dropped"), 201)
	n.awaitDisconnected(2*faultDetectionTimeout, "")
	c.awaitStateWithin(n, faultDetectionTimeout, "away")
	t.Logf("both sides had noticed after %v", time.Since(began).Round(time.Second))
	n.must("GET", "/dropped", nil, 404)
	ns.iptables("-F")
	n.awaitRoute("/dropped")
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// exposeUpstreamAt exposes an upstream on the same port of another local address.
func exposeUpstreamAt(t *testing.T, address string, up *echo) {
	t.Helper()
	port := up.address()[strings.LastIndex(up.address(), ":")+1:]
	r, err := relay.NewAt(address+":"+port, up.address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
}

// Both planes shut down gracefully under load: no proxy response is truncated, and no acknowledged
// write is lost.
func TestStopUnderLoad(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	background := c.nodes[0].startTraffic(t, "/one", "up")

	for round := range 3 {
		var written atomic.Int64
		done := make(chan error, 1)
		go func() {
			for {
				r := c.try("PUT", "/services/counter", object{"host": "h", "path": fmt.Sprintf("/%d", written.Load()+1)})
				if r.checkStatus(200) != nil {
					done <- r.err
					return
				}
				written.Add(1)
			}
		}()

		testkit.WaitFor(t, "some writes", func() bool { return written.Load() >= 20 })
		c.control.stop()
		if err := <-done; err == nil {
			t.Error("a write was answered with an error by a control plane that stops")
		}

		c.control.start()
		c.awaitAdminAPI()
		got := c.get("/services/counter").text("path")
		if want, after := fmt.Sprintf("/%d", written.Load()), fmt.Sprintf("/%d", written.Load()+1); got != want && got != after {
			t.Errorf("round %d: %s is there, %s was acknowledged", round, got, want)
		}
		c.must("PUT", "/services/counter", object{"host": "h", "path": "/0"}, 200)
	}

	background.stopAndCheck()

	// Stop a data plane while clients send requests.
	n := c.nodes[1]
	before := up.calls.Load()
	errs := make(chan error, 8)
	for range cap(errs) {
		go func() { errs <- requestUntilStopped(n) }()
	}

	testkit.WaitFor(t, "some requests", func() bool { return up.calls.Load() >= before+200 })
	n.stop()
	for range cap(errs) {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}

	c.nodes = c.nodes[:1]
	c.awaitStateWithin(n, waitTimeout, "away")
}

// requestUntilStopped sends requests until the node stops accepting them. It returns an error for an
// incomplete response.
func requestUntilStopped(n *node) error {
	for {
		r := n.try("GET", "/one", nil)
		switch {
		case r.err == nil && r.status == 200 && strings.Contains(string(r.body), `"name":"up"`):
		case r.err == nil:
			return fmt.Errorf("a node that stops answers %d %.100s", r.status, r.body)
		case r.status != 0:
			return fmt.Errorf("a node that stops tears an answer: %w", r.err)
		case errors.Is(r.err, syscall.ECONNREFUSED) || errors.Is(r.err, syscall.ECONNRESET) || strings.Contains(r.err.Error(), "EOF"):
			// The connection was refused, or was in the accept queue when the listener closed.
			return nil
		default:
			return r.err
		}
	}
}
