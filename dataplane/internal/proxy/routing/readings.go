package routing

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/base/backtrack"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A reading is a method and a path as which a backend could read a request. For example, Tomcat reads "/api;x/admin"
// as "/api/admin". If a guarded route to the same backend would take a reading, its guards decide too.

// Reading is a reading that a guarded route takes.
type Reading struct {
	// Form is the plainest one that the route takes. For example, a policy server gets "/admin", not "//admin".
	Form

	// Forms are all that it takes. A guard runs if one of them meets its condition.
	Forms []Form
	// Route has only the plugins that must decide.
	Route    *plan.Route
	Captures pdk.Captures
}

// Form is the method and the path of a reading.
type Form struct{ Method, Path string }

// Describe returns a clause for the reason of a refusal. Like the recorded path, it ends the path at a parameter.
func (r *Reading) Describe(t *pdk.Arena) string {
	path, _, _ := strings.Cut(r.Path, ";")
	name := r.Route.Entity.Name
	if name == "" {
		name = r.Route.Entity.ID
	}
	request := requestlog.Quote(t, t.Concat(r.Method, " ", urlpath.Escape(path)))
	return t.Concat("the backend could read the request as ", request, ", which the route ", name, " guards; to open this spelling, give it a route")
}

// FindReadings adds to s.Readings for a request that Apply has prepared for route. It refuses a request that could
// climb out of the path that the route puts before it, or whose readings it cannot all route.
func (s *Search) FindReadings(current *plan.Plan, x *pdk.Exchange, route *plan.Route) {
	service := route.Service
	if service == nil {
		return
	}
	byPlugin := s.forwarded != ""
	s.forwarded = x.Upstream.Path

	mayClimb := strings.Contains(s.forwarded, "..")
	s.isGuarded = current.HasGuardsFor(service)
	if (mayClimb || s.isGuarded) && strings.HasPrefix(x.Request.Path, "/") {
		r := reader{Search: s, plan: current, x: x, route: route, byPlugin: byPlugin}
		r.read(mayClimb)
	}
}

// MayHaveReadings reports whether the request has readings, or could get some if a plugin changes its path.
func (s *Search) MayHaveReadings() bool { return s.isGuarded }

// IsOutdated reports whether a plugin has changed the upstream path since FindReadings.
func (s *Search) IsOutdated(x *pdk.Exchange) bool {
	return s.forwarded != x.Upstream.Path && s.forwarded != ""
}

// reader routes the readings of one request.
type reader struct {
	*Search
	forwarding

	plan  *plan.Plan
	x     *pdk.Exchange
	route *plan.Route
	// byPlugin is set if a plugin has changed the upstream path, so the route's own plugins have run.
	byPlugin bool
}

//go:noinline
func (r *reader) read(mayClimb bool) {
	service := r.route.Service.Entity
	if up := &r.x.Upstream; up.Host != service.Host || up.Port != service.Port {
		return // a plugin has chosen another server
	}

	r.forwarding = r.findForwarding()
	r.budget.allow(r.x.Request.RawPath)
	r.budget.allow(r.rest) // a plugin may make a longer path; that of the upstream would count each escaped byte as three
	if mayClimb && r.climbs() {
		const reason = `the backend could read a ".." that leaves the service's or the rewrite's path; to allow that, forward the path as it is`
		respond.Fail(r.x.WithReason(reason), 400, "Invalid path")
		return
	}
	if r.isGuarded && !r.x.Exited() {
		r.routeReadings()
	}
}

func (r *reader) refuseAmbiguous() {
	respond.Fail(r.x.WithReason("the backend could read the path or the method in too many ways to check them all"), 400, "Ambiguous request")
}

// readerMatches are a reader's results: those of a reading, and of its lenient forms.
type readerMatches struct{ exact, lenient router.Match }

func (r *reader) routeReadings() {
	if r.scratch == nil {
		r.scratch = new(readerMatches)
	}
	sent := Form{r.Query.Method, r.Query.Path}
	r.Query.Steps = 0

	methods, hasAllMethods := appendMethods(make([]string, 0, 2), r.x)
	if !hasAllMethods {
		r.refuseAmbiguous()
		return
	}
	r.Query.IsReading = true
	paths := r.appendPaths(make([]string, 0, 2))
	forwarded := r.appendForwarded(make([]string, 0, 2), paths)

	for _, m := range methods {
		for _, p := range paths {
			from := otherReading
			if sent == (Form{m, p}) {
				from = asSent
			}
			r.eachMatch(m, p, from, r.add)
		}
		for _, rest := range forwarded {
			r.tryForwarded(m, rest)
		}
	}

	r.Query.IsReading = false
	r.Query.Method = sent.Method
	r.Query.Path = sent.Path
	r.scratch.exact.Reset()
	r.scratch.lenient.Reset()
}

// appendPaths appends the request's path, and the others that the backend could read.
func (r *reader) appendPaths(paths []string) []string {
	q := &r.x.Request
	paths = append(paths, q.Path)

	whole := q.Path
	if r.isRaw {
		whole = urlpath.NormalizeEscapes(q.RawPath)
	}
	if (r.removed == "" || r.isRewritten) && (r.isRaw || urlpath.HasReadings(whole)) {
		paths = r.appendReadings(paths, "", whole)
	}
	if r.removed == "" || r.removed == q.Path {
		return paths
	}

	// The backend does not see the removed prefix, so "/appadmin" without "/app" is the same as "/app/admin".
	seen := r.belowRemoved(q.Path)
	if cutsWord := q.Path[len(r.removed)] != '/'; cutsWord || urlpath.HasReadings(seen) {
		return r.appendReadings(paths, r.removed, seen)
	}
	return paths
}

func (r *reader) appendReadings(paths []string, prefix, seen string) []string {
	readings, _ := r.readingsOf(seen)
	namesSpelling := r.namesSpelling(seen)
	for _, reading := range readings {
		if r.x.Exited() {
			break
		}
		path := prefix + reading
		isOpened := namesSpelling && !r.takes(&r.Match, path)
		if !isOpened && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// namesSpelling reports whether the route's path or expression has all that is odd in a path which does not climb.
// For example, whoever wrote the route "/a%2Fb" has opened "/a/b" in that spelling.
func (r *reader) namesSpelling(path string) bool {
	source := r.Match.Source()
	if !strings.ContainsAny(source, "%;") || strings.Contains(path, "..") || !urlpath.HasReadings(path) {
		return false
	}

	source = strings.ToUpper(source)
	for i := 0; i < len(path); i++ {
		switch {
		case path[i] == '\\': // in a pattern, a backslash is syntax
			return false
		case path[i] == ';' && !strings.Contains(source, ";"):
			return false
		case path[i] == '%' && i+2 < len(path) && !strings.Contains(source, path[i:i+3]):
			return false
		}
	}
	return true
}

// matcher is plan.Plan.Match or MatchMixedCase.
type matcher func(*plan.Listener, *router.Request, *router.Match) (*plan.Route, bool)

// match returns the route of a reading, or nil. If a route's pattern reaches its step limit, the request fails.
func (r *reader) match(method, path string, m *router.Match, in matcher) *plan.Route {
	m.Reset()
	if !r.x.Exited() && r.Query.Steps > backtrack.BudgetSteps {
		r.refuseAmbiguous()
	}
	if r.x.Exited() {
		return nil
	}

	r.Query.Method = method
	r.Query.Path = path
	r.Query.Passes = 0
	found, _ := in(r.Listener, &r.Query, m)
	if m.Undecided != nil {
		respond.Fail(r.x.WithReason("a route's regular expression reached its step limit on another reading of the path"), 500, "")
	}
	if !r.spendOnSearch() {
		return nil
	}
	return found
}

// takes reports whether the route of m also matches a path.
func (r *reader) takes(m *router.Match, path string) bool {
	r.Query.Path = path
	r.Query.Passes = 0
	matches := m.Covers(&r.Query)
	return r.spendOnSearch() && matches
}

// add records the reading that has just been matched, if its route guards the request's backend.
func (r *reader) add(found *plan.Route, m *router.Match, path string) {
	for share := range found.Shares {
		if share.GuardsBeyond(r.route) && r.spend(len(path)) && r.sharesBackend(share, m, path) {
			r.record(share, m, path)
		}
	}
}

// sharesBackend reports whether the request could get what a route protects at a path.
func (r *reader) sharesBackend(other *plan.Route, m *router.Match, path string) bool {
	if other.Service == nil {
		return other.Blocks() && !r.missesEveryRoute(m, path)
	}

	protected := other.Service.Backend
	protected.Path = strings.ToLower(r.upstreamPath(other, m, path))
	reached := r.route.Service.Backend
	reached.Path = strings.ToLower(reached.Path)
	return reached.Reaches(protected)
}

// missesEveryRoute reports whether a reading only falls to a route that refuses all others, as "/projects/a/b" does beside
// "~/projects/[^/]+$". That is like matching no route. A reading that has followed a ".." is not.
func (r *reader) missesEveryRoute(m *router.Match, path string) bool {
	hasClimbed := strings.Contains(r.forwarded, "..") && !strings.Contains(path, "..")
	return !hasClimbed && r.covers(m, "/")
}

// upstreamPath returns the path that a route with a service forwards, without its filters and plugins.
func (r *reader) upstreamPath(route *plan.Route, m *router.Match, path string) string {
	return UpstreamPath(&r.x.Text, route.Service.Base, path, m.Prefix, route.StripPath, route.PathV1)
}

// record adds the reading that has just been matched. A route decides once, on however many it takes.
func (r *reader) record(guarded *plan.Route, m *router.Match, path string) {
	form := Form{r.Query.Method, path}
	i := slices.IndexFunc(r.Readings, func(old Reading) bool {
		return old.Route.Entity == guarded.Entity && old.Route.Service == guarded.Service
	})
	if i < 0 {
		i = len(r.Readings)
		r.Readings = append(r.Readings, Reading{Form: form, Route: guarded.OnlyGuards(r.route, r.byPlugin)})
	}

	reading := &r.Readings[i]
	reading.Forms = append(reading.Forms, form)
	if form.Method == reading.Method && len(path) <= len(reading.Path) {
		reading.Form = form
		reading.Captures = pdk.Captures{Names: slices.Clone(m.Names), Values: slices.Clone(m.Values), Absent: m.Absent}
	}
}
