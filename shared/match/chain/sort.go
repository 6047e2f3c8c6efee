package chain

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// sortByOrdering sorts plugins topologically for the access phase. names are in priority order, and orderingOf
// returns the Ordering of each, which may be nil. A plugin keeps its position, except that its
// dependencies move directly before it. If the dependencies form a cycle, order is nil and cycle names
// the plugins in it.
func sortByOrdering(names []string, orderingOf func(i int) *entity.Ordering) (order []int, cycle []string) {
	dependencies := make([][]int, len(names)) // the plugins that must run before each one
	var first, rest []int
	for i := range names {
		rest = append(rest, i)
		o := orderingOf(i)
		if o == nil {
			continue
		}

		if slices.Contains(o.Before[entity.OrderedPhase], entity.AllPlugins) {
			first = append(first, i)
		}
		for _, later := range o.Before[entity.OrderedPhase] {
			if j := slices.Index(names, later); j >= 0 {
				dependencies[j] = append(dependencies[j], i)
			}
		}
		for _, earlier := range o.After[entity.OrderedPhase] {
			if j := slices.Index(names, earlier); j >= 0 {
				dependencies[i] = append(dependencies[i], j)
			}
		}
	}

	s := topologicalSort{names: names, dependencies: dependencies, state: make([]visitState, len(names))}
	for _, i := range append(first, rest...) {
		s.visit(i)
		if s.cycle != nil {
			return nil, s.cycle
		}
	}
	return s.order, nil
}

type visitState uint8

const (
	unvisited visitState = iota
	visiting
	visited
)

type topologicalSort struct {
	names        []string
	dependencies [][]int
	state        []visitState
	path         []int
	order        []int
	cycle        []string
}

func (s *topologicalSort) visit(i int) {
	switch s.state[i] {
	case visited:
		return
	case visiting:
		for _, j := range s.path[slices.Index(s.path, i):] {
			s.cycle = append(s.cycle, s.names[j])
		}
		slices.Reverse(s.cycle) // list the plugins in execution order
		s.cycle = append(s.cycle, s.cycle[0])
		return
	}

	s.state[i] = visiting
	s.path = append(s.path, i)
	slices.Sort(s.dependencies[i])

	for _, j := range s.dependencies[i] {
		s.visit(j)
		if s.cycle != nil {
			return
		}
	}

	s.path = s.path[:len(s.path)-1]
	s.state[i] = visited
	s.order = append(s.order, i)
}
