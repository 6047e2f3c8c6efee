package diskcache_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCompactionPausesOnlyWhileItCanWait(t *testing.T) {
	for _, canWait := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			w := newWriter(t, dir)
			var worked time.Duration
			w.cache.PaceWhile(func() bool {
				time.Sleep(time.Millisecond) // plays the work
				worked += time.Millisecond
				return canWait
			})
			began := time.Now()
			w.put(true, "a", "b")
			w.put(false, strings.Repeat("c", 1<<20))
			if took := time.Since(began); took != 0 {
				t.Errorf("canWait = %v: saving without a compaction took %v, want no pause", canWait, took)
			}
			want := w.put(false, "d")
			if paused := time.Since(began) > worked; paused != canWait {
				t.Errorf("canWait = %v: paused = %v", canWait, paused)
			}
			if got := load(t, dir); got.Base != want {
				t.Errorf("canWait = %v: base = %v, want %v", canWait, got.Base, want)
			}
		})
	}
}
