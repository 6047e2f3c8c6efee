package entity

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Ordering lists, by phase, the plugins that a plugin runs before and after. It has no effect on a
// config that is scoped to a consumer or consumer group.
type Ordering struct {
	Before map[string][]string `json:"before"`
	After  map[string][]string `json:"after"`
}

// AllPlugins in Ordering.Before makes a plugin run first, after only its own dependencies.
const AllPlugins = "*"

// OrderedPhase is the only phase that an Ordering can change, as in Kong. The other phases run in
// priority order.
const OrderedPhase = "access"

// orderingField is the field "ordering" of plugins.
func orderingField(lookup func(name string) (*schema.Schema, bool)) schema.Field {
	name := schema.Field{Type: schema.String, Check: func(v any) error {
		if text, ok := v.(string); ok {
			if _, known := lookup(text); !known {
				return fmt.Errorf("plugin '%s' not enabled; add it to the 'plugins' configuration property", text)
			}
		}
		return nil
	}}

	nameOrAll := schema.Field{Type: schema.String, Check: func(v any) error {
		if v == AllPlugins {
			return nil
		}
		return name.Check(v)
	}}

	side := func(which string, name schema.Field, description string) schema.Field {
		return schema.Field{
			Name:        which,
			Type:        schema.Map,
			Visibility:  schema.Public,
			Description: description,
			Keys:        &schema.Field{Type: schema.String, OneOf: []any{OrderedPhase}},
			Values:      &schema.Field{Type: schema.Array, Elements: &name},
		}
	}

	f := schema.RecordOf(
		side("before", nameOrAll, "Plugins that run after this one, by phase. * stands for all."),
		side("after", name, "Plugins that run before this one, by phase."),
	).Named("ordering")

	f.Extra = true
	f.Description = "Execution order relative to other plugins. Overrides the priority."
	return f
}

// conditionField is the field "condition" of plugins.
func conditionField(compile func(expression string, protocols []string) error) schema.Field {
	return schema.Field{
		Name:        "condition",
		Type:        schema.String,
		Visibility:  schema.PublicExpression,
		Extra:       true,
		Description: "CEL or route expression that a request must match for the plugin to run.",
		Check: func(v any) error {
			text, ok := v.(string)
			if !ok || compile == nil {
				return nil
			}
			return compile(text, nil)
		},
	}
}

// Order sorts plugins topologically for the access phase. names are in priority order, and orderingOf
// returns the Ordering of each, which may be nil. A plugin keeps its position, except that its
// dependencies move directly before it. If the dependencies form a cycle, order is nil and cycle names
// the plugins in it.
func Order(names []string, orderingOf func(i int) *Ordering) (order []int, cycle []string) {
	dependencies := make([][]int, len(names)) // the plugins that must run before each one
	var first, rest []int
	for i := range names {
		rest = append(rest, i)
		o := orderingOf(i)
		if o == nil {
			continue
		}

		if slices.Contains(o.Before[OrderedPhase], AllPlugins) {
			first = append(first, i)
		}
		for _, later := range o.Before[OrderedPhase] {
			if j := slices.Index(names, later); j >= 0 {
				dependencies[j] = append(dependencies[j], i)
			}
		}
		for _, earlier := range o.After[OrderedPhase] {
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
