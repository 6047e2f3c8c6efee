package takeover

import (
	"net/http"

	"github.com/sluice-gateway/sluice/shared/match/router"
)

// PreflightWinners returns the IDs of the routes that get the OPTIONS requests for a route's paths on its first host.
func (t *Table) PreflightWinners(id string) (ids []string) {
	var m router.Match
	for _, e := range t.entriesOf(id) {
		own := e.path
		q, ok := sharedConditions(own, own)
		if !ok {
			continue
		}

		q.method = http.MethodOptions
		q.host = withoutWildcard(orElse(own.Hosts(), anyHost)[0])
		q.header = nil // browsers send none of the request's own
		if winner := t.winner(own.scope, q, &m); winner != nil {
			ids = append(ids, winner.route.ID)
		}
	}
	return ids
}
