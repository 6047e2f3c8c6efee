package e2e

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

var asCSV = headers{"Accept", "text/csv"}

// pastUsage is a period that ended long enough ago.
func pastUsage() string {
	return "/usage?to=" + time.Now().UTC().AddDate(0, 0, -2).Format(time.DateOnly)
}

// countAlice sends requests as Alice, and returns once the node has counted them. It counts a request after the
// response, but before the next request on the connection.
func (n *node) countAlice(requests int) {
	t := n.client.t
	t.Helper()
	conn, err := net.DialTimeout("tcp", strings.TrimPrefix(n.base, "http://"), waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))

	const start = "GET /api HTTP/1.1\r\nHost: localhost\r\n"
	_, _ = io.WriteString(conn, strings.Repeat(start+"apikey: alice\r\n\r\n", requests)+start+"Connection: close\r\n\r\n")
	responses, err := io.ReadAll(conn)
	if err != nil || strings.Count(string(responses), "HTTP/1.1 200") != requests {
		t.Fatalf("got %q and %v, want %d responses with 200", responses, err, requests)
	}
}

// expectExport expects the first export to have Alice's requests.
func expectExport(c *cluster, requests int) *response {
	c.t.Helper()
	r := c.get("/usage", asCSV)
	if want := fmt.Sprintf(",alice,,%d,", requests); !strings.Contains(string(r.body), want) {
		c.t.Errorf("exported %q, want %q", r.body, want)
	}
	return r
}

func expectRefusedExport(t *testing.T, c *cluster, words ...string) {
	t.Helper()
	got := c.must("GET", "/usage", nil, 503, asCSV).text("message")
	t.Log(got)
	for _, want := range words {
		if !strings.Contains(got, want) {
			t.Errorf("the refusal %q lacks %q", got, want)
		}
	}
}

func TestUsageExportFailsWhileTheDiskIsFull(t *testing.T) {
	t.Parallel()
	disk := mountSmallDisk(t, 8<<20)
	c := newClusterWithPrefix(t, filepath.Join(disk, "cp"))
	addCustomers(c, "", nil, "alice")
	c.must("POST", "/workspaces", object{"name": "idle"}, 201)
	n := c.addNode()
	c.addNode("--traffic_report", "off").callAs("alice", 200)
	free := fillDisk(t, disk)
	n.countAlice(3)

	expectRefusedExport(t, c, "undelivered requests: 3", n.nodeID(), "no space left on device")
	expectAllWords(t, c.cli().mustFail("usage", "--csv"), "incomplete")
	c.get(pastUsage(), asCSV)
	c.get("/idle/usage", asCSV)
	for _, path := range []string{"/usage", "/consumers/alice/usage"} {
		testkit.WaitFor(t, "a warning at "+path, func() bool { return strings.Contains(c.get(path).text("incomplete"), "requests: 3") })
	}
	expectAllWords(t, c.cli().must("usage"), "warning: usage may be incomplete")
	c.awaitFleetChecks("store_unwritable")

	free()
	expectExport(c, 3)
	testkit.WaitFor(t, "the warning to end", func() bool { return c.get("/usage").text("incomplete") == "" })
	c.awaitFleetChecks("")
}

func TestUnwritableLedgerIsAProblem(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	addCustomers(c, "", nil, "alice")
	n := c.addNode()
	obstacle := filepath.Join(c.prefix, "usage.db.new")
	if err := os.MkdirAll(filepath.Join(obstacle, "file"), 0o750); err != nil {
		t.Fatal(err)
	}
	n.countAlice(1)
	expectRefusedExport(t, c, "the ledger cannot be written")
	c.awaitFleetChecks("store_unwritable")

	if err := os.RemoveAll(obstacle); err != nil {
		t.Fatal(err)
	}
	expectExport(c, 1)
	c.awaitFleetChecks("")
}

func TestUsageExportIsCompleteRightAfterAnOutage(t *testing.T) {
	t.Parallel()
	onEitherStore(t, func(t *testing.T, settings []string) {
		t.Parallel()
		c := newCluster(t, 0, settings...)
		addCustomers(c, "", nil, "alice")
		n := c.addNode()
		n.countAlice(1)
		expectExport(c, 1)

		c.control.stop()
		n.countAlice(2)
		c.startControlFrom("")
		expectExport(c, 3)
	})
}

func TestUsageExportAsksTheNodesOfAllControlPlanes(t *testing.T) {
	t.Parallel()
	db := postgrestest.New(t)
	a := newCluster(t, 0, "--store_url", db.URL())
	addCustomers(a, "", nil, "alice")
	b := newCluster(t, 0, "--store_url", db.URL())
	onA, onB := a.addNode(), b.addNode()
	a.awaitState(onB, "applied")
	for round := 1; round <= 10; round++ {
		onA.countAlice(1)
		onB.countAlice(1)
		expectExport(a, 2*round)
	}

	db.SQL(t, "ALTER TABLE sluice.usage_days ADD CONSTRAINT broken CHECK (false) NOT VALID")
	onB.countAlice(1)
	expectRefusedExport(t, a, "undelivered requests: 1", onB.nodeID(), "broken")
	a.get(pastUsage(), asCSV)
	testkit.WaitFor(t, "a warning", func() bool { return a.get("/usage").text("incomplete") != "" })
	db.SQL(t, "ALTER TABLE sluice.usage_days DROP CONSTRAINT broken")
	expectExport(a, 21)

	db.SQL(t, "ALTER SYSTEM SET default_transaction_read_only = on")
	db.SQL(t, "SELECT pg_reload_conf()")
	testkit.WaitFor(t, "a write to fail", func() bool { return a.try("POST", "/consumers", object{"username": "bob"}).status >= 500 })
	onB.countAlice(1)
	expectRefusedExport(t, a)
	db.SQL(t, "ALTER SYSTEM SET default_transaction_read_only = off")
	db.SQL(t, "SELECT pg_reload_conf()")
}

func TestFrozenNodeDoesNotHangTheUsageExport(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	addCustomers(c, "", nil, "alice")
	n := c.addNode()
	id := n.nodeID()
	n.countAlice(1)
	n.signal(syscall.SIGSTOP)
	defer n.signal(syscall.SIGCONT)

	expectRefusedExport(t, c, id, "does not respond")
	c.get(pastUsage(), asCSV)
}

func TestUpgradeFromReleaseExportsTheUsageOfOldNodes(t *testing.T) {
	release := releaseBinaries(t)
	disk := mountSmallDisk(t, 8<<20)
	c := newClusterWithPrefix(t, filepath.Join(disk, "cp"))
	addCustomers(c, "", nil, "alice")
	old := c.newNode()
	old.dir = release
	old.start()
	old.awaitReady()

	free := fillDisk(t, disk)
	old.countAlice(1)
	testkit.WaitFor(t, "a warning", func() bool { return c.get("/usage").text("incomplete") != "" })
	expectRefusedExport(t, c, old.nodeID(), "no space left on device")
	c.get(pastUsage(), asCSV)

	free()
	awaitUsage(c, "alice:1")
	if warning := expectExport(c, 1).header.Get("X-Sluice-Warning"); warning != "" {
		t.Errorf("the export warns %q, although the node has delivered", warning)
	}
}
