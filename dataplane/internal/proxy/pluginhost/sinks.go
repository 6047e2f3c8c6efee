package pluginhost

import (
	"maps"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
)

// countReporter is a plugin's shared state that has a log queue and reports its statistics.
type countReporter interface{ Counts() queue.Counts }

// AppendSinkMetrics appends the metrics of log sinks to b: entries by outcome, and entries waiting.
func (h *Host) AppendSinkMetrics(b []byte) []byte {
	all := map[string]queue.Counts{}
	h.mu.Lock()
	for name, n := range h.nodes {
		sum, feeds := n.closedCounts, n.hadFeeds
		for _, s := range n.shared {
			if c, ok := s.state.(countReporter); ok {
				sum.Add(c.Counts())
				feeds = true
			}
		}
		if feeds {
			all[name] = sum
		}
	}
	h.mu.Unlock()

	names := slices.Sorted(maps.Keys(all))
	const total, waiting = "sluice_dataplane_log_entries_total", "sluice_dataplane_log_entries_waiting"
	for i, name := range names {
		if i == 0 {
			b = pdk.AppendMetric(b, total, "counter",
				"Log plugin entries by outcome: sent, dropped from a full queue, or lost because the destination was unreachable.")
		}
		c := all[name]
		for _, r := range []struct {
			result string
			n      int64
		}{{"sent", c.Sent}, {"dropped", c.Dropped}, {"lost", c.Lost}} {
			b = append(pdk.AppendLabel(append(b, total+"{"...), "plugin", name), `,result="`+r.result+`"} `...)
			b = append(strconv.AppendInt(b, r.n, 10), '\n')
		}
	}

	for i, name := range names {
		if i == 0 {
			b = pdk.AppendMetric(b, waiting, "gauge", "Log entries waiting to be sent.")
		}
		b = append(pdk.AppendLabel(append(b, waiting+"{"...), "plugin", name), "} "...)
		b = append(strconv.AppendInt(b, int64(all[name].Waiting), 10), '\n')
	}
	return b
}

// retainCountsLocked adds the statistics of a closed log queue to closedCounts, so that the metrics do
// not decrease.
func (n *node) retainCountsLocked(s *sharedState) {
	if c, ok := s.state.(countReporter); ok {
		n.closedCounts.Add(c.Counts())
		n.hadFeeds = true
	}
}
