package headers

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Vouched removes the client's values of the headers that plugins of the request's backend vouch for, such as
// the upstream_headers of a login on another route. The zero value is ready to use.
type Vouched struct {
	// inherited names the headers of a subrequest that do not come from the client.
	inherited []string
	// waiting names those that the route's own plugins may read.
	waiting []string
}

// Inherit notes which headers of a subrequest its parent's plugins have set. configured are those that the calling plugin sets.
func (v *Vouched) Inherit(h, parent *pdk.Header, configured []string) {
	v.inherited = configured
	for _, f := range h.Fields() {
		if parent.IsEdited(f.Name) && Contains(parent.Fields(), f) {
			v.inherited = append(slices.Clip(v.inherited), f.Name)
		}
	}
}

// BeforeAccess removes them from a request whose route has a service.
//
//go:noinline
func (v *Vouched) BeforeAccess(h *pdk.Header, current *plan.Plan, route *plan.Route) {
	for _, vouched := range current.VouchedHeaders(route.Service) {
		name := vouched.Name
		isSent := slices.ContainsFunc(h.Fields(), func(f pdk.Field) bool { return pdk.SameHeaderName(f.Name, name) })
		if !isSent || vouched.Workspace != route.Workspace || h.IsEdited(name) {
			continue
		}

		isInherited := slices.ContainsFunc(v.inherited, func(other string) bool { return pdk.SameHeaderName(other, name) })
		switch {
		case isInherited:
		case route.Chain.VouchesFor(name):
			v.waiting = append(v.waiting, name)
		case !route.Chain.ReadsCredentialFrom(name):
			h.Del(name)
		}
	}
}

// AfterAccess removes those that the route's own plugins have left alone, as one does whose condition is not met.
func (v *Vouched) AfterAccess(h *pdk.Header) {
	for _, name := range v.waiting {
		if !h.IsEdited(name) {
			h.Del(name)
		}
	}
}
