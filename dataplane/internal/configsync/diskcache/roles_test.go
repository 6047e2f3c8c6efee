package diskcache

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// A file that is damaged or belongs to another store makes no plugin optional.
func TestOptionalPluginsAreWholeOrNone(t *testing.T) {
	names := []string{"audit", "stats"}
	for _, key := range [][]byte{nil, bytes.Repeat([]byte{1}, 32)} {
		dir := filepath.Join(t.TempDir(), "cache")
		c, err := Open(dir, pluginset.NewBundled(), key)
		if err != nil {
			t.Fatal(err)
		}

		if err := c.SaveOptionalPlugins("ours", names); err != nil {
			t.Fatal(err)
		}
		if !c.Empty() {
			t.Error("Empty() = false without a configuration")
		}
		if got := c.OptionalPlugins("ours"); !slices.Equal(got, names) {
			t.Errorf("got %q, want %q", got, names)
		}
		if got := c.OptionalPlugins("theirs"); got != nil {
			t.Errorf("got %q for another store, want none", got)
		}

		path := filepath.Join(dir, rolesFile)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		for i := range whole {
			flipped := slices.Clone(whole)
			flipped[i] ^= 4
			for _, damaged := range [][]byte{flipped, whole[:i]} {
				if err := os.WriteFile(path, damaged, 0o600); err != nil {
					t.Fatal(err)
				}
				if got := c.OptionalPlugins("ours"); got != nil {
					t.Errorf("got %q with damage at byte %d, want none", got, i)
				}
			}
		}
	}
}
