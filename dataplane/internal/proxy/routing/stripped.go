package routing

import (
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/router"
)

// tryStripped routes a reading without the prefix that strip_path removes. For example, an open "/public" forwards
// "/public/admin" as "/admin", exactly as a guarded "/admin" without strip_path does.
func (r *reader) tryStripped(method, path string) {
	base := r.route.Service.Base
	rest := r.belowPrefix(path)
	forwarded := UpstreamPath(&r.x.Text, base, rest, "", false, false)

	r.tryForwarded(method, rest, "/", forwarded)
	if base != "/" { // the guarded route may have that path in place of its service
		r.tryForwarded(method, forwarded, base, forwarded)
	}
}

// tryForwarded records a route that takes path, and would forward the same path as the request's route does. root is
// what path would be for the stripped prefix alone.
//
// Such a request has an ordinary spelling, and may be meant. So only a login or an access list counts, and only if the
// request's route has none of its own, and opens more of the backend than the guarded route covers.
func (r *reader) tryForwarded(method, path, root, forwarded string) {
	r.eachMatch(method, path, false, func(found *plan.Route, m *router.Match, reading string) {
		for share := range found.Shares {
			isSameServer := share.Service != nil && share.Service.Backend.Address == r.route.Service.Backend.Address
			if !isSameServer || !share.ControlsAccessBeyond(r.route) || r.route.ControlsAccessBeyond(share) {
				continue
			}
			if !strings.EqualFold(strings.TrimSuffix(r.upstreamPath(share, m, reading), "/"), strings.TrimSuffix(forwarded, "/")) {
				continue
			}

			atRoot := r.match(r.Query.Method, root, &r.scratch.root, r.plan.Match)
			if atRoot == nil || atRoot.Entity != found.Entity {
				r.record(share, m, reading)
			}
		}
	})
}
