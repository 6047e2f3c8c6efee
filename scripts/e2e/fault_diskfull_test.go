package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A node whose prefix was never writable still serves, and logs which file prevents it from persisting
// its ID.
func TestNodeWithUnwritablePrefix(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, dir string){
		"read-only": func(t *testing.T, dir string) {
			if out, err := exec.Command("mount", "-o", "remount,ro", dir).CombinedOutput(); err != nil {
				t.Fatalf("%v %s", err, out)
			}
		},
		"full": func(t *testing.T, dir string) {
			if err := os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 1<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 0)
			n := c.newNode()
			mountTmpfs(t, n.prefix, "16k")
			damage(t, n.prefix)
			n.start()
			n.awaitReady()
			n.awaitOutput(filepath.Join(n.prefix, "kong.id"))
			up := newEcho(t, "up")
			c.addService("one", up.URL, "/one")
			n.get("/one")
		})
	}
}

// A node with a full disk keeps serving, reports the error, and updates its cache once space is
// available.
func TestNodeRecoversFromFullDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.newNode()
	mountTmpfs(t, n.prefix, "2m")
	n.start()
	n.awaitReady()
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	filler := filepath.Join(n.prefix, "filler")
	f, err := os.Create(filler)
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = f.Write(make([]byte, 1<<10))
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil && !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}

	// The name is too long to fit in the last allocated page of the cache file, so the write needs new
	// disk space.
	c.must("POST", "/services/one/routes", form("paths[]", "/two", "name", strings.Repeat("x", 9000)), 201)
	n.awaitRoute("/two")
	n.get("/two")

	eventually(t, waitTimeout, func() error {
		if message := n.status.must("GET", "/status", nil, 200).text("cache", "error"); !strings.Contains(message, "no space left") {
			return fmt.Errorf("the node says %q", message)
		}
		return nil
	}, n.program)
	if r := n.status.get("/metrics"); !strings.Contains(string(r.body), "kong_datastore_reachable 0") {
		t.Error("the node's metrics do not say it")
	}

	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually(t, 3*waitTimeout, func() error {
		row := c.listNodes()["node1"]
		if fmt.Sprint(row["persisted"]) != fmt.Sprint(row["position"]) {
			return fmt.Errorf("on disk is %v, served %v", row["persisted"], row["position"])
		}
		return nil
	}, n.program)

	c.control.stop()
	n.kill()
	n.start()
	n.awaitReady()
	n.get("/two")
}
