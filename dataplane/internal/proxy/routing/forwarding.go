package routing

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// forwarding says how the client's path becomes the backend's: added takes the place of removed. Neither has a final
// slash. For example, a route "/shop" with strip_path to a service "/v1" removes "/shop" and adds "/v1".
type forwarding struct {
	removed, added string
	// rest follows added in a rewritten path. No client can choose its start, fixedRest, such as "/v" in "/api/v$1".
	rest, fixedRest string
	// isRewritten is set if a filter or a plugin made the path, and isRaw if it is forwarded without normalization.
	isRewritten, isRaw bool
}

func (r *reader) findForwarding() forwarding {
	x := r.x
	q := &x.Request
	f := forwarding{removed: strings.TrimSuffix(x.MatchedPrefix, "/")}
	if r.route.Service == nil {
		return f
	}
	f.added = strings.TrimSuffix(r.route.Service.Base, "/")
	byFilter := r.route.Chain.Rules != nil && x.MatchedPrefix == ""
	if !r.byPlugin && !byFilter {
		return f
	}

	f.isRaw = q.RawPath != q.Path && strings.HasPrefix(q.RawPath, "/") && strings.HasSuffix(x.Upstream.Path, urlpath.Escape(q.RawPath))
	forwarded := urlpath.NormalizeEscapes(x.Upstream.Path)
	if f.isRaw || forwarded == UpstreamPath(&x.Text, r.route.Service.Base, q.Path, x.MatchedPrefix, r.route.StripPath, r.route.PathV1) {
		return f
	}

	// The client has chosen the segments with which both paths end, unless the route's own path has them.
	f = forwarding{removed: q.Path, added: forwarded, isRewritten: true}
	chosen := strings.TrimPrefix(q.Path, r.Match.Literal())
	for i := range len(forwarded) {
		if rest := forwarded[i+1:]; forwarded[i] == '/' && strings.HasSuffix(chosen, rest) {
			f.removed = strings.TrimSuffix(strings.TrimSuffix(q.Path, rest), "/")
			f.added = forwarded[:i]
			break
		}
	}

	// A filter or a template knows better, since a client's part may also stand in the middle.
	if fixed := urlpath.NormalizeEscapes(x.Upstream.FixedPath); fixed != "" && strings.HasPrefix(forwarded, fixed) {
		f.added = fixed
		if !urlpath.EndsAtSegment(fixed, forwarded[len(fixed):]) || strings.HasSuffix(fixed, "/") {
			f.added = fixed[:strings.LastIndexByte(fixed, '/')]
		}
		f.fixedRest = fixed[len(f.added):]
	}
	f.rest = cmp.Or(forwarded[len(f.added):], "/")
	return f
}

// appendForwarded appends the readings of what follows the added path at the backend. paths are the readings of the client's path.
func (r *reader) appendForwarded(list, paths []string) []string {
	if !r.others.Have(plan.AsForwarded) {
		return list
	}
	if r.isRewritten {
		readings, _ := r.readingsOf(r.rest)
		return append(list, readings...)
	}
	if r.removed != r.added {
		for _, path := range paths {
			list = append(list, r.belowRemoved(path))
		}
	}
	return list
}

// belowRemoved returns a path without the removed prefix, as a service without a path gets it.
func (r *reader) belowRemoved(path string) string {
	return UpstreamPath(&r.x.Text, "/", path, r.removed, true, false)
}

// climbs reports whether a backend could read the upstream path as one outside of the service's path, or of the added one.
func (r *reader) climbs() bool {
	forwarded := urlpath.NormalizeEscapes(r.x.Upstream.Path)
	if !mayHaveParentSegment(forwarded) {
		return false
	}

	for _, root := range slices.Compact([]string{r.added, strings.TrimSuffix(r.route.Service.Base, "/")}) {
		below, isBelow := strings.CutPrefix(forwarded, urlpath.NormalizeEscapes(root))
		if root == "" || !isBelow {
			continue
		}
		if _, climbs := r.readingsOf("/" + strings.TrimPrefix(below, "/")); climbs {
			return true
		}
	}
	return false
}

// mayHaveParentSegment reports whether a segment could end after a "..". That of "/compare/v1..v2" cannot.
func mayHaveParentSegment(path string) bool {
	for i := 2; i < len(path); i++ {
		if path[i-2] == '.' && path[i-1] == '.' && strings.IndexByte(`/\;%`, path[i]) >= 0 {
			return true
		}
	}
	return strings.HasSuffix(path, "..")
}

// tryForwarded routes a reading as the backend gets it. For example, an open "/public" with strip_path forwards
// "/public/admin" as "/admin", exactly as a guarded "/admin" without strip_path does.
func (r *reader) tryForwarded(method, rest string) {
	if r.x.Exited() {
		return
	}

	// The guarded route's service may have all of the added path, none of it, or as much as the request's own.
	if r.removed != "" || r.isRewritten {
		r.tryBelow(method, "", rest)
	}
	if r.added != "" {
		r.tryBelow(method, r.added, rest)
	}
	if root, ok := strings.CutPrefix(r.added, strings.TrimSuffix(r.route.Service.Base, "/")); ok && root != "" && root != r.added {
		r.tryBelow(method, root, rest)
	}
}

// tryBelow records a route that takes root+rest, and would forward the same path as the request's route does.
//
// Such a request has an ordinary spelling, and may be meant. So only a route with a login or an access list counts. If the request's
// route has one of its own, it is another entrance, which skips the logins. A guarded route that covers the root does not count:
// the request's route then leads to all of it, or to a part that the operator has chosen.
func (r *reader) tryBelow(method, root, rest string) {
	r.eachMatch(method, concat(&r.x.Text, root, rest), stripped, func(c claim) {
		for share := range c.route.Shares {
			own := c
			own.kept = min(c.kept, r.leftBehindEntrance(share))
			if !r.hasBackend(share) || !share.ControlsAccessBeyond(r.route) || !share.GuardsBeyond(r.route, own.kept) {
				continue
			}
			if !r.spend(len(c.path)) {
				return
			}
			forwarded := concat(&r.x.Text, r.added, rest)
			if !strings.EqualFold(strings.TrimSuffix(r.upstreamPath(share, c.match, c.path), "/"), strings.TrimSuffix(forwarded, "/")) {
				continue
			}

			if !r.covers(c.match, root) && !r.covers(c.match, concat(&r.x.Text, root, cmp.Or(r.fixedRest, "/"))) {
				r.record(share, own)
			}
		}
	})
}

// leftBehindEntrance returns the guards of a route that decide if the request's route forwards to its path.
func (r *reader) leftBehindEntrance(guarded *plan.Route) chain.Kept {
	switch {
	case !r.route.ControlsAccessBeyond(guarded):
		return plan.EveryGuard
	case r.route.Chain.HasLogin():
		return chain.KeepsLists
	}
	return chain.KeepsNothing
}

// hasBackend reports whether a route goes to the same server as the request's.
func (r *reader) hasBackend(other *plan.Route) bool {
	return other.Service != nil && other.Service.Backend.Address == r.route.Service.Backend.Address
}

// covers reports whether the route of m also matches a path, as it is or in lower case.
func (r *reader) covers(m *router.Match, path string) bool {
	return path != "" && (r.takes(m, path) || r.takes(m, r.lower(path)))
}
