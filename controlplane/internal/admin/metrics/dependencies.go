package metrics

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxDependencySeries bounds the series of all data planes together.
const maxDependencySeries = 1000

// appendDependencies appends, for each dependency, the number of data planes for which it is down.
func appendDependencies(b []byte, nodes []*nodelist.NodeInfo) []byte {
	const name = "sluice_dependency_failing_data_planes"
	failing := map[string]int{} // by labels
	for _, node := range nodes {
		if !node.Connected() {
			continue
		}
		for _, s := range node.Report.Dependencies {
			labels := string(pdk.AppendLabel(pdk.AppendLabel([]byte("{"), "kind", s.Kind), "name", s.Name))
			n := failing[labels]
			if !s.Up {
				n++
			}
			failing[labels] = n
		}
	}
	series := slices.Sorted(maps.Keys(failing))
	slices.SortStableFunc(series, func(a, b string) int { return failing[b] - failing[a] })
	if len(series) > 0 {
		b = pdk.AppendMetric(b, name, "gauge", "Connected data planes whose last call to a dependency failed.")
	}
	for _, labels := range series[:min(len(series), maxDependencySeries)] {
		b = fmt.Appendf(b, "%s%s} %d\n", name, labels, failing[labels])
	}
	return b
}
