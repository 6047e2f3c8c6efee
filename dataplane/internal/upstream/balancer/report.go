package balancer

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/shared/percpu"
)

// Report is the target health summary that a node pushes to the control plane.
type Report struct {
	Upstreams int `json:"upstreams"`
	Targets   int `json:"targets"`
	// Unhealthy counts the targets that receive no requests. UnhealthyTargets lists the first of them,
	// sorted by id.
	Unhealthy        int               `json:"unhealthy"`
	UnhealthyTargets []UnhealthyTarget `json:"troubles"`
}

// UnhealthyTarget describes a target that receives no requests.
type UnhealthyTarget struct {
	Upstream string `json:"upstream"`
	Target   string `json:"target"`
	Health   string `json:"health"`
	Since    int64  `json:"since"`
	Why      string `json:"why"`
	Detail   string `json:"detail,omitempty"`
}

// Report returns a summary that lists at most limit unhealthy targets. It is cheap for healthy
// upstreams.
func (b *Balancer) Report(limit int) Report {
	r := Report{UnhealthyTargets: []UnhealthyTarget{}}
	b.mu.Lock()
	groups := make([]*sharedUpstreamState, 0, len(b.groups))
	for _, g := range b.groups {
		groups = append(groups, g)
	}
	b.mu.Unlock()
	now := time.Now().UnixNano()
	var pacer percpu.Pacer
	for _, g := range groups {
		pacer.Pause()
		u := g.newestVersion()
		if u == nil {
			continue
		}
		r.Upstreams++
		r.Targets += len(u.Targets)
		if l := u.table(); !l.degraded {
			continue
		}
		u.mu.Lock()
		for _, t := range u.Targets {
			if h := t.health(true, now); t.Weight > 0 && (h.Health == Unhealthy || h.Health == DNSError) {
				r.Unhealthy++
				r.UnhealthyTargets = append(r.UnhealthyTargets, UnhealthyTarget{g.id, t.Entity.ID, h.Health, h.Since, h.Why, h.Detail})
			}
		}
		u.mu.Unlock()
	}
	slices.SortFunc(r.UnhealthyTargets, func(a, b UnhealthyTarget) int {
		return cmp.Or(cmp.Compare(a.Upstream, b.Upstream), cmp.Compare(a.Target, b.Target))
	})
	r.UnhealthyTargets = r.UnhealthyTargets[:min(len(r.UnhealthyTargets), limit)]
	return r
}
