package takeover

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// MayGet reports whether a request of a route can match a literal of a condition. In doubt, it is true.
func (t *Table) MayGet(id string, l condition.Literal) bool {
	r := t.routes[id]
	if r == nil || r.Expression != "" {
		return true
	}
	switch l.Field {
	case "http.method":
		return len(r.Methods) == 0 || slices.Contains(r.Methods, l.Text)
	case "http.host":
		reaches := t.routers[r.entries[0].path.scope].Reaches(id)
		return slices.ContainsFunc(reaches, func(reach router.Reach) bool { return reach.CoversHost(l.Text) })
	case "http.path":
		return l.Text == "*" || slices.ContainsFunc(r.entries, func(e entry) bool {
			return e.path.text.Regex || e.path.MatchesPath(l.Text) || (l.IsPrefix && strings.HasPrefix(e.path.Start(), l.Text))
		})
	}
	return true
}
