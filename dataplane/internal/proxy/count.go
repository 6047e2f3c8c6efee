package proxy

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/counters"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// await shows a routed request as waiting for its response.
func (p *Proxy) await(w *walk, x *pdk.Exchange) {
	set := p.o.Counters
	if set == nil {
		return
	}
	if w.series == nil {
		w.series = set.Series(&w.route.Counters, counterKey(x))
	}
	if w.slot == nil {
		w.slot = set.NewSlot()
	}
	w.slot.Begin(w.series, x.Start)
}

// count adds an exchange that has ended to the counters of its route.
func (p *Proxy) count(w *walk, x *pdk.Exchange) {
	ref, series := &p.unmatched, w.series
	if w.route != nil {
		ref = &w.route.Counters
	}
	if x.Done.Sub(x.Start) >= counters.Kept {
		series = nil
	}
	if series == nil {
		series = p.o.Counters.Known(ref)
	}
	if series == nil {
		series = p.o.Counters.Series(ref, counterKey(x))
	}
	m := counters.Sample{
		Status: x.Response.Status, In: x.Request.Bytes, Out: max(x.Response.Bytes, x.Response.Sent),
		Total: x.Done.Sub(x.Start), Upstream: -1, Gateway: x.AccessDone.Sub(x.Start),
	}
	if x.Response.Status == 101 || w.stream {
		m.Total = -1 // how long a tunnel was open is no latency
	}
	if x.Waited > 0 {
		m.Gateway, m.Upstream = m.Gateway-x.Waited, x.Waited
	}
	if n := len(x.Tries); n > 0 {
		m.Gateway, m.Upstream = x.UpstreamSent.Sub(x.Start), x.UpstreamFirst.Sub(x.UpstreamSent)
		for i := range x.Tries {
			if x.Tries[i].Err != "" && x.Tries[i].Code != clientClosed { // no target's fault
				m.Failed++
			}
		}
	}
	p.o.Counters.Add(w.worker, series, &m)
}

func counterKey(x *pdk.Exchange) counters.Key {
	k := counters.Key{Workspace: x.Workspace}
	if x.Route != nil {
		k.Route = x.Route.ID
	}
	if x.Service != nil {
		k.Service = x.Service.ID
	} else if x.Route != nil && x.Route.Service != nil {
		k.Service = x.Route.Service.ID
	}
	return k
}
