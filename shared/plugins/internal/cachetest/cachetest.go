// Package cachetest compares what a plugin's token caches charge with the memory that they hold.
package cachetest

import (
	"io"
	"runtime"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

type cache interface {
	io.Closer
	Usage() (entries int, bytes int64)
}

// CheckCharge empties a node's token caches, and fails unless that frees about as much as they charged. It returns
// the charge per entry. The test must not be parallel.
func CheckCharge(t *testing.T, node pdk.Node) int64 {
	t.Helper()
	var entries, charged int64
	before := liveHeap()
	node.Each(func(_ string, state any) {
		if c, ok := state.(cache); ok {
			count, bytes := c.Usage()
			entries += int64(count)
			charged += bytes
			_ = c.Close() // never fails
		}
	})
	freed := before - liveHeap()
	if entries == 0 {
		t.Fatal("the caches are empty")
	}

	t.Logf("an entry is charged %d bytes, and takes %d", charged/entries, freed/entries)
	if charged < freed*3/4 || charged > freed*4/3 {
		t.Errorf("the caches charged %d bytes, want about %d", charged, freed)
	}
	return charged / entries
}

func liveHeap() int64 {
	for range 3 { // pools and finalizers keep garbage for a cycle each
		runtime.GC()
	}

	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
