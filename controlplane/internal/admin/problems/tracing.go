package problems

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (s *summary) inspectTracing(o schema.Object, p *pdk.Plugin) {
	s.exportsSpans = text(o, p.Traits.Spans) != ""
}

// checkTracing reports the plugins that are to export spans, if some nodes record none.
func (q *search) checkTracing(nodes []*nodelist.NodeInfo) {
	off := 0
	for _, n := range nodes {
		if n.Report.TracingOff {
			off++
		}
	}
	if off == 0 {
		return
	}
	message := "tracing_instrumentations is off on " + plural(off, "data plane") + ", so it exports no spans there, and clears the caller's sampled flag"
	for _, s := range q.sortedEntities(func(s *summary) bool { return s.exportsSpans }) {
		q.addFinding(s, finding{tracingOff, message})
	}
}
