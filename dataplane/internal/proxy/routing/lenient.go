package routing

import (
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// claim is a route that takes a reading, or keeps it, with its match and the reading's path.
type claim struct {
	route *plan.Route
	match *router.Match
	path  string
	// kept says which of its guards decide, and winner is as in Reading.
	kept   chain.Kept
	winner *entity.Route
}

// origin says where the path of a reading comes from.
type origin uint8

const (
	// asSent is the request itself, which has been routed.
	asSent origin = iota
	otherReading
	// stripped is a path as the request's route forwards it.
	stripped
)

// eachMatch visits the other routes of the workspace that take a reading, or keep it. It also tries the forms that a lenient
// backend such as Express takes for the same request: HEAD as GET, without a final slash, and in any case.
func (r *reader) eachMatch(method, path string, from origin, visit func(claim)) {
	paths := []string{path, strings.TrimSuffix(path, "/")}
	if path == "/" || paths[1] == path {
		paths = paths[:1]
	}
	kind := plan.AnyReading
	if from == stripped {
		kind = plan.AsForwarded
	}
	if !slices.ContainsFunc(paths, func(p string) bool { return r.mayTake(kind, p) }) {
		return
	}

	s := formSearch{reader: r, from: from, exact: &r.Match, exactRoute: r.route}
	s.mayBeKept = slices.ContainsFunc(paths, func(p string) bool { return r.mayTake(plan.AsSent, p) })
	if from != asSent {
		s.exact = &r.scratch.exact
		s.exactRoute = s.find(method, path, s.exact, r.plan.Match)
		if r.isOther(s.exactRoute) {
			visit(claim{route: s.exactRoute, match: s.exact, path: path, kept: plan.EveryGuard})
		}
	}
	s.longest = s.visitKeeper(Form{method, path}, nil, asItIs, 0, visit)

	methods := []string{method, http.MethodGet}
	if method != http.MethodHead {
		methods = methods[:1]
	}
	for _, p := range paths {
		lower := r.lower(p)
		if p == path && from != stripped && s.exactRoute != nil && s.exactRoute.Entity == r.route.Entity {
			r.Query.AssumeMatch(s.exact)
		}
		for _, m := range methods {
			s.visitForms(Form{m, p}, lower, m == method && p == path, visit)
		}
		r.Query.AssumeMatch(nil)
	}
}

// mayTake spares most readings their searches, which can run the patterns of open routes many times.
func (r *reader) mayTake(kind plan.Claim, path string) bool {
	return r.others.Have(kind) && r.spend(len(path)) && r.others.MayTake(kind, path)
}

// formSearch routes the lenient forms of one reading.
type formSearch struct {
	*reader

	from origin
	// exact is the match of the reading as it is, and exactRoute its route, or nil.
	exact      *router.Match
	exactRoute *plan.Route
	// mayBeKept is set if a form may have a guarded keeper. That counts only if its literal path is longer than longest.
	mayBeKept bool
	longest   int
}

// letterCase says how a form is compared with the routes.
type letterCase uint8

const (
	asItIs letterCase = iota
	// lowered is for a form in lower case, and bothLowered for one that is compared with the routes of plan.Plan.MatchMixedCase.
	lowered
	bothLowered
)

// visitForms routes a form, unless it is the exact reading, and its lower case.
func (s *formSearch) visitForms(f Form, lower string, isExact bool, visit func(claim)) {
	lenient := &s.scratch.lenient
	offer := func(found *plan.Route, path string, in letterCase, isYielded bool, floor int) (longest int) {
		if found != nil && !isYielded && !lenient.Overrules(s.exact) {
			found = nil
		}
		if s.isOther(found) {
			visit(claim{route: found, match: lenient, path: path, kept: plan.EveryGuard})
		}
		return s.visitKeeper(Form{f.Method, path}, found, in, floor, visit)
	}

	longest := s.longest
	if !isExact {
		longest = offer(s.find(f.Method, f.Path, lenient, s.plan.Match), f.Path, asItIs, false, s.longest)
	}
	if lower != f.Path {
		found := s.matchLower(f.Method, lower, lenient, s.plan.Match)
		longest = offer(found, lower, lowered, isExact && s.isOther(found) && yieldsCapitals(s.exact.Route(), found), s.longest)
	}
	if s.plan.HasMixedCaseGuards() {
		// The guarded routes alone do not show a longer one that is open.
		offer(s.matchLower(f.Method, lower, lenient, s.plan.MatchMixedCase), lower, bothLowered, false, longest)
	}
}

// find is reader.match for a form in its own case.
func (s *formSearch) find(method, path string, m *router.Match, in matcher) *plan.Route {
	found := s.match(method, path, m, in)
	if s.from == stripped && s.hasGuards(found) {
		return s.keepNamesWhole(found, method, path, m, in)
	}
	return found
}

// yieldsCapitals reports whether the route of a path, if any, leaves its lower case to another. One without capitals has
// opened none, even if it ranks higher, as "~/(?!admin)" does.
func yieldsCapitals(route *entity.Route, to *plan.Route) bool {
	return route != nil && route != to.Entity && !plan.HasCapitals(route)
}

func (r *reader) isOther(found *plan.Route) bool {
	return found != nil && found.Entity != r.route.Entity && found.Workspace == r.route.Workspace
}

// hasGuards reports whether a route, which may be nil, has a guard that the request's route lacks.
func (r *reader) hasGuards(found *plan.Route) bool {
	if found == nil {
		return false
	}
	for share := range found.Shares {
		if share.GuardsBeyond(r.route, plan.EveryGuard) || r.lacksHTTPS(share) {
			return true
		}
	}
	return false
}

// matchLower is like match for another case of a path.
func (r *reader) matchLower(method, lower string, m *router.Match, in matcher) *plan.Route {
	return r.keepNamesWhole(r.match(method, lower, m, in), method, lower, m, in)
}

// keepNamesWhole returns found, the route of m, unless its match cuts a name. A shorter route may then take the names before.
// For example, "/admin" takes "/Admin/users" and "/Admin.php", and leaves "/Admin-guide" alone.
func (r *reader) keepNamesWhole(found *plan.Route, method, path string, m *router.Match, in matcher) *plan.Route {
	end := len(path)
	for found != nil && strings.HasPrefix(path, m.Prefix) {
		cut := len(m.Prefix)
		if cut >= end || endsName(m.Prefix, path[cut:]) { // past end, a pattern takes the name in any case
			break
		}
		if !isLetterOrDigit(path[cut]) && !r.hasGuards(found) { // an open "/admin/health" keeps "/Admin/health-check"
			break
		}

		path, end = r.hideLastWord(path, cut)
		found = r.match(method, path, m, in)
	}
	return found
}

// hideLastWord puts capitals, which no path in lower case matches, in place of the word that ends at cut. It also returns where that starts.
func (r *reader) hideLastWord(path string, cut int) (hidden string, start int) {
	start = cut
	for start > 0 && isLetterOrDigit(path[start-1]) {
		start--
	}
	r.spend(len(path))
	return r.x.Text.Concat(path[:start], strings.Repeat("X", cut-start), path[cut:]), start
}

// endsName reports whether a backend could see the end of a name between a route's match and the rest of a path.
// A match that ends with punctuation, such as "/admin/" or "/_", is meant for whatever follows.
func endsName(match, rest string) bool {
	if match == "" || !isLetterOrDigit(match[len(match)-1]) {
		return true
	}
	rest = strings.TrimLeft(rest, " ")
	if rest == "" || rest[0] < ' ' { // servers trim control characters too, or stop at them
		return true
	}
	return strings.IndexByte(`/\;.`, rest[0]) >= 0 || strings.HasPrefix(rest, "%2F")
}

func isLetterOrDigit(c byte) bool {
	return ('a' <= c|0x20 && c|0x20 <= 'z') || ('0' <= c && c <= '9') || c >= utf8.RuneSelf
}

// lower returns a path in lower case.
func (r *reader) lower(path string) string {
	if !r.spend(len(path)) {
		return path
	}
	for i := range len(path) {
		if 'A' <= path[i] && path[i] <= 'Z' {
			return r.x.Text.Commit(urlpath.AppendLower(r.x.Text.Reserve(len(path)), path))
		}
	}
	return path
}
