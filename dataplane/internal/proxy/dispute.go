package proxy

import (
	"net/netip"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// forEachDisputed calls f for each address of a disputed client, while the request appears to come from it.
func (rc *requestContext) forEachDisputed(f func(n int)) {
	q := &rc.x.Request
	client := q.Client
	disputed := q.Disputed
	defer func() {
		q.Client = client
		q.Disputed = disputed
	}()

	q.Disputed = [2]netip.Addr{}
	for n, address := range disputed {
		q.Client = netip.AddrPortFrom(address, 0)
		rc.search.Query.Source = q.Client
		f(n)
	}
}

// findDisputedRoute is routing.Search.Find for a disputed client. It refuses a request whose route depends on the address.
//
//go:noinline
func (rc *requestContext) findDisputedRoute() (*plan.Route, bool) {
	var routes [2]*plan.Route
	var ids [2]string
	var found bool
	path := rc.x.Request.Path
	rc.forEachDisputed(func(n int) {
		rc.x.Request.Path = path // Find may decode it
		rc.search.Match.Reset()
		routes[n], found = rc.search.Find(rc.plan, rc.x)
		if found {
			ids[n] = routes[n].Entity.ID
		}
	})

	if ids[0] != ids[1] {
		_ = rc.x.RefuseDisputed("the route")
		return nil, false
	}
	return routes[1], found
}

// evalDisputed evaluates a config's condition for a disputed client. If it holds for only one of the addresses, a guard
// runs, as does a plugin that only observes. Any other could grant something by running or by being skipped, so the request is refused.
//
//go:noinline
func (rc *requestContext) evalDisputed(i *plan.Instance) (ok bool, err error) {
	var holds [2]bool
	rc.forEachDisputed(func(n int) {
		if err == nil {
			holds[n], err = rc.evalInAnyForm(i)
		}
	})

	switch {
	case err != nil:
		return false, err
	case holds[0] == holds[1]:
		return holds[0], nil
	case i.IsGuard, i.IsLogOnly(), i.Plugin.Role == pdk.RoleOptional:
		return true, nil
	case !rc.x.Exited():
		_ = rc.x.RefuseDisputed(rc.x.Text.Concat("the condition of ", i.Plugin.Name))
	}
	return false, nil
}
