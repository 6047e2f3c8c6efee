package routing

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/base/backtrack"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A reading is a method and a path as which a backend could read a request. For example, Tomcat reads "/api;x/admin"
// as "/api/admin". If a guarded route to the same backend would take a reading, its guards decide too.
// So do some of the keeper of a reading, or of the request as it was sent; see router.Table.MatchKeeper.

// Reading is a reading that a guarded route takes.
type Reading struct {
	// Form is the plainest one that the route takes. For example, a policy server gets "/admin", not "//admin".
	Form

	// Forms are all that it takes. A guard runs if one of them meets its condition.
	Forms []Form
	// Route has only the plugins that must decide.
	Route    *plan.Route
	Captures pdk.Captures

	// kept says which of the route's guards decide.
	kept chain.Kept
	// winner is the route that has won the reading if Route is its keeper, and otherwise nil.
	winner *entity.Route
}

// FollowsLogins reports whether the reading's guards judge the caller whom the logins of the request's own route name.
func (r *Reading) FollowsLogins() bool { return r.kept == chain.KeepsLists }

// Form is the method and the path of a reading.
type Form struct{ Method, Path string }

// Describe returns a clause for the reason of a refusal. Like the recorded path, it ends the path at a parameter.
func (r *Reading) Describe(t *pdk.Arena) string {
	request := r.quote(t)
	name := nameOf(r.Route.Entity)
	if r.winner != nil {
		return t.Concat("the route ", name, " guards ", request, ", although it does not win it; to open that path, give the route ", nameOf(r.winner),
			" the tag ", chain.AllowBypassTag)
	}
	return t.Concat("the backend could read the request as ", request, ", which the route ", name, " guards; to open this spelling, give it a route")
}

func (f Form) quote(t *pdk.Arena) string {
	path, _, _ := strings.Cut(f.Path, ";")
	return requestlog.Quote(t, t.Concat(f.Method, " ", urlpath.Escape(path)))
}

func nameOf(r *entity.Route) string { return cmp.Or(r.Name, r.ID) }

// FindReadings adds to s.Readings for a request that Apply has prepared for route. It refuses a request that could
// climb out of the path that the route puts before it, or whose readings it cannot all route.
func (s *Search) FindReadings(current *plan.Plan, x *pdk.Exchange, route *plan.Route) {
	if route.Service == nil {
		return
	}
	byPlugin := s.forwarded != ""
	s.forwarded = x.Upstream.Path

	mayClimb := strings.Contains(s.forwarded, "..")
	keepsPath := !byPlugin && !route.Chain.MayChangePath()
	if keepsPath && !mayClimb && current.IsApart(s.Listener, route, &s.Match) && isPlain(x.Request.Path) {
		return
	}

	s.others.Find(current, route, s.Query.Host)
	mayBeClaimed := s.others.Have(plan.AnyReading) && (byPlugin || !s.isUnclaimed(x, route))
	if (mayClimb || mayBeClaimed) && strings.HasPrefix(x.Request.Path, "/") {
		r := reader{Search: s, plan: current, x: x, route: route, byPlugin: byPlugin}
		r.read(mayClimb)
	}
}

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
	if r.others.Have(plan.AnyReading) && !r.x.Exited() {
		r.routeReadings()
	}
}

func (r *reader) refuseAmbiguous() {
	respond.Fail(r.x.WithReason("the backend could read the path or the method in too many ways to check them all"), 400, "Ambiguous request")
}

// readerMatches are a reader's results: those of a reading, of its lenient forms, and of their keepers.
type readerMatches struct{ exact, lenient, keeper router.Match }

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
	r.Query.Own = r.route.Entity
	var paths []string
	paths, r.hasRoutedWhole = r.appendPaths(make([]string, 0, 2), r.hasRoutedWhole)
	forwarded := r.appendForwarded(make([]string, 0, 2), paths)

	if q := &r.x.Request; q.IsClientDisputed() { // an expression may guard the path for only one of the addresses
		for _, address := range q.Disputed {
			r.Query.Source = netip.AddrPortFrom(address, 0)
			r.routeForms(sent, methods, paths, forwarded)
		}
	} else {
		r.routeForms(sent, methods, paths, forwarded)
	}

	r.Query.IsReading = false
	r.Query.Own = nil
	r.Query.Method = sent.Method
	r.Query.Path = sent.Path
	r.scratch.exact.Reset()
	r.scratch.lenient.Reset()
	r.scratch.keeper.Reset()

	rank := func(reading Reading) chain.Kept { return min(reading.kept, chain.KeepsAll) }
	slices.SortStableFunc(r.Readings[r.Decided:], func(a, b Reading) int { return cmp.Compare(rank(b), rank(a)) }) // see FollowsLogins
}

// routeForms routes each of the methods with each of the paths, and with each that the route forwards.
func (r *reader) routeForms(sent Form, methods, paths, forwarded []string) {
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
}

// appendPaths appends the request's path, and the others that the backend could read. If hasWhole is set, it leaves out the
// readings of the path as a whole. It reports whether the caller has those now.
func (r *reader) appendPaths(paths []string, hasWhole bool) (_ []string, hasWholeNow bool) {
	q := &r.x.Request
	paths = append(paths, q.Path)

	// The backend does not see the removed prefix, so "/appadmin" without "/app" is the same as "/app/admin".
	hasRest := r.removed != "" && r.removed != q.Path
	cutsWord := hasRest && q.Path[len(r.removed)] != '/'
	restStandsForWhole := hasRest && !cutsWord && !urlpath.HasReadings(r.removed) && !mayHaveParentSegment(q.Path)
	needsWhole := r.removed == "" || r.isRewritten

	switch {
	case needsWhole && r.isRaw:
		paths = r.appendReadings(paths, "", urlpath.NormalizeEscapes(q.RawPath))
	case needsWhole && !hasWhole && !restStandsForWhole && urlpath.HasReadings(q.Path):
		paths = r.appendReadings(paths, "", q.Path)
	}

	if hasRest && (!hasWhole || !restStandsForWhole) {
		if seen := r.belowRemoved(q.Path); cutsWord || urlpath.HasReadings(seen) {
			paths = r.appendReadings(paths, r.removed, seen)
		}
	}
	return paths, hasWhole || needsWhole || restStandsForWhole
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

// add records a claim on the reading that has just been matched, if its route guards the request's backend.
func (r *reader) add(c claim) {
	for share := range c.route.Shares {
		needsHTTPS := c.winner == nil && r.lacksHTTPS(share)
		keepsNoBackend := c.winner != nil && share.Service == nil
		if keepsNoBackend || (!needsHTTPS && !share.GuardsBeyond(r.route, c.kept)) {
			continue
		}
		if !r.spend(len(c.path)) || !r.sharesBackend(share, c.match, c.path) {
			continue
		}

		if needsHTTPS {
			t := &r.x.Text
			request := Form{r.Query.Method, c.path}.quote(t)
			requireHTTPS(r.x, share, t.Concat("the backend could read the request as ", request, " for the route ", nameOf(share.Entity), ": "))
			return
		}
		r.record(share, c)
	}
}

// lacksHTTPS reports whether a route would refuse the request for its protocol.
func (r *reader) lacksHTTPS(other *plan.Route) bool {
	return other.IsHTTPSOnly() && r.x.Request.ForwardedProto != "https"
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

// record adds the reading that has just been matched, for one share of the claim's route. A route decides once, on however many it takes.
func (r *reader) record(guarded *plan.Route, c claim) {
	form := Form{r.Query.Method, c.path}
	i := len(r.Readings) - 1
	for i >= 0 && (r.Readings[i].Route.Entity != guarded.Entity || r.Readings[i].Route.Service != guarded.Service) {
		i--
	}
	if i < 0 || (i < r.Decided && r.Readings[i].kept < c.kept) {
		i = len(r.Readings)
		r.Readings = append(r.Readings, Reading{Form: form})
	}

	reading := &r.Readings[i]
	if reading.kept < c.kept {
		reading.Route = guarded.OnlyGuards(r.route, c.kept, r.byPlugin)
		reading.kept = c.kept
		reading.winner = c.winner
	}
	reading.Forms = append(reading.Forms, form)
	if form.Method == reading.Method && len(c.path) <= len(reading.Path) {
		reading.Form = form
		reading.Captures = pdk.Captures{Names: slices.Clone(c.match.Names), Values: slices.Clone(c.match.Values), Absent: c.match.Absent}
	}
}
