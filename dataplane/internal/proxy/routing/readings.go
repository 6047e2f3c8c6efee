package routing

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/urlpath"
)

// A reading is a method and a path as which a backend could read a request. For example, Tomcat reads "/api;x/admin"
// as "/api/admin". If a guarded route to the same backend would take a reading, its guards decide too.

// Reading is a reading that a guarded route takes.
type Reading struct {
	Method, Path string
	// Route has only the plugins that must decide.
	Route    *plan.Route
	Captures pdk.Captures
}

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

// FindReadings sets s.Readings for a request that Apply has prepared for route. It refuses a request that could
// climb out of its service's path, or whose readings it cannot all route.
func (s *Search) FindReadings(current *plan.Plan, x *pdk.Exchange, route *plan.Route) {
	service := route.Service
	if service == nil {
		return
	}
	if service.Base != "/" && strings.Contains(x.Upstream.Path, "..") {
		refuseClimb(x, service.Base)
	}
	if !x.Exited() && current.HasGuardsFor(service) && strings.HasPrefix(x.Request.Path, "/") {
		s.routeReadings(current, x, route)
	}
}

//go:noinline
func refuseClimb(x *pdk.Exchange, base string) {
	below := strings.TrimPrefix(x.Upstream.Path, urlpath.Escape(strings.TrimSuffix(base, "/")))
	_, climbs, complete := urlpath.Readings("/" + strings.TrimPrefix(urlpath.NormalizeEscapes(below), "/"))
	if climbs || !complete {
		const reason = `the backend could read a ".." in the path that leaves the service's path; to allow that, use a service without a path`
		respond.Fail(x.WithReason(reason), 400, "Invalid path")
	}
}

// reader routes the readings of one request.
type reader struct {
	*Search

	plan  *plan.Plan
	x     *pdk.Exchange
	route *plan.Route
	// stripped is the prefix that strip_path has removed, without a final slash.
	stripped string
}

// readerMatches are a reader's results: those of a reading, of its lenient forms, and of a stripped prefix alone.
type readerMatches struct{ exact, lenient, root router.Match }

//go:noinline
func (s *Search) routeReadings(current *plan.Plan, x *pdk.Exchange, route *plan.Route) {
	if s.scratch == nil {
		s.scratch = new(readerMatches)
	}
	r := reader{Search: s, plan: current, x: x, route: route, stripped: strings.TrimSuffix(x.MatchedPrefix, "/")}
	method := s.Query.Method
	path := s.Query.Path

	paths, hasAllPaths := r.appendPaths(make([]string, 0, 2))
	methods, hasAllMethods := appendMethods(make([]string, 0, 2), x)
	if !hasAllPaths || !hasAllMethods {
		respond.Fail(x.WithReason("the backend could read the path or the method in too many ways to check its guards"), 400, "Ambiguous request")
		return
	}

	for _, m := range methods {
		for _, p := range paths {
			isAsSent := m == method && p == path
			r.eachMatch(m, p, isAsSent, r.add)
			if r.stripped != "" {
				r.tryStripped(m, p)
			}
		}
	}

	s.Query.Method = method
	s.Query.Path = path
	s.scratch.exact.Reset()
	s.scratch.lenient.Reset()
	s.scratch.root.Reset()
}

// appendPaths appends the request's path, and the others that the backend could read. It reports whether those are all.
func (r *reader) appendPaths(paths []string) ([]string, bool) {
	q := &r.x.Request
	paths = append(paths, q.Path)

	// The backend does not see a stripped prefix, so "/appadmin" without "/app" is the same as "/app/admin".
	seen := q.Path
	cutsWord := false
	if r.stripped != "" && len(r.stripped) < len(q.Path) {
		seen = r.belowPrefix(q.Path)
		cutsWord = q.Path[len(r.stripped)] != '/'
	}

	isSentRaw := q.RawPath != q.Path && r.x.MatchedPrefix == "" && strings.HasSuffix(r.x.Upstream.Path, urlpath.Escape(q.RawPath))
	switch {
	case r.stripped == q.Path:
		return paths, true
	case isSentRaw && strings.HasPrefix(q.RawPath, "/"):
		seen = urlpath.NormalizeEscapes(q.RawPath)
	case !cutsWord && !urlpath.HasReadings(seen):
		return paths, true
	}

	readings, _, complete := urlpath.Readings(seen)
	for _, reading := range readings {
		if path := r.stripped + reading; path != q.Path && !r.isOwnSpelling(path) {
			paths = append(paths, path)
		}
	}
	return paths, complete
}

// belowPrefix returns a path without the stripped prefix, as a service without a path gets it.
func (r *reader) belowPrefix(path string) string {
	return UpstreamPath(&r.x.Text, "/", path, r.stripped, true, false)
}

// isOwnSpelling reports whether a reading only spells the route's own path differently. For example, whoever wrote the
// route "/a%2Fb" has opened "/a/b" in that spelling.
func (r *reader) isOwnSpelling(reading string) bool {
	own := r.Match.Literal()
	if r.stripped != "" || !urlpath.HasReadings(own) {
		return false
	}
	spellings, _, _ := urlpath.Readings(own)
	return slices.ContainsFunc(spellings[1:], func(spelling string) bool {
		rest, isBelow := strings.CutPrefix(reading, spelling)
		return isBelow && urlpath.EndsAtSegment(spelling, rest)
	})
}

// matcher is plan.Plan.Match or MatchMixedCase.
type matcher func(*plan.Listener, *router.Request, *router.Match) (*plan.Route, bool)

// match returns the route of a reading, or nil. If a route's pattern reaches its step limit, the request fails.
func (r *reader) match(method, path string, m *router.Match, in matcher) *plan.Route {
	m.Reset()
	if r.x.Exited() {
		return nil
	}

	r.Query.Method = method
	r.Query.Path = path
	found, _ := in(r.Listener, &r.Query, m)
	if m.Undecided != nil {
		respond.Fail(r.x.WithReason("a route's regular expression reached its step limit on another reading of the path"), 500, "")
	}
	return found
}

// add records the reading that has just been matched, if its route guards the request's backend.
func (r *reader) add(found *plan.Route, m *router.Match, path string) {
	for share := range found.Shares {
		if share.GuardsBeyond(r.route) && r.sharesBackend(share, m, path) {
			r.record(share, m, path)
		}
	}
}

// sharesBackend reports whether the request could get what a route protects at a path.
func (r *reader) sharesBackend(other *plan.Route, m *router.Match, path string) bool {
	if other.Service == nil {
		return other.Blocks() && !r.isExceptionTo(other)
	}

	protected := other.Service.Backend
	protected.Path = strings.ToLower(r.upstreamPath(other, m, path))
	reached := r.route.Service.Backend
	reached.Path = strings.ToLower(reached.Path)
	return reached.Reaches(protected)
}

// upstreamPath returns the path that a route with a service forwards, without its filters and plugins.
func (r *reader) upstreamPath(route *plan.Route, m *router.Match, path string) string {
	return UpstreamPath(&r.x.Text, route.Service.Base, path, m.Prefix, route.StripPath, route.PathV1)
}

// isExceptionTo reports whether a route also matches the request as it was sent, as one that refuses everything else does.
func (r *reader) isExceptionTo(other *plan.Route) bool {
	asSent := r.Query
	asSent.Method = r.x.Request.Method
	asSent.Path = r.x.Request.Path
	return slices.ContainsFunc(r.plan.Explain(r.Listener, &asSent), func(c router.Candidate) bool { return c.Route() == other.Entity })
}

// record adds a reading. A route decides once, on its plainest reading: a policy server gets "/admin", not "//admin".
// Plugins with conditions decide on each, since those may tell readings apart.
func (r *reader) record(guarded *plan.Route, m *router.Match, path string) {
	method := r.Query.Method
	i := slices.IndexFunc(r.Readings, func(old Reading) bool {
		isSame := old.Method == method && old.Path == path
		return old.Route.Entity == guarded.Entity && old.Route.Service == guarded.Service && (isSame || !old.Route.Chain.HasConditions())
	})
	if i < 0 {
		i = len(r.Readings)
		r.Readings = append(r.Readings, Reading{Method: method, Path: path, Route: guarded.OnlyGuards(r.route)})
	}

	if reading := &r.Readings[i]; reading.Method == method && len(path) <= len(reading.Path) {
		reading.Path = path
		reading.Captures = pdk.Captures{Names: slices.Clone(m.Names), Values: slices.Clone(m.Values), Absent: m.Absent}
	}
}
