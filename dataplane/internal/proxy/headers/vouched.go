package headers

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Vouched removes the client's values of the headers that plugins of the request's backend vouch for, such as
// the upstream_headers of a login on another route. Guards may read them first. The zero value is ready to use.
type Vouched struct {
	// inherited names the headers of a subrequest that do not come from the client.
	inherited []string
	// sent names those that wait for Remove.
	sent []string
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

// Find looks for them in a request whose route has a service.
//
//go:noinline
func (v *Vouched) Find(h *pdk.Header, current *plan.Plan, route *plan.Route) {
	for _, vouched := range current.VouchedHeaders(route.Service) {
		name := vouched.Name
		isSent := slices.ContainsFunc(h.Fields(), func(f pdk.Field) bool { return pdk.SameHeaderName(f.Name, name) })
		if !isSent || vouched.Workspace != route.Workspace {
			continue
		}

		isInherited := slices.ContainsFunc(v.inherited, func(other string) bool { return pdk.SameHeaderName(other, name) })
		if !isInherited && !route.Chain.ReadsCredentialFrom(name) {
			v.sent = append(v.sent, name)
		}
	}
}

// AreSent reports whether Remove has anything to do.
func (v *Vouched) AreSent() bool { return len(v.sent) > 0 }

// Remove removes those that no plugin has replaced.
func (v *Vouched) Remove(h *pdk.Header) {
	for _, name := range v.sent {
		if !h.IsEdited(name) {
			h.Del(name)
		}
	}
	v.sent = nil
}
