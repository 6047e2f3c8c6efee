package diskcache_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestLowDiskSpace checks that the last served configuration is kept when the disk has no space for the
// older ones too.
func TestLowDiskSpace(t *testing.T) {
	testkit.Integration(t)
	mount := testkit.Program(t, "mount")
	umount := testkit.Program(t, "umount")

	ids := func(n int) (out []string) {
		for i := range n {
			out = append(out, fmt.Sprint(i, strings.Repeat("x", 50_000))) // stored twice, as ID and body
		}
		return out
	}

	for name, save := range map[string]func(w *writer){
		"for three bases": func(w *writer) {
			for range 6 {
				w.put(true, ids(12)...)
			}
		},
		"for a second base": func(w *writer) {
			w.put(true, ids(22)...)
			for range 15 {
				w.put(false, ids(1)...)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if out, err := exec.Command(mount, "-t", "tmpfs", "-o", "size=4m", "tmpfs", dir).CombinedOutput(); err != nil {
				testkit.Missing(t, fmt.Sprintf("permission to mount a tmpfs: %v %s", err, out))
			}
			t.Cleanup(func() { _ = exec.Command(umount, "-l", dir).Run() })

			w := newWriter(t, dir)
			save(w)
			if got := load(t, dir); got.Update.To != w.position || len(got.Faults) > 0 {
				t.Errorf("revision %d is on disk, %d was saved: %v", got.Update.To.Revision, w.position.Revision, got.Faults)
			}
		})
	}
}
