package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// A node that could not record a deletion must not bring the key back, whether or not its disk has been repaired.
func TestDeletedKeyStaysDeletedWithReadOnlyPrefix(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.newNode()
	mountTmpfs(t, n.prefix, "2m")

	remount := func(mode string) {
		t.Helper()
		if out, err := exec.Command("mount", "-o", "remount,"+mode, n.prefix).CombinedOutput(); err != nil {
			t.Fatalf("%v %s", err, out)
		}
	}

	restartWithMount := func(mode string) {
		t.Helper()
		n.kill()
		remount(mode)
		n.start()
		eventually(t, waitTimeout, func() error { return n.try("GET", "/one", nil).err }, n.program)
	}

	awaitSaved := func() {
		t.Helper()
		eventually(t, waitTimeout, func() error {
			row := c.listNodes()["node1"]
			if row["connected"] != true || fmt.Sprint(row["persisted"]) != fmt.Sprint(row["position"]) {
				return fmt.Errorf("the configuration is not on disk: %v", row)
			}
			return nil
		}, n.program)
	}

	n.start()
	n.awaitReady()
	c.addService("one", newEcho(t, "up").URL, "/one")
	c.must("PUT", "/consumers/alice", object{}, 200)
	c.must("POST", "/consumers/alice/key-auth", object{"key": "kept"}, 201)
	c.must("POST", "/consumers/alice/key-auth", object{"key": "deleted"}, 201)
	c.addRoutePlugin("one", "key-auth", object{})
	awaitSaved()

	restartWithMount("ro")
	n.awaitReady()
	c.must("DELETE", "/consumers/alice/key-auth/deleted", nil, 204)
	n.awaitResponse("/one?apikey=deleted", 401, "")
	c.control.stop()

	for _, mode := range []string{"ro", "rw", "rw"} {
		restartWithMount(mode)
		if r := n.try("GET", "/one?apikey=deleted", nil); r.status == 200 {
			t.Fatalf("mounted %s: the deleted key works again", mode)
		}
		n.status.must("GET", "/status/ready", nil, 503)
		if got := n.status.get("/status").text("cache", "error"); !strings.Contains(got, "not writable") {
			t.Errorf("mounted %s: cache.error = %q, want the cause", mode, got)
		}
	}

	c.control.start()
	c.awaitAdminAPI()
	n.awaitReady()
	awaitSaved()
	c.control.stop()
	restartWithMount("rw")
	n.awaitReady()
	n.must("GET", "/one?apikey=kept", nil, 200)
	n.must("GET", "/one?apikey=deleted", nil, 401)

	// A node that stops right after the repair saves its configuration first.
	c.control.start()
	c.awaitAdminAPI()
	restartWithMount("ro")
	c.must("DELETE", "/consumers/alice/key-auth/kept", nil, 204)
	n.awaitResponse("/one?apikey=kept", 401, "")
	c.control.stop()
	remount("rw")
	n.stop()
	n.start()
	n.awaitReady()
	n.must("GET", "/one?apikey=kept", nil, 401)
}
