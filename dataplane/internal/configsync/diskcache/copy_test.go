package diskcache_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/diskcache"
)

// A copy is current, or it is refused, or WhyOutdated says why not.
func TestCopyIsCurrent(t *testing.T) {
	const base, log = "00000002.base", "00000002.log"
	remove := func(name string) func(dir string) error {
		return func(dir string) error { return os.Remove(filepath.Join(dir, name)) }
	}
	cutLog := func(dir string) error { return os.Truncate(filepath.Join(dir, log), 20) }
	swapLog := func(dir string) error { return os.Rename(filepath.Join(dir, "00000001.log"), filepath.Join(dir, log)) }

	for _, c := range []struct {
		name, path        string
		change            func(dir string) error
		revision          uint64
		outdated, refusal string
	}{
		{name: "directory", revision: 4},
		{name: "base beside its log", path: base, revision: 4},
		{name: "base alone", path: base, change: remove(log), revision: 3, outdated: "it lacks its .log file"},
		{name: "older base", path: "00000001.base", revision: 2, outdated: base + " is newer"},
		{name: "directory without the log", change: remove(log), refusal: log},
		{name: "directory without the base", change: remove(base), refusal: base},
		{name: "part of the log", change: cutLog, refusal: "truncated"},
		{name: "log of another base", path: base, change: swapLog, refusal: "out of sequence"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir, key := t.TempDir(), bytes.Repeat([]byte{1}, 32)
			w := newKeyedWriter(t, dir, key)
			for _, whole := range []bool{true, false, true, false} {
				w.put(whole, "a")
			}

			if err := os.WriteFile(filepath.Join(dir, "00000003.base.tmp"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if c.change != nil {
				if err := c.change(dir); err != nil {
					t.Fatal(err)
				}
			}

			before := files(t, dir)
			path := filepath.Join(dir, c.path)
			u, err := diskcache.ReadFile(path, nil, key)
			if u.To.Revision != c.revision || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("ReadFile = revision %d, %v, want revision %d and the refusal %q", u.To.Revision, err, c.revision, c.refusal)
			}
			if got := diskcache.WhyOutdated(path); got != c.outdated {
				t.Errorf("WhyOutdated = %q, want %q", got, c.outdated)
			}
			if diff := cmp.Diff(before, files(t, dir)); diff != "" {
				t.Errorf("the copy has changed:\n%s", diff)
			}
		})
	}
}
