package e2e

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// dirContains reports whether any file under dir contains text.
func dirContains(t *testing.T, dir, text string) bool {
	t.Helper()
	found := false
	if err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		found = found || bytes.Contains(content, []byte(text))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return found
}

// With encryption keys, neither plane stores configuration in plaintext. A wrong key fails startup
// without changing anything, and keys can be rotated.
func TestEncryptedAtRest(t *testing.T) {
	t.Parallel()
	const secret = "key-that-nobody-may-read"
	first, second := strings.Repeat("1a", 32), strings.Repeat("2b", 32)
	file := filepath.Join(t.TempDir(), "cache.key")
	if err := os.WriteFile(file, []byte(strings.Repeat("3c", 32)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	c := newCluster(t, 0)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	c.must("POST", "/consumers", form("username", "luka"), 201)
	c.must("POST", "/consumers/luka/key-auth", form("key", secret), 201)
	c.must("POST", "/plugins", form("name", "key-auth"), 201)

	plain := c.control.args
	c.control.stop()
	if !dirContains(t, c.prefix, secret) {
		t.Fatal("the test looks for the wrong text")
	}

	with := func(settings ...string) { c.control.args = append(append([]string{}, plain...), settings...) }
	with("--store_encryption_key", first)
	c.control.start()
	c.awaitAdminAPI()

	n := c.addNode("--cache_encryption_key", file)
	bare := n.args[:len(n.args)-2]
	n.get("/one", headers{"apikey", secret})
	// Wait for the node to apply the new key before stopping the control plane.
	c.must("POST", "/consumers/luka/key-auth", form("key", secret+"-2"), 201, waitForAll)
	c.control.stop()
	if dirContains(t, c.prefix, secret) {
		t.Error("the store is in clear")
	}

	with()
	if out := c.control.expectFailure(); !strings.Contains(out, "cannot be decrypted") || !strings.Contains(out, "no key is configured") {
		t.Errorf("without the key: %s", out)
	}
	with("--store_encryption_key", second)
	if out := c.control.expectFailure(); !strings.Contains(out, "cannot be decrypted") || strings.Contains(out, second) {
		t.Errorf("with another key: %s", out)
	}
	with("--store_encryption_key", "not-a-key")
	if out := c.control.expectFailure(); !strings.Contains(out, "store_encryption_key: ") || strings.Contains(out, "not-a-key") {
		t.Errorf("with what is no key: %s", out)
	}

	with("--store_encryption_key", second, "--store_encryption_key_previous", first)
	c.control.start()
	c.awaitAdminAPI()
	c.get("/key-auths/" + secret)
	c.control.stop()

	with("--store_encryption_key", second)
	c.control.start()
	c.awaitAdminAPI()
	c.get("/key-auths/" + secret)
	n.get("/one", headers{"apikey", secret + "-2"})

	// The node restarts from its cache while the control plane is down.
	c.control.stop()
	n.stop()
	if dirContains(t, n.prefix, secret) {
		t.Error("the node's cache is in clear")
	}
	n.start()
	n.awaitReady()
	n.get("/one", headers{"apikey", secret + "-2"})

	// The node also restarts from its cache after the encryption key is changed, removed and added
	// back, provided that it is given the previous key once.
	keys := strings.Repeat("4d", 32)
	for _, settings := range [][]string{
		{"--cache_encryption_key", keys, "--cache_encryption_key_previous", file},
		{"--cache_encryption_key", keys},
		{"--cache_encryption_key_previous", keys},
		{"--cache_encryption_key", file, "--cache_encryption_key_previous", "none"},
		{"--cache_encryption_key", file},
	} {
		n.stop()
		n.args = slices.Concat(bare, settings)
		n.start()
		n.awaitReady()
		n.get("/one", headers{"apikey", secret + "-2"})
		if plaintext := dirContains(t, n.prefix, secret); plaintext != (len(settings) == 2 && settings[0] == "--cache_encryption_key_previous") {
			t.Errorf("with %s the cache is in clear: %v", settings[0], plaintext)
		}
	}
}
