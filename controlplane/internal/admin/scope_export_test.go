package admin

import "github.com/sluice-gateway/sluice/controlplane/internal/access"

// Areas returns the declared area of every endpoint, by pattern.
func (a *API) Areas() map[string]access.Area {
	out := map[string]access.Area{}
	for _, e := range a.table.endpoints {
		out[e.pattern] = e.scope.area
	}
	return out
}

// AddUndeclared adds an endpoint the way a forgetful change would.
func (a *API) AddUndeclared(pattern string) {
	a.table.get(pattern, func(*call) (answer, error) { return ok("") })
	a.declareScopes()
}
