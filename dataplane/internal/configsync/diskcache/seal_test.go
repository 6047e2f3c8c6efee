package diskcache_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/diskcache"
)

var (
	keyA = bytes.Repeat([]byte{'a'}, 32)
	keyB = bytes.Repeat([]byte{'b'}, 32)
)

func files(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	out := map[string][]byte{}
	for _, name := range names {
		if out[name], err = os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

func TestEncryptedCache(t *testing.T) {
	dir := t.TempDir()
	w := newKeyedWriter(t, dir, keyA)
	w.put(true, "secret-one", "secret-two")
	want := w.put(false, "secret-three")
	for name, content := range files(t, dir) {
		if bytes.Contains(content, []byte("secret")) {
			t.Errorf("%s is in clear", name)
		}
	}

	got := loadKeyed(t, dir, keyA)
	if got.Update.To != want || len(got.Update.Changes) != 3 || len(got.Faults) > 0 {
		t.Fatalf("loaded %v %v", got.Update.To, got.Faults)
	}

	for name, test := range map[string]struct {
		key  []byte
		want string
	}{"another key": {keyB, "another key"}, "no key": {nil, "no key is set"}} {
		got := loadKeyed(t, dir, test.key)
		if !got.Update.To.IsZero() || len(got.Faults) == 0 || !strings.Contains(got.Faults[0], test.want) {
			t.Errorf("%s: loaded %v %v", name, got.Update.To, got.Faults)
		}
	}

	if _, err := diskcache.Open(dir, bundled, []byte("short")); err == nil || !strings.Contains(err.Error(), "5 bytes") {
		t.Errorf("a short key: %v", err)
	}

	// A restarted node appends to its existing log.
	c, err := diskcache.Open(dir, bundled, keyA)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	c.Load(nil)
	w.cache = c

	want = w.put(false, "secret-four")
	if got := loadKeyed(t, dir, keyA); got.Update.To != want || len(got.Update.Changes) != 4 || len(got.Faults) > 0 {
		t.Errorf("after another update: %v %v", got.Update.To, got.Faults)
	}
}

// TestPlaintextCacheIsRejectedWithKey checks that a node with a key does not serve unauthenticated
// files.
func TestPlaintextCacheIsRejectedWithKey(t *testing.T) {
	dir := t.TempDir()
	newWriter(t, dir).put(true, "one")
	got := loadKeyed(t, dir, keyA)
	if !got.Update.To.IsZero() || len(got.Faults) != 1 || !strings.Contains(got.Faults[0], "not encrypted, but cache_encryption_key is set") {
		t.Errorf("loaded %v %v", got.Update.To, got.Faults)
	}
}

func TestTamperedCache(t *testing.T) {
	dir := t.TempDir()
	w := newKeyedWriter(t, dir, keyA)
	w.put(true, "one", "two")
	w.put(false, "three")
	validSize := files(t, dir)
	for name, content := range validSize {
		for i := range content {
			changed := bytes.Clone(content)
			changed[i] ^= 1
			if err := os.WriteFile(name, changed, 0o600); err != nil {
				t.Fatal(err)
			}
			got := loadKeyed(t, dir, keyA)
			// The format is raised in place, so it is not authenticated. Another one that this version reads changes nothing.
			isFormat := func(format int) bool { return bytes.HasPrefix(changed, fmt.Appendf(nil, "SLF%03d", format)) }
			isOtherFormat := isFormat(lastReleaseFormat-1) || isFormat(currentFormat)
			isRefused := len(got.Faults) > 0 && len(got.Update.Changes) < 3
			isIntact := len(got.Faults) == 0 && len(got.Update.Changes) == 3
			if (isOtherFormat && !isIntact) || (!isOtherFormat && !isRefused) {
				t.Errorf("byte %d of %s: loaded %v %v", i, filepath.Base(name), got.Update.To, got.Faults)
			}
			// Restore the files, since a bad log may have been truncated.
			for name, content := range validSize {
				if err := os.WriteFile(name, content, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

// TestChangedKey checks that a node keeps all cached configurations when its encryption key changes and
// the previous key is given. Afterwards the previous key is no longer needed.
func TestChangedKey(t *testing.T) {
	for name, test := range map[string]struct{ from, to []byte }{
		"another key": {keyA, keyB}, "the first key": {nil, keyA}, "no key any more": {keyA, nil}, "the same key": {keyA, keyA},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			w := newKeyedWriter(t, dir, test.from)
			w.put(true, "secret-one")
			before := w.put(true, "secret-two")
			want := w.put(false, "secret-three")

			c, err := diskcache.Open(dir, bundled, test.to, test.from)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
			if got := c.Load(nil); got.Update.To != want || len(got.Update.Changes) != 3 || len(got.Faults) > 0 {
				t.Fatalf("loaded %v %v", got.Update.To, got.Faults)
			}

			if got := loadKeyed(t, dir, test.to); got.Update.To != want || len(got.Faults) > 0 {
				t.Errorf("without the previous key: loaded %v %v", got.Update.To, got.Faults)
			}
			for name, content := range files(t, dir) {
				if test.to != nil && bytes.Contains(content, []byte("secret")) {
					t.Errorf("%s is in clear", name)
				}
			}

			w.cache = c
			if want = w.put(false, "secret-four"); loadKeyed(t, dir, test.to).Update.To != want {
				t.Error("an update after that is lost")
			}

			// Earlier configurations remain available, in case the latest crashes the node.
			c.Load(nil)
			if got := c.Load(func(p config.Position) bool { return p.Revision > before.Revision }); got.Update.To != before || len(got.Faults) > 0 {
				t.Errorf("the one before: loaded %v %v", got.Update.To, got.Faults)
			}
		})
	}
}

// TestChangedKeyOnFullDisk checks that files which cannot be re-encrypted are still served.
func TestChangedKeyOnFullDisk(t *testing.T) {
	dir := t.TempDir()
	w := newKeyedWriter(t, dir, keyA)
	w.put(true, "one")
	want := w.put(false, "two")
	diskcache.FailReencryption(t, "")
	c, err := diskcache.Open(dir, bundled, keyB, keyA)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if got := c.Load(nil); got.Update.To != want || len(got.Update.Changes) != 2 || len(got.Faults) != 1 {
		t.Fatalf("loaded %v %v", got.Update.To, got.Faults)
	}
	w.cache = c
	want = w.put(false, "three")
	if got := loadKeyed(t, dir, keyB); got.Update.To != want || len(got.Update.Changes) != 3 {
		t.Errorf("after an update: loaded %v %v", got.Update.To, got.Faults)
	}
}

// TestPartialReencryptionIsCompleted checks that if only the log could be re-encrypted, the next update
// rewrites both files, so that the previous key can be dropped.
func TestPartialReencryptionIsCompleted(t *testing.T) {
	dir := t.TempDir()
	w := newKeyedWriter(t, dir, keyA)
	w.put(true, "one")
	w.put(false, "two")
	diskcache.FailReencryption(t, ".base")
	c, err := diskcache.Open(dir, bundled, keyB, keyA)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	c.Load(nil)
	w.cache = c
	want := w.put(false, "three")
	if got := loadKeyed(t, dir, keyB); got.Update.To != want || len(got.Update.Changes) != 3 {
		t.Errorf("without the previous key: loaded %v %v", got.Update.To, got.Faults)
	}
}

// TestUnopenableFileIsKept checks that a file is not deleted when its key cannot be determined, as when
// file descriptors run out.
func TestUnopenableFileIsKept(t *testing.T) {
	dir := t.TempDir()
	w := newKeyedWriter(t, dir, keyA)
	w.put(true, "one")
	name := filepath.Join(dir, "00000001.base")
	if err := errors.Join(os.Remove(name), os.Symlink(name, name)); err != nil { // a symlink loop cannot be opened
		t.Fatal(err)
	}
	w.put(true, "two")
	if _, err := os.Lstat(name); err != nil {
		t.Errorf("the configuration before: %v", err)
	}
}

// TestPlaintextFilesAreRemoved checks that plaintext files are deleted once a key is set.
func TestPlaintextFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	newWriter(t, dir).put(true, "secret")
	c, err := diskcache.Open(dir, bundled, keyA)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	c.Load(nil)
	w := newWriter(t, t.TempDir())
	w.cache = c
	w.put(true, "other")
	for name, content := range files(t, dir) {
		if bytes.Contains(content, []byte("secret")) {
			t.Errorf("%s is in clear", name)
		}
	}
}
