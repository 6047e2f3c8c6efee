package declarative

import (
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// gcTuning makes the garbage collector run more often while large documents load. With the default
// GOGC, the heap would grow to twice the live size. The extra collections are cheap because the loaded
// data has few pointers.
var gcTuning struct {
	mu      sync.Mutex
	loading int
	before  int
	retune  *time.Timer
}

const (
	// loadGCPercent is the lowest GOGC value during a large load.
	loadGCPercent = 20
	// minHeapGrowth is the number of bytes by which a small heap may grow between collections. Each one
	// scans the schemas of all plugins, so more of them would cost much time and save little memory.
	minHeapGrowth = 8 << 20
	// gcRetuneInterval is how often GOGC is adapted to the size of the heap.
	gcRetuneInterval = 200 * time.Millisecond
)

// gcRestoreDelay is how long the lower GOGC stays in effect after a load, to cover writing the response
// and sending the configuration to data planes.
const gcRestoreDelay = 10 * time.Second

// lowerGCPercent lowers GOGC and returns a function that schedules restoring the previous value.
func lowerGCPercent() (end func()) {
	gcTuning.mu.Lock()
	defer gcTuning.mu.Unlock()
	if gcTuning.loading++; gcTuning.loading == 1 {
		gcTuning.before = debug.SetGCPercent(gcPercentFor(liveHeapBytes()))
		gcTuning.retune = time.AfterFunc(gcRetuneInterval, retuneGCPercent)
	}
	return func() { time.AfterFunc(gcRestoreDelay, restoreGCPercent) }
}

func restoreGCPercent() {
	gcTuning.mu.Lock()
	defer gcTuning.mu.Unlock()
	if gcTuning.loading--; gcTuning.loading == 0 {
		gcTuning.retune.Stop()
		debug.SetGCPercent(gcTuning.before)
	}
}

func retuneGCPercent() {
	gcTuning.mu.Lock()
	defer gcTuning.mu.Unlock()
	if gcTuning.loading > 0 {
		debug.SetGCPercent(gcPercentFor(liveHeapBytes()))
		gcTuning.retune.Reset(gcRetuneInterval)
	}
}

// gcPercentFor returns the GOGC value for a large load, given the size of the live heap in bytes.
func gcPercentFor(live uint64) int {
	return max(loadGCPercent, int(100*minHeapGrowth/max(live, minHeapGrowth)))
}

// liveHeapBytes returns the heap in use after the last collection.
func liveHeapBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
