package pluginhost

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
)

const (
	// Evictions are a shortage once there are minEvictions in each of minSweeps sweeps in a row. Any dropped data is
	// a shortage immediately.
	minEvictions, minSweeps = 10, 3
	// shortageLinger is how long a shortage is reported after it was last seen.
	shortageLinger = 5 * time.Minute
)

// The values of Shortage.Kind.
const (
	kindCache    = "cache"
	kindCounters = "counters"
	kindQueue    = "queue"
	kindSeries   = "series"
	kindTurns    = "turns"
)

// Shortage is a capacity that is too small for a plugin's traffic.
type Shortage struct {
	Plugin string `json:"plugin"`
	Kind   string `json:"kind"`
	// Setting is the setting or config field that raises the capacity.
	Setting string `json:"setting,omitempty"`
	// MemoryPressure means that the node had lowered the capacity for lack of memory.
	MemoryPressure bool `json:"memory_pressure,omitempty"`
}

// sampleDropper is shared state with a limit on its metric series.
type sampleDropper interface{ DroppedSamples() int64 }

// turnLimiter is shared state that limits concurrent inspections.
type turnLimiter interface{ MissedTurns() int64 }

// lossCounter identifies a count of what did not fit. name distinguishes the counters of one plugin and kind.
type lossCounter struct{ plugin, kind, name string }

type lossReading struct {
	total   int64
	setting string
}

type lossTrend struct {
	total int64
	// sweeps is the number of sweeps in a row with at least minEvictions.
	sweeps int
	// shortage is reported until the time until.
	shortage Shortage
	until    time.Time
}

// shortageWatch finds shortages in periodic readings of loss counters.
type shortageWatch struct {
	mu     sync.Mutex
	trends map[lossCounter]lossTrend
}

func (w *shortageWatch) update(readings map[lossCounter]lossReading, pressure bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := make(map[lossCounter]lossTrend, len(readings))
	for c, r := range readings {
		t := w.trends[c]
		lost := r.total - t.total
		t.total = r.total
		t.sweeps++
		if lost < minEvictions {
			t.sweeps = 0
		}

		lossDropsData := c.kind == kindQueue || c.kind == kindSeries || c.kind == kindTurns
		droppedData := lost > 0 && lossDropsData
		if droppedData || t.sweeps >= minSweeps {
			shrinks := c.kind != kindCounters && c.kind != kindTurns
			t.shortage = Shortage{Plugin: c.plugin, Kind: c.kind, Setting: r.setting, MemoryPressure: pressure && shrinks}
			t.until = time.Now().Add(shortageLinger)
		}
		next[c] = t
	}
	w.trends = next
}

// Shortages returns the recent shortages, in a stable order.
func (h *Host) Shortages() (found []Shortage) {
	h.shortages.mu.Lock()
	defer h.shortages.mu.Unlock()
	for _, t := range h.shortages.trends {
		if time.Now().Before(t.until) && !slices.Contains(found, t.shortage) {
			found = append(found, t.shortage)
		}
	}

	slices.SortFunc(found, func(a, b Shortage) int {
		return cmp.Or(cmp.Compare(a.Plugin, b.Plugin), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Setting, b.Setting))
	})
	return found
}

func (h *Host) readLosses() map[lossCounter]lossReading {
	all := map[lossCounter]lossReading{}
	for _, c := range h.caches() {
		all[lossCounter{c.plugin, kindCache, c.name}] = lossReading{c.Reloaded, c.Setting}
	}
	for _, s := range statesOf[sampleDropper](h) {
		all[lossCounter{s.node.plugin, kindSeries, s.key}] = lossReading{s.state.DroppedSamples(), "metrics_max_series"}
	}
	for _, s := range statesOf[turnLimiter](h) {
		all[lossCounter{s.node.plugin, kindTurns, s.key}] = lossReading{s.state.MissedTurns(), "firewall_concurrency"}
	}
	for _, s := range statesOf[countReporter](h) {
		all[lossCounter{s.node.plugin, kindQueue, s.key}] = lossReading{s.state.Counts().Dropped, s.node.queueSetting()}
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	for plugin, c := range h.capacities {
		all[lossCounter{plugin: plugin, kind: kindCounters}] = lossReading{c.Evicted.Load(), "rate_limiting_max_keys"}
	}
	return all
}

// noteQueueConfig records whether users can lengthen the plugin's queues.
func (n *node) noteQueueConfig(config []byte) {
	n.hasQueueConfig.Store(gjson.GetBytes(config, "queue.max_entries").Exists())
}

// queueSetting returns what limits the plugin's queues at the moment.
func (n *node) queueSetting() string {
	used, limit := queue.TotalBytes()
	nearTotalLimit := limit > 0 && used > limit*3/4
	if n.hasQueueConfig.Load() && !nearTotalLimit {
		return "config.queue.max_entries"
	}
	return "memory_budget"
}
