package controlplane

import (
	"archive/zip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
)

// prefixWithSecondStore unpacks the stores of release 0.12.0. The Admin API wrote the consumer "written" to sluice.db.
// The gateway then ran from a file with the consumers "declared" and "revoked", and reloaded it without the latter.
func prefixWithSecondStore(t *testing.T) string {
	t.Helper()
	archive, err := zip.OpenReader("testdata/second-store-0.12.0.zip")
	if err != nil {
		t.Fatal(err)
	}
	prefix := t.TempDir()
	if err := errors.Join(os.CopyFS(prefix, archive), archive.Close()); err != nil {
		t.Fatal(err)
	}
	return prefix
}

func wantStoreFiles(t *testing.T, prefix string, want ...string) {
	t.Helper()
	got, _ := filepath.Glob(filepath.Join(prefix, "sluice.db*"))
	for i := range got {
		got[i] = filepath.Base(got[i])
	}
	if !slices.Equal(got, want) {
		t.Errorf("the prefix has %q, want %q", got, want)
	}
}

func TestSecondStoreIsMigrated(t *testing.T) {
	t.Parallel()
	inPrefix := func(prefix, suffix string) string { return filepath.Join(prefix, "sluice.db"+suffix) }
	for _, c := range []struct {
		name    string
		prepare func(t *testing.T, prefix string) error
		// consumer is the one in the store, and other the one in the file otherFile.
		consumer, other, otherFile string
		files                      []string
	}{
		{
			name:      "the copy is current",
			prepare:   func(*testing.T, string) error { return nil },
			consumer:  "declared",
			other:     "written",
			otherFile: ".unused",
			files:     []string{"sluice.db", "sluice.db.unused"},
		},
		{
			name: "an earlier release has used the original",
			prepare: func(t *testing.T, prefix string) error {
				alone := t.TempDir()
				if err := os.Rename(inPrefix(prefix, ""), inPrefix(alone, "")); err != nil {
					return err
				}
				openTestPlane(t, alone).stop()
				return os.Rename(inPrefix(alone, ""), inPrefix(prefix, ""))
			},
			consumer:  "written",
			other:     "declared",
			otherFile: ".unused",
			files:     []string{"sluice.db", "sluice.db.unused"},
		},
		{
			name: "the migration was interrupted",
			prepare: func(_ *testing.T, prefix string) error {
				return os.Rename(inPrefix(prefix, ""), inPrefix(prefix, ".unused"))
			},
			consumer:  "declared",
			other:     "written",
			otherFile: ".unused",
			files:     []string{"sluice.db", "sluice.db.unused"},
		},
		{
			name:      "an earlier migration has left a file",
			prepare:   func(_ *testing.T, prefix string) error { return os.WriteFile(inPrefix(prefix, ".unused"), nil, 0o600) },
			consumer:  "declared",
			other:     "written",
			otherFile: ".unused.2",
			files:     []string{"sluice.db", "sluice.db.unused", "sluice.db.unused.2"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			prefix := prefixWithSecondStore(t)
			if err := c.prepare(t, prefix); err != nil {
				t.Fatal(err)
			}

			p := openTestPlane(t, prefix)
			p.wantConsumers(c.consumer)
			p.stop()
			wantStoreFiles(t, prefix, c.files...)

			if err := ops.Restore(t.Context(), p.s, inPrefix(prefix, c.otherFile), ops.RestoreOptions{}, io.Discard); err != nil {
				t.Fatal(err)
			}
			openTestPlane(t, prefix).wantConsumers(c.other)
		})
	}
}

// The original would refuse the file, so the check must read the second store too.
func TestSecondStoreTakesAnEditedFile(t *testing.T) {
	t.Parallel()
	prefix := prefixWithSecondStore(t)
	if err := checkAndStart(t, prefix, fileFlag(consumersDocument("", "next"))); err != nil {
		t.Fatal(err)
	}
	openTestPlane(t, prefix).wantConsumers("next")
}

// A first load that changes nothing leaves no revision, so only the origin shows that the copy has run from a file.
func TestSecondStoreCountsAsMarked(t *testing.T) {
	t.Parallel()
	for origin, starts := range map[string]bool{`{"first_load":1}`: true, `{"first_load":0}`: false} {
		prefix := prefixWithSecondStore(t)
		path := filepath.Join(prefix, "sluice.db")
		if err := errors.Join(os.Rename(path, path+".declared"), os.WriteFile(path+".declared.origin", []byte(origin), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := checkAndStart(t, prefix, fileFlag(consumersDocument(""))); (err == nil) != starts {
			t.Errorf("with the origin %s, the start returned %v, want it to succeed: %t", origin, err, starts)
		}
	}
}
