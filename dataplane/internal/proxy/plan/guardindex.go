package plan

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// guardIndex describes the guarded routes.
type guardIndex struct {
	paths guardedPaths
	// blocking is like an element of paths, for the routes of Route.Blocks.
	blocking literal.Index[*guardedHost]
	// mixedCase holds those with capitals in their paths, under their paths in lower case.
	mixedCase routing
	apart     apartRoutes
}

// HasMixedCaseGuards reports whether MatchMixedCase can find a route.
func (p *Plan) HasMixedCaseGuards() bool { return p.guards.mixedCase.count() > 0 }

// MatchMixedCase is like Match for a path in lower case. It finds only guarded routes whose paths have capitals.
func (p *Plan) MatchMixedCase(l *Listener, q *router.Request, m *router.Match) (*Route, bool) {
	return p.guards.mixedCase.table(l).match(q, m)
}

// MatchKeeper is router.Table.MatchKeeper among the routes of a workspace.
func (p *Plan) MatchKeeper(l *Listener, q *router.Request, workspace string, winner, m *router.Match) (*Route, bool) {
	return p.routing[requests].table(l).matchKeeper(q, workspace, winner, m)
}

// MatchMixedCaseKeeper is like MatchKeeper for the routes of MatchMixedCase.
func (p *Plan) MatchMixedCaseKeeper(l *Listener, q *router.Request, workspace string, winner, m *router.Match) (*Route, bool) {
	return p.guards.mixedCase.table(l).matchKeeper(q, workspace, winner, m)
}

func (t *routeTable) matchKeeper(q *router.Request, workspace string, winner, m *router.Match) (*Route, bool) {
	isInWorkspace := func(slot uint32) bool {
		r := t.routes.get(slot)
		return r != nil && r.Workspace == workspace
	}
	if !t.router.MatchKeeper(q, winner, isInWorkspace, m) {
		return nil, false
	}
	return t.routes.get(m.Slot), true
}

// indexGuards updates the guardIndex for the affected routes, which p must already have.
func (n *buildState) indexGuards(p *Plan, affected []change) {
	index := n.from.guards
	if index.mixedCase.router == nil {
		index.mixedCase.router = router.New(n.b.options.Flavor)
	}

	paths := index.paths.Edit()
	count := func(in *Plan, r *Route, change int) (isGuarded bool) {
		table := in.routing[requests].tableOf(r.Entity).router
		for share := range r.Shares {
			switch {
			case share.guardHash() == 0:
				continue
			case share.Service != nil:
				address := share.Service.Backend.Address
				hosts, _ := paths.Get(address)
				hosts = withRoute(hosts, table, share, change)
				if hosts.IsEmpty() {
					paths.Delete(address)
				} else {
					paths.Set(address, hosts)
				}
			case share.Blocks():
				index.blocking = withRoute(index.blocking, table, share, change)
			default:
				continue
			}
			isGuarded = isGuarded || share.IsHTTPSOnly() || share.Chain.hasBeyond(&Chain{}, isPlacedGuard)
		}
		return isGuarded
	}

	var built []*Route
	edit := index.mixedCase.edit(n.b.options.Flavor, 0)
	for _, c := range affected {
		if old := n.from.routing[requests].route(c.id); old != nil {
			count(n.from, old, -1)
		}

		var lower *entity.Route
		r := p.routing[requests].route(c.id)
		if r != nil && count(p, r, 1) {
			lower = withLowerPaths(r.Entity)
		}
		if lower != nil && router.Compiles(n.b.options.Flavor, lower) {
			built = append(built, r)
			edit.replace(c.id, lower)
		} else {
			edit.replace(c.id, nil)
		}
	}

	edit.compile() // each route compiles
	index.mixedCase = edit.apply(requests, built)
	index.paths = paths.Done()
	index.apart = newApartRoutes(&p.routing[requests].routes)
	p.guards = index
}

func isPlacedGuard(s *Step) bool { return s.isGuard() && !s.isGlobal() }

var (
	// pathComparison matches a comparison of the path in an expression. Its group is the text or the pattern.
	pathComparison = regexp.MustCompile(`(?s)http\.path[\w.]*[\s)]*(?:==|!=|\^=|=\^|contains|~)\s*(r#".*?"#|"(?:\\.|[^"\\])*")`)
	// capitalSyntax matches the parts of a pattern in which a capital is no letter of the path, such as \D or a group's name.
	capitalSyntax = regexp.MustCompile(`\\[pPk][{<]\w+|\\[A-Z]|\(\?P?<\w+|\(\?[A-Za-z]+|\(\*[A-Z_]+`)
)

// HasCapitals reports whether a route's paths, or those in its expression, have capitals.
func HasCapitals(e *entity.Route) bool { return withLowerPaths(e) != nil }

// withLowerPaths returns a copy of a route that matches its paths in lower case, or nil if they have no capitals.
func withLowerPaths(e *entity.Route) *entity.Route {
	paths := make([]string, len(e.Paths))
	for i, path := range e.Paths {
		paths[i] = lowerPattern(path)
	}

	expression := e.Expression
	for _, at := range pathComparison.FindAllStringSubmatchIndex(expression, -1) {
		expression = expression[:at[2]] + lowerPattern(expression[at[2]:at[3]]) + expression[at[3]:]
	}

	if slices.Equal(paths, e.Paths) && expression == e.Expression {
		return nil
	}
	lower := *e
	lower.Paths = paths
	lower.Expression = expression
	return &lower
}

// lowerPattern lowers the letters of a path or a regular expression. For example, "/Users/\D" becomes "/users/\D".
func lowerPattern(pattern string) string {
	if pattern == strings.ToLower(pattern) {
		return pattern
	}
	lower := urlpath.AppendLower(nil, pattern)
	for _, at := range capitalSyntax.FindAllStringIndex(pattern, -1) {
		copy(lower[at[0]:], pattern[at[0]:at[1]])
	}
	return string(lower)
}
