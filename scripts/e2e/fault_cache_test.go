package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A data plane starts with any kind of cache corruption, and recovers its configuration as soon as a
// control plane is reachable.
func TestDamagedCache(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	for name, damage := range map[string]func(path string) error{
		"deleted":   os.Remove,
		"empty":     func(path string) error { return os.Truncate(path, 0) },
		"truncated": func(path string) error { return truncateHalf(path) },
		"random": func(path string) error {
			noise := make([]byte, 4096)
			_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
			return os.WriteFile(path, noise, 0o600)
		},
		"flipped bit": func(path string) error {
			data, err := os.ReadFile(path)
			if err != nil || len(data) == 0 {
				return err
			}
			data[len(data)/2] ^= 0x10
			return os.WriteFile(path, data, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n.stop()
			c.control.stop()
			for _, path := range n.cacheFiles() {
				if err := damage(path); err != nil {
					t.Fatal(err)
				}
			}

			n.start()
			eventually(t, waitTimeout, func() error { return n.status.try("GET", "/status", nil).checkStatus(200) }, n.program)
			// The node serves the readable part of the cache or nothing, never a wrong configuration.
			if r := n.try("GET", "/one", nil); r.err != nil || r.status == 200 && r.echoed(t).Name != "up" {
				t.Errorf("answer from a damaged cache: %d %s %v", r.status, r.body, r.err)
			}

			c.control.start()
			c.awaitAdminAPI()
			n.awaitReady()
			n.awaitRoute("/one")
			n.get("/one")

			// The repaired cache is usable without the control plane.
			eventually(t, waitTimeout, func() error {
				for _, row := range c.listNodes() {
					if row["state"] == "" {
						return fmt.Errorf("no state: %v", row)
					}
				}
				return nil
			})
		})
	}
}

// With one cache file corrupt or missing and no control plane, the node either serves an earlier
// configuration or is not ready, and reports the problem.
func TestOneDamagedCacheFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	// Add enough routes that the middle of each file holds later changes.
	for i := range 20 {
		c.must("POST", "/services/one/routes", form("paths[]", fmt.Sprint("/later", i)), 201)
	}
	n.awaitRoute("/later19")
	c.awaitEqualRootHashes()
	eventually(t, waitTimeout, func() error {
		if row := c.listNodes()["node1"]; fmt.Sprint(row["persisted"]) != fmt.Sprint(row["position"]) {
			return fmt.Errorf("on disk is %v of %v", row["persisted"], row["position"])
		}
		return nil
	})

	n.stop()
	c.control.stop()
	original := map[string][]byte{}
	for _, path := range n.cacheFiles() {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		original[path] = data
	}

	for damaged, data := range original {
		for how, left := range map[string][]byte{
			"gone":        nil,
			"cut":         data[:len(data)/2],
			"flipped bit": append(append([]byte{}, data[:len(data)/2]...), append([]byte{data[len(data)/2] ^ 1}, data[len(data)/2+1:]...)...),
		} {
			t.Run(filepath.Base(damaged)+" "+how, func(t *testing.T) {
				for path, data := range original {
					if err := os.WriteFile(path, data, 0o600); err != nil {
						t.Fatal(err)
					}
				}

				err := os.WriteFile(damaged, left, 0o600)
				if how == "gone" {
					err = os.Remove(damaged)
				}
				if err != nil {
					t.Fatal(err)
				}

				n.start()
				defer n.stop()
				eventually(t, waitTimeout, func() error {
					r := n.status.try("GET", "/status", nil)
					if err := r.checkStatus(200); err != nil {
						return err
					}
					if message := r.text("cache", "error"); !strings.Contains(message, filepath.Base(damaged)) &&
						!strings.Contains(message, strings.TrimSuffix(filepath.Base(damaged), filepath.Ext(damaged))) {
						return fmt.Errorf("the node says of its cache %q", message)
					}
					return nil
				}, n.program)
				if n.status.try("GET", "/status/ready", nil).checkStatus(200) == nil {
					n.get("/one")
				}
			})
		}
	}

	for path, data := range original {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.control.start()
	c.awaitAdminAPI()
	n.start()
	n.awaitReady()
	n.get("/later19")
	c.awaitEqualRootHashes()
}

func truncateHalf(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return os.Truncate(path, info.Size()/2)
}
