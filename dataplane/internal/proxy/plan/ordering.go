package plan

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// maxLoggedCycles limits how many ordering cycles one build logs.
const maxLoggedCycles = 10

// applyOrdering reorders the steps according to their dynamic ordering. A cycle keeps the priority order.
// The control plane does not reject one that appears when an overriding config goes away.
func (c *Chain) applyOrdering() {
	if !slices.ContainsFunc(c.Steps, func(s Step) bool { return s.ordering() != nil }) {
		return
	}
	names := make([]string, len(c.Steps))
	for i := range c.Steps {
		names[i] = c.Steps[i].name
	}
	order, cycle := entity.Order(names, func(i int) *entity.Ordering { return c.Steps[i].ordering() })
	c.cycle = strings.Join(cycle, " before ")
	if cycle != nil || slices.IsSorted(order) {
		return
	}
	c.Steps = withLateVisits(c.Steps, order)
	c.Ordered = true
}

func (s *Step) ordering() *entity.Ordering {
	if s.Base == nil {
		return nil
	}
	return s.Base.Entity.Ordering
}

// warnOfCycle logs a route's ordering cycle, unless this build has logged it for another route. It is not
// reported as a skipped entity, because that would fail any rollout that changes the route.
func (n *buildState) warnOfCycle(r *Route) {
	cycle := r.Chain.cycle
	if cycle == "" || len(n.loggedCycles) == maxLoggedCycles || slices.Contains(n.loggedCycles, cycle) {
		return
	}
	n.loggedCycles = append(n.loggedCycles, cycle)
	n.b.log.Warn("ignoring circular plugin ordering; plugins run by priority", "cycle", cycle, "first_route", r.Entity.ID)
}
