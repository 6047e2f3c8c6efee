package chain

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// applyOrdering moves the steps, which are sorted by priority, as their orderings say.
func (c *Chain[T]) applyOrdering() {
	steps := c.Steps
	if !slices.ContainsFunc(steps, func(s Step[T]) bool { return s.ordering() != nil }) {
		return
	}

	names := make([]string, len(steps))
	for i := range steps {
		names[i] = steps[i].Name
	}
	order, cycle := sortByOrdering(names, func(i int) *entity.Ordering { return steps[i].ordering() })
	c.Cycle = cycle
	if cycle != nil {
		return
	}

	for i := range steps {
		s := &steps[i]
		s.ServesAtOnce = !s.Authenticates() && slices.ContainsFunc(steps, func(other Step[T]) bool { return s.isOrderedBefore(&other) })
	}
	if !slices.IsSorted(order) {
		c.Steps = withLateVisits(steps, order)
		c.Ordered = true
	}
}

func (s *Step[T]) ordering() *entity.Ordering {
	if s.Base == nil {
		return nil
	}
	return s.Base.Ordering
}

// isOrderedFirst reports whether the step's ordering puts it before all plugins.
func (s *Step[T]) isOrderedFirst() bool {
	o := s.ordering()
	return o != nil && slices.Contains(o.Before[entity.OrderedPhase], entity.AllPlugins)
}

// isOrderedBefore reports whether the ordering of either step puts s before other.
func (s *Step[T]) isOrderedBefore(other *Step[T]) bool {
	return s.isOrderedFirst() || s.isNamedBefore(other)
}

// isNamedBefore is isOrderedBefore without "*".
func (s *Step[T]) isNamedBefore(other *Step[T]) bool {
	if o := s.ordering(); o != nil && slices.Contains(o.Before[entity.OrderedPhase], other.Name) {
		return true
	}
	o := other.ordering()
	return o != nil && slices.Contains(o.After[entity.OrderedPhase], s.Name)
}

// mayMove reports whether a stage may move the step up: it has no ordering, and none of the chain names it.
func (c *Chain[T]) mayMove(s *Step[T]) bool {
	return s.ordering() == nil && !slices.ContainsFunc(c.Steps, func(other Step[T]) bool { return s.isNamedBefore(&other) || other.isNamedBefore(s) })
}

// withLateVisits returns steps, which are sorted by priority, in the given order. That may put a plugin ahead of the one that
// identifies the consumer, so a plugin that it moves up gets a second step for the configs of consumers and groups.
func withLateVisits[T any](steps []Step[T], order []int) []Step[T] {
	out := make([]Step[T], 0, len(order))
	late := map[int][]Step[T]{} // by the position in order that they follow
	for at, from := range order {
		s := steps[from]
		last := at
		for later := at + 1; later < len(order); later++ {
			if order[later] < from && len(s.Overrides) > 0 {
				last = later
				s.BeforeLogin = s.BeforeLogin || steps[order[later]].Authenticates()
			}
		}

		if last > at {
			s.Visit = EarlyVisit
			again := steps[from]
			again.Position = Position{Visit: LateVisit}
			late[last] = append(late[last], again)
		}
		out = append(out, s)
		out = append(out, late[at]...)
	}

	return out
}
