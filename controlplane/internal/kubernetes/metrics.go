package kubernetes

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

type metrics struct {
	writeFailing atomic.Bool
	fetching     atomic.Bool // changes wait for a Secret or ConfigMap
	rejected     atomic.Int64
	reportErrors atomic.Int64
}

// Synced reports whether all objects were listed and the last write to the store succeeded.
func (c *Controller) Synced() bool {
	return c.allListed() && !c.metrics.fetching.Load() && !c.metrics.writeFailing.Load()
}

// Rejected returns the number of objects that the leader refuses in whole or in part.
func (c *Controller) Rejected() int { return int(c.metrics.rejected.Load()) }

// Unwatched returns the sorted kinds whose last list or watch request failed.
func (c *Controller) Unwatched() (names []string) {
	for _, w := range c.watchers {
		if w.failing.Load() {
			names = append(names, w.kind.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AppendMetrics appends the controller's metrics in the Prometheus text format.
func (c *Controller) AppendMetrics(b []byte) []byte {
	number := map[bool]int64{true: 1}
	for _, m := range []struct {
		name, kind, help string
		value            int64
	}{
		{"sluice_kubernetes_synced", "gauge", "Whether all objects were listed and the last write to the store succeeded.", number[c.Synced()]},
		{"sluice_kubernetes_rejected_objects", "gauge", "Objects that the leader refuses in whole or in part.", c.metrics.rejected.Load()},
		{
			"sluice_kubernetes_update_errors_total", "counter", "Failed updates of statuses, Events and Services, apart from conflicts.",
			c.metrics.reportErrors.Load(),
		},
	} {
		b = fmt.Appendf(pdk.AppendMetric(b, m.name, m.kind, m.help), "%s %d\n", m.name, m.value)
	}
	const name = "sluice_kubernetes_watch_failing"
	b = pdk.AppendMetric(b, name, "gauge", "Whether the last list or watch request for a kind failed.")
	failing := c.Unwatched()
	for _, kind := range kinds.All {
		b = fmt.Appendf(b, "%s{kind=%q} %d\n", name, kind.Name, number[slices.Contains(failing, kind.Name)])
	}
	return b
}
