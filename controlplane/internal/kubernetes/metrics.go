package kubernetes

import (
	"fmt"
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

// AppendMetrics appends the controller's metrics in the Prometheus text format.
func (c *Controller) AppendMetrics(b []byte) []byte {
	number := map[bool]int64{true: 1}
	for _, m := range []struct {
		name, kind, help string
		value            int64
	}{
		{"sluice_kubernetes_synced", "gauge", "Whether all objects were listed and the last write to the store succeeded.", number[c.allListed() && !c.metrics.fetching.Load() && !c.metrics.writeFailing.Load()]},
		{"sluice_kubernetes_rejected_objects", "gauge", "Objects that the leader refuses in whole or in part.", c.metrics.rejected.Load()},
		{"sluice_kubernetes_update_errors_total", "counter", "Failed updates of statuses, Events and Services, apart from conflicts.", c.metrics.reportErrors.Load()},
	} {
		b = fmt.Appendf(pdk.AppendMetric(b, m.name, m.kind, m.help), "%s %d\n", m.name, m.value)
	}
	const name = "sluice_kubernetes_watch_failing"
	b = pdk.AppendMetric(b, name, "gauge", "Whether the last list or watch request for a kind failed.")
	failing := map[string]bool{}
	for _, w := range c.watchers {
		failing[w.kind.Name] = failing[w.kind.Name] || w.failing.Load()
	}
	for _, kind := range kinds.All {
		b = fmt.Appendf(b, "%s{kind=%q} %d\n", name, kind.Name, number[failing[kind.Name]])
	}
	return b
}
