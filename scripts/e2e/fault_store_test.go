package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// A control plane whose store has a torn or zeroed page refuses to start and explains how to recover.
// Nodes keep their configuration, and follow a restored backup.
func TestDamagedStore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	for i := range 200 {
		c.must("PUT", fmt.Sprintf("/services/filler%d", i), object{"host": strings.Repeat("h", 100)}, 200)
	}
	c.awaitEqualRootHashes()

	c.control.stop()
	backup := filepath.Join(t.TempDir(), "backup")
	c.cli().must("backup", backup)
	good, err := os.ReadFile(c.storeFile())
	if err != nil {
		t.Fatal(err)
	}

	page := os.Getpagesize()
	at := strings.Index(string(good), `"name":"filler100"`)
	if at < 0 {
		t.Fatal("the store does not have what was written")
	}

	// Damage every copy of the entity, because free pages are not verified.
	each := func(damage func(b []byte, at int)) func(b []byte) []byte {
		return func(b []byte) []byte {
			for i := range b {
				if strings.HasPrefix(string(good[i:min(len(good), i+32)]), `"name":"filler100"`) {
					damage(b, i)
				}
			}
			return b
		}
	}

	traffic := n.startTraffic(t, "/one", "up")
	for name, damage := range map[string]func(b []byte) []byte{
		"zeroed page": each(func(b []byte, at int) { clear(b[at/page*page : (at/page+1)*page]) }),
		"torn page":   each(func(b []byte, at int) { copy(b[at/page*page+page/2:(at/page+1)*page], b[:page/2]) }),
		"truncated":   func(b []byte) []byte { return b[:at/page*page] },
		"flipped bit": each(func(b []byte, at int) { b[at+10] ^= 4 }),
	} {
		t.Run(name, func(t *testing.T) {
			if err := os.WriteFile(c.storeFile(), damage([]byte(string(good))), 0o600); err != nil {
				t.Fatal(err)
			}
			refused := &program{t: t, name: c.control.name, args: c.control.args}
			if out := refused.expectFailure(); !strings.Contains(out, c.storeFile()) || !strings.Contains(out, "restore") {
				t.Errorf("the error names neither the file nor the command:\n%s", out)
			}
			n.get("/one")
		})
	}

	c.cli().must("restore", backup)
	c.control.start()
	c.awaitAdminAPI()
	c.must("POST", "/services/one/routes", form("paths[]", "/restored"), 201)
	n.awaitRoute("/restored")
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// Copying an old store file into place does not roll nodes back. They keep serving their newer
// configuration and are listed as "held". The restore command increments the store's generation, which
// does roll them back.
func TestOldStoreFileDoesNotRollBackNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	c.control.stop()
	old := filepath.Join(t.TempDir(), "old")
	copyFile(t, old, c.storeFile())
	c.control.start()
	c.awaitAdminAPI()

	c.addService("two", up.URL, "/two")
	traffic := n.startTraffic(t, "/two", "up")

	c.control.kill()
	copyFile(t, c.storeFile(), old)
	c.control.start()
	c.awaitAdminAPI()
	row := c.awaitStateWithin(n, waitTimeout, "held")
	if reason, _ := row["reason"].(string); !strings.Contains(reason, "older copy") {
		t.Errorf("the reason is %v", row["reason"])
	}
	if r := c.get("/services"); len(r.list("data")) != 1 {
		t.Errorf("the old store has %s", r.body)
	}

	// New writes do not reach the node either while the store is behind.
	c.must("POST", "/services/one/routes", form("paths[]", "/forked"), 201)
	n.must("GET", "/forked", nil, 404)
	traffic.stopAndCheck()

	c.control.stop()
	backup := filepath.Join(t.TempDir(), "backup")
	c.cli().must("backup", backup)
	c.cli().must("restore", backup)
	c.control.start()
	c.awaitAdminAPI()
	n.awaitRoute("/forked")
	n.must("GET", "/two", nil, 404)
	c.awaitEqualRootHashes()
}

// Two control planes on copies of one store have diverging histories with the same revision numbers. A
// node that switches between them keeps its configuration and is listed as "held". It gets a full
// snapshot once an operator releases it.
func TestDivergedStoreCopies(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n, link := c.addRelayedNode()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")

	c.control.stop()
	other := filepath.Join(t.TempDir(), "other")
	if err := os.MkdirAll(other, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"sluice.db", process.ClusterCert, process.ClusterKey} {
		copyFile(t, filepath.Join(other, name), filepath.Join(c.prefix, name))
	}
	c.control.start()
	c.awaitAdminAPI()

	admin, stream := process.FreeAddress(), process.FreeAddress()
	second := &program{
		t:    t,
		name: c.control.name,
		args: []string{"--prefix", other, "--admin_listen", admin, "--cluster_listen", stream, "--status_listen", "off"},
	}
	second.start()
	api := &client{t: t, base: "http://" + admin}
	eventually(t, waitTimeout, func() error { return api.try("GET", "/", nil).checkStatus(200) }, second)

	c.must("POST", "/services/one/routes", form("name", "mine", "paths[]", "/mine"), 201)
	n.awaitRoute("/mine")
	api.must("POST", "/services/one/routes", form("name", "theirs", "paths[]", "/theirs"), 201)
	api.must("POST", "/services/one/routes", form("name", "also", "paths[]", "/also"), 201)

	link.Retarget(stream)
	eventually(t, waitTimeout, func() error {
		if rows := api.get("/clustering/data-planes").list("data"); len(rows) != 1 || rows[0]["state"] != "held" {
			return fmt.Errorf("listed are %v", rows)
		}
		return nil
	}, second)
	n.get("/mine")
	n.must("GET", "/theirs", nil, 404)

	api.must("POST", "/clustering/release", object{}, 200, waitForAll)
	n.awaitRoute("/theirs")
	n.get("/also")
	n.must("GET", "/mine", nil, 404)

	root := func() string { return n.status.get("/status").text("configuration", "position", "root") }
	row := api.get("/clustering/data-planes").list("data")[0]
	position, _ := row["position"].(map[string]any)
	if position["root"] != root() || row["state"] != "applied" {
		t.Errorf("the node has root %s and is listed as %v", root(), row)
	}

	// Switch back. The first control plane's store now has an older generation than the node, so the
	// node keeps serving its own configuration.
	link.Retarget(c.clusterAddress)
	c.awaitStateWithin(n, waitTimeout, "held")
	n.get("/also")
	c.must("PUT", "/routes/mine", object{"service": object{"name": "one"}, "paths": []string{"/mine", "/mine2"}}, 200)
	c.must("PUT", "/routes/mine", object{"service": object{"name": "one"}, "paths": []string{"/mine", "/mine3"}}, 200)
	c.awaitStateWithin(n, waitTimeout, "held")
	n.get("/theirs")

	c.cli().must("nodes", "release")
	n.awaitRoute("/mine3")
	n.must("GET", "/theirs", nil, 404)
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// A control plane with a full disk rejects writes with a clear error and changes nothing. Reads and the
// stream continue, and writes resume once space is available.
func TestControlPlaneDiskFull(t *testing.T) {
	t.Parallel()
	dir := mountSmallDisk(t, 8<<20)
	c := newClusterWithPrefix(t, filepath.Join(dir, "cp"))
	n := c.addNode()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")

	free := fillDisk(t, dir)
	refused, written := 0, 0
	for i := range 200 {
		r := c.try("PUT", fmt.Sprintf("/services/big%d", i), object{"host": "h", "tags": []string{strings.Repeat("x", 4000)}})
		switch {
		case r.err != nil:
			t.Fatalf("a full disk ends the connection: %v", r.err)
		case r.status == 200:
			written++
		case r.status >= 500:
			refused++
			if c.try("GET", fmt.Sprintf("/services/big%d", i), nil).status != 404 {
				t.Errorf("service %d was refused and is there", i)
			}
		default:
			t.Fatalf("status %d: %s", r.status, r.body)
		}
	}

	if refused == 0 {
		t.Fatalf("%d writes fit on a full disk", written)
	}
	t.Logf("%d writes refused, %d made in what the store had left", refused, written)

	c.checkWriteError("no space left")
	c.get("/services/one")
	late := c.addNode()
	late.get("/one")

	free()
	c.must("PUT", "/services/after", object{"host": "h"}, 200)
	c.checkWriteError("")
	c.must("POST", "/services/one/routes", form("paths[]", "/after"), 201)
	n.awaitRoute("/after")
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()

	c.control.kill()
	c.control.start()
	c.awaitAdminAPI()
	c.get("/services/after")
	c.awaitEqualRootHashes()
}

// After a failed fsync the state on disk is unknown. The control plane rejects writes until it is
// restarted, reports the error, and keeps streaming earlier commits.
func TestFsyncFailure(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	c.awaitEqualRootHashes()
	traffic := c.nodes[0].startTraffic(t, "/one", "up")

	heal := injectFsyncFailures(t, c.control)
	for i := range 3 {
		r := c.must("PUT", fmt.Sprintf("/services/lost%d", i), object{"host": "h"}, 503)
		if !strings.Contains(r.text("message"), "read-only until a restart") {
			t.Errorf("the answer is %s", r.body)
		}
	}
	heal()

	// Writes stay disabled after the disk recovers.
	c.must("PUT", "/services/lost0", object{"host": "h"}, 503)
	c.must("GET", "/services/lost0", nil, 404)
	c.checkWriteError("input/output error")
	late := c.addNode()
	late.get("/one")
	c.awaitEqualRootHashes()

	c.control.stop()
	c.control.start()
	c.awaitAdminAPI()
	c.checkWriteError("")
	c.must("GET", "/services/lost0", nil, 404)
	c.must("POST", "/services/one/routes", form("paths[]", "/after"), 201)
	late.awaitRoute("/after")
	traffic.stopAndCheck()
	c.awaitEqualRootHashes()
}

// injectFsyncFailures makes every fsync of a process fail until heal is called.
func injectFsyncFailures(t *testing.T, p *program) (heal func()) {
	t.Helper()
	strace := testkit.Program(t, "strace")
	tracer, err := process.Start(process.Options{
		Name: "strace", Path: strace, Env: process.Environ(),
		Args: []string{"-f", "-o", os.DevNull, "-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:error=EIO", "-p", strconv.Itoa(p.proc.PID())},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tracer.Kill)
	eventually(t, waitTimeout, func() error {
		select {
		case <-tracer.Done():
			testkit.Missing(t, fmt.Sprintf("permission to trace a process (%s)", tracer.Output()))
		default:
		}
		if !strings.Contains(tracer.Output(), "attached") {
			return errors.New("strace has not attached")
		}
		return nil
	})
	return func() {
		// strace detaches on SIGTERM, but not on SIGKILL.
		_ = tracer.Signal(syscall.SIGTERM)
		<-tracer.Done()
	}
}

// A full disk on a data plane stops only its cache writes, which it reports.
func TestDataPlaneDiskFull(t *testing.T) {
	t.Parallel()
	dir := mountSmallDisk(t, 4<<20)
	c := newCluster(t, 0)
	n := c.newNode("--prefix", filepath.Join(dir, "dp"))
	n.prefix = filepath.Join(dir, "dp")
	n.start()
	n.awaitReady()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	traffic := n.startTraffic(t, "/one", "up")

	free := fillDisk(t, dir)
	c.must("PUT", "/services/big", object{"host": "h", "tags": []string{strings.Repeat("x", 100_000)}}, 200)
	c.must("POST", "/services/one/routes", form("paths[]", "/full"), 201)
	n.awaitRoute("/full")
	eventually(t, waitTimeout, func() error {
		if reported := n.status.get("/status").text("cache", "error"); !strings.Contains(reported, "no space left") {
			return fmt.Errorf("the cache's error is %q", reported)
		}
		return nil
	})

	free()
	c.must("POST", "/services/one/routes", form("paths[]", "/room"), 201)
	n.awaitRoute("/room")
	eventually(t, waitTimeout, func() error {
		if reported := n.status.get("/status").text("cache", "error"); reported != "" {
			return fmt.Errorf("the cache's error is %q", reported)
		}
		return nil
	})

	traffic.stopAndCheck()
	c.control.kill()
	n.kill()
	n.start()
	n.awaitReady()
	n.get("/room")
}
