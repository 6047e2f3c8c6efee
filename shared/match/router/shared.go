package router

import (
	"sync"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// Shared lets the tables of a route's listeners share its regexes, expression and conditions. The tables must
// have one flavor, and be updated one after another. The zero value is ready to use.
type Shared struct {
	results sync.Map // of compileResult, by *entity.Route
}

func (s *Shared) compile(flavor entity.Flavor, r *entity.Route) (result compileResult) {
	if len(r.Listeners) < 2 {
		result.route, result.err = compileRoute(flavor, r)
		return result
	}
	known, ok := s.results.Load(r)
	if !ok {
		result.route, result.err = compileRoute(flavor, r)
		s.results.Store(r, result)
		return result
	}
	result = known.(compileResult)
	if result.err == nil {
		result.route = result.route.copyForTable()
	}
	return result
}

// copyForTable returns a copy with its own entries, which hold the route's slot in a table.
func (c *compiledRoute) copyForTable() *compiledRoute {
	out := &compiledRoute{entity: c.entity, conditions: c.conditions, entries: make([]*entry, len(c.entries))}
	for i, e := range c.entries {
		copied := *e
		copied.route = out
		out.entries[i] = &copied
	}
	return out
}
