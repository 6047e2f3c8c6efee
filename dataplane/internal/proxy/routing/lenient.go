package routing

import (
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// visitor gets a route that takes a reading, with its match and the reading's path.
type visitor func(found *plan.Route, m *router.Match, path string)

// origin says where the path of a reading comes from.
type origin uint8

const (
	// asSent is the request itself, which has been routed.
	asSent origin = iota
	otherReading
	// stripped is a path as the request's route forwards it.
	stripped
)

// eachMatch visits the other routes of the workspace that take a reading. It also tries the forms that a lenient
// backend such as Express takes for the same request: HEAD as GET, without a final slash, and in any case.
func (r *reader) eachMatch(method, path string, from origin, visit visitor) {
	paths := []string{path, strings.TrimSuffix(path, "/")}
	if path == "/" || paths[1] == path {
		paths = paths[:1]
	}
	if from != asSent && !slices.ContainsFunc(paths, r.mayBeGuarded) {
		return
	}

	match := func(method, path string, m *router.Match) *plan.Route {
		found := r.match(method, path, m, r.plan.Match)
		if from == stripped && r.hasGuards(found) {
			return r.keepNamesWhole(found, method, path, m, r.plan.Match)
		}
		return found
	}

	exact := &r.Match
	if from != asSent {
		exact = &r.scratch.exact
		if found := match(method, path, exact); r.isOther(found) {
			visit(found, exact, path)
		}
	}

	lenient := &r.scratch.lenient
	offer := func(found *plan.Route, path string) {
		if r.isOther(found) && lenient.Overrules(exact) {
			visit(found, lenient, path)
		}
	}

	methods := []string{method, http.MethodGet}
	if method != http.MethodHead {
		methods = methods[:1]
	}

	for _, p := range paths {
		lower := r.lower(p)
		for _, m := range methods {
			if m != method || p != path {
				offer(match(m, p, lenient), p)
			}
			if lower != p {
				found := r.matchLower(m, lower, r.plan.Match)
				if r.isOther(found) && m == method && p == path && yieldsCapitals(exact.Route(), found) {
					visit(found, lenient, lower)
				} else {
					offer(found, lower)
				}
			}
			if r.plan.HasMixedCaseGuards() {
				offer(r.matchLower(m, lower, r.plan.MatchMixedCase), lower)
			}
		}
	}
}

// mayBeGuarded spares most readings their searches, which can run the patterns of open routes many times.
func (r *reader) mayBeGuarded(path string) bool {
	return r.spend(len(path)) && r.plan.MayGuardBeyond(r.route, path)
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
		if share.GuardsBeyond(r.route) {
			return true
		}
	}
	return false
}

// matchLower is like match for another case of a path.
func (r *reader) matchLower(method, lower string, in matcher) *plan.Route {
	m := &r.scratch.lenient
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

		// Capitals hide the last word of the match from the routes.
		end = cut
		for end > 0 && isLetterOrDigit(path[end-1]) {
			end--
		}
		r.spend(len(path))
		path = r.x.Text.Concat(path[:end], strings.Repeat("X", cut-end), path[cut:])
		found = r.match(method, path, m, in)
	}
	return found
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

// maxMethods is the most methods that a request may have, with its overrides.
const maxMethods = 4

// appendMethods appends the request's method, and those with which frameworks such as Rails and Symfony let a header
// or the query replace it. It reports whether those are all.
func appendMethods(methods []string, x *pdk.Exchange) ([]string, bool) {
	q := &x.Request
	methods = append(methods, q.Method)
	for _, f := range q.Header.Fields() {
		if isOverrideHeader(f.Name) {
			methods = appendOverrides(methods, f.Value)
		}
	}
	for arg, rest, ok := pdk.NextArg(q.RawQuery); ok; arg, rest, ok = pdk.NextArg(rest) {
		if isOverrideArgument(&x.Text, arg.Name) {
			methods = appendOverrides(methods, pdk.Unescape(&x.Text, arg.Value))
		}
	}
	return methods, len(methods) <= maxMethods
}

func appendOverrides(methods []string, list string) []string {
	for item := range strings.SplitSeq(list, ",") {
		method := strings.ToUpper(strings.TrimSpace(item))
		if method != "" && len(methods) <= maxMethods && !slices.Contains(methods, method) {
			methods = append(methods, method)
		}
	}
	return methods
}

// isOverrideHeader also takes underscores for hyphens, as CGI's variables do.
func isOverrideHeader(name string) bool {
	for _, known := range [...]string{"X-HTTP-Method-Override", "X-HTTP-Method", "X-Method-Override"} {
		if len(name) == len(known) && name[0]|0x20 == 'x' && pdk.EqualFold(pdk.Hyphenate(name), known) {
			return true
		}
	}
	return false
}

// isOverrideArgument reports whether an escaped name is "_method". PHP also reads ".method" as that, and skips leading spaces.
func isOverrideArgument(t *pdk.Arena, escaped string) bool {
	if len(escaped) < len("_method") {
		return false
	}
	name := strings.TrimLeft(pdk.Unescape(t, escaped), " ")
	return name == "_method" || name == ".method"
}
