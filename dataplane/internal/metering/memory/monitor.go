package memory

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Thresholds, in percent of the memory limit. They are below Go's soft limit to leave room for garbage.
const (
	// Caches and queues shrink above shrinkPercent, and grow back below restorePercent.
	restorePercent, shrinkPercent = 50, 65
	// Request and response bodies are admitted until memory use reaches bodyPercent. New connections
	// are admitted until it reaches connectionPercent.
	bodyPercent, connectionPercent = 70, 75
	// workingPercent is the memory that connections may always use on top of monitor.baseline. If the
	// configuration alone uses more than shrinkPercent, the body and connection thresholds are raised
	// to keep this much available.
	workingPercent = connectionPercent - shrinkPercent
)

const (
	// maxDivisor is the largest factor by which the size limits of caches and queues are reduced.
	maxDivisor = 8
	// minBodyDivisor guarantees that bodies may always use at least 1/minBodyDivisor of the memory
	// limit.
	minBodyDivisor = 16
	// worstConnectionFactor is the most memory that a connection uses, as a multiple of its estimated
	// size.
	worstConnectionFactor = 4

	slowInterval, fastInterval = 200 * time.Millisecond, 20 * time.Millisecond
	// Forced garbage collections are at least minCollectPause apart, and take at most 1/collectShare of
	// the time. The pause doubles, up to maxCollectPause, while memory use stays the same.
	minCollectPause, maxCollectPause = 500 * time.Millisecond, 16 * time.Second
	collectShare                     = 20
	// restorePause is the time between two doublings of the cache and queue limits after memory
	// pressure ends.
	restorePause = 2 * time.Second
)

// Load is the memory that traffic is known to use, in bytes.
type Load struct {
	// Bodies is the number of bytes reserved from the memory budget.
	// Connections is the estimated memory use of all connections.
	Bodies, Connections int64
}

// Allowance holds the limits that Monitor derives from the memory that is still available.
type Allowance struct {
	// Bodies is the most that the memory budget may reserve, in bytes.
	Bodies int64
	// Headroom is the number of bytes left for new connections. If it is negative, idle connections
	// should be closed.
	Headroom int64
	// Excess is how far two garbage collections in a row were above connectionPercent, in bytes. It is
	// reported once for each collection, and is 0 otherwise.
	Excess int64
	// Divisor is the factor by which the size limits of caches and queues must be reduced. It is 1
	// without memory pressure.
	Divisor int64
	// Used is the estimate of the memory in use, without garbage, in bytes.
	Used int64
}

// MonitorOptions configure Monitor.
type MonitorOptions struct {
	// Limit is the memory that the process may use, in bytes.
	Limit int64
	// Load returns the current load.
	// Apply enforces new limits.
	// Monitor calls both every time it samples the memory use.
	Load   func() Load
	Apply  func(Allowance)
	Logger hclog.Logger
}

// Monitor is the node's overload manager. Until ctx is done, it compares the memory in use with the
// limit, and divides the remaining memory among bodies, connections and caches. It measures the whole
// Go heap, so it also accounts for memory that no other limit covers.
func Monitor(ctx context.Context, o MonitorOptions) {
	m := monitor{o: o, read: newRuntimeReader(), collect: runtime.GC, divisor: 1}
	defer m.collecting.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			timer.Reset(m.sampleOnce())
		}
	}
}

// sample is one reading of the Go runtime's memory statistics.
type sample struct {
	// live is the number of bytes that were in use at the last garbage collection.
	// allocated is the number of bytes allocated now, including garbage.
	live, allocated int64
	cycles          int64
}

func newRuntimeReader() func() sample {
	const (
		gcCycles = iota
		heapLive
		heapObjects
		total
		heapReleased
		heapFree
		heapUnused
	)
	s := []metrics.Sample{
		gcCycles:     {Name: "/gc/cycles/total:gc-cycles"},
		heapLive:     {Name: "/gc/heap/live:bytes"},
		heapObjects:  {Name: "/memory/classes/heap/objects:bytes"},
		total:        {Name: "/memory/classes/total:bytes"},
		heapReleased: {Name: "/memory/classes/heap/released:bytes"},
		heapFree:     {Name: "/memory/classes/heap/free:bytes"},
		heapUnused:   {Name: "/memory/classes/heap/unused:bytes"},
	}
	value := func(i int) int64 { return int64(s[i].Value.Uint64()) }
	return func() sample {
		metrics.Read(s)
		allocated := value(total) - value(heapReleased) - value(heapFree) - value(heapUnused) // objects, stacks and metadata
		return sample{cycles: value(gcCycles), live: allocated - value(heapObjects) + value(heapLive), allocated: allocated}
	}
}

type monitor struct {
	o       MonitorOptions
	read    func() sample
	collect func()

	// measured is the first sample taken after the last garbage collection.
	// measuredLoad is the load at the time of that sample.
	// load is the load at the most recent sample.
	measured           sample
	measuredLoad, load Load
	// baseline is the memory in use, in bytes, that is not due to traffic. Most of it is the
	// configuration.
	baseline int64
	divisor  int64
	warned   bool // the warning about a high baseline has been logged

	collected, resized time.Time
	pause              time.Duration // between forced collections
	// collectTime is the duration of the last forced collection, or -1 during one.
	collectTime atomic.Int64
	collecting  sync.WaitGroup
}

func (m *monitor) percentOfLimit(n int64) int64 { return m.o.Limit / 100 * n }

// sampleOnce takes one sample, and returns the time until the next.
func (m *monitor) sampleOnce() time.Duration {
	s := m.read()
	load := m.o.Load()
	var confirmed int64
	if s.cycles != m.measured.cycles {
		confirmed = min(s.live, m.measured.live)
		m.recordCollection(s, load)
	}
	m.load = load

	added := max(load.Bodies-m.measuredLoad.Bodies, 0) + max(load.Connections-m.measuredLoad.Connections, 0)
	used := min(s.allocated, m.measured.live+added)
	raise := max(m.baseline+m.percentOfLimit(workingPercent)-m.percentOfLimit(connectionPercent), 0)
	other := max(m.measured.live-m.measuredLoad.Bodies, 0)

	if m.divisor > 1 && used < m.percentOfLimit(restorePercent) && time.Since(m.resized) >= restorePause {
		m.divisor = m.divisor / 2
		m.resized = time.Now()
		if m.divisor == 1 {
			m.o.Logger.Info("memory pressure has ended", "used", used, "limit", m.o.Limit)
		}
	}

	m.o.Apply(Allowance{
		Bodies:   max(m.percentOfLimit(bodyPercent)+raise-other, m.o.Limit/minBodyDivisor),
		Headroom: m.percentOfLimit(connectionPercent) + raise - used,
		Excess:   max(confirmed-m.percentOfLimit(connectionPercent)-raise, 0),
		Divisor:  m.divisor,
		Used:     used,
	})

	if used >= m.percentOfLimit(restorePercent) {
		m.collectIfDue(load)
	}
	if s.allocated >= m.percentOfLimit(restorePercent) {
		return fastInterval
	}
	return slowInterval
}

// recordCollection updates the baseline and the divisor from the first sample after a garbage
// collection.
func (m *monitor) recordCollection(s sample, load Load) {
	// Objects allocated during a collection count as live, so one result can be too high. Use the lower
	// of the last two results.
	confirmed := min(s.live, m.measured.live)
	if change := s.live - m.measured.live; max(change, -change) > m.percentOfLimit(1) {
		m.pause = 0
	}

	// The collection ended at some point between the previous sample and this one, so assume the higher
	// of their loads.
	m.measured = s
	m.measuredLoad = Load{max(load.Bodies, m.load.Bodies), max(load.Connections, m.load.Connections)}

	// Connections count with their worst case, so under load the baseline can lag behind a configuration that has just grown.
	unexplained := confirmed - m.measuredLoad.Bodies - worstConnectionFactor*m.measuredLoad.Connections
	m.baseline = min(max(m.baseline, unexplained), s.live)
	switch high := m.percentOfLimit(shrinkPercent); {
	case confirmed > high && m.divisor < maxDivisor:
		if m.divisor == 1 {
			m.o.Logger.Warn("memory pressure: shrinking caches and log queues, and limiting bodies and connections", "used", s.live, "limit", m.o.Limit)
		}
		m.divisor *= 2
		m.resized = time.Now()
		m.pause = 0
	case m.baseline > high && !m.warned:
		m.warned = true
		m.o.Logger.Warn("the configuration and plugin state use most of the memory limit: still serving, with small caches; raise the limit",
			"used", m.baseline, "limit", m.o.Limit)
	case m.baseline < m.percentOfLimit(restorePercent):
		m.warned = false
	}
}

// collectIfDue forces a garbage collection if enough time has passed since the last one. A node that is
// rejecting traffic allocates little, so it would otherwise not collect, or notice freed memory, for
// minutes.
func (m *monitor) collectIfDue(load Load) {
	change := load.Bodies + load.Connections - m.measuredLoad.Bodies - m.measuredLoad.Connections
	if max(change, -change) > m.percentOfLimit(1) {
		m.pause = 0
	}
	took := time.Duration(m.collectTime.Load())
	pause := max(m.pause, collectShare*took, minCollectPause)
	if took < 0 || time.Since(m.collected) < pause {
		return
	}
	start := time.Now()
	m.collected = start
	m.pause = min(2*pause, maxCollectPause)
	m.collectTime.Store(-1)
	m.collecting.Go(func() {
		m.collect()
		m.collectTime.Store(int64(time.Since(start)))
	})
}
