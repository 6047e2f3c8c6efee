package plan

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A backend trusts a header such as X-User, which a login sets on one of its routes. This file finds those
// headers, so that no client can send them through another route.

// VouchedHeader is a header that plugins of a backend vouch for; see pdk.Phases.Vouches.
type VouchedHeader struct {
	Name, Workspace string
	// uses counts the routes that have such a plugin.
	uses int
}

// HasVouchedHeaders reports whether VouchedHeaders can return any.
func (p *Plan) HasVouchedHeaders() bool { return p.vouched.Len() > 0 }

// VouchedHeaders returns the headers that are vouched for on the routes to a route's backend, in all workspaces.
func (p *Plan) VouchedHeaders(r *Route) []VouchedHeader {
	list, _ := p.vouched.Get(r.backendKey())
	return list
}

// ReadsCredentialFrom reports whether a login of the chain takes a header for a credential.
func (c *Chain) ReadsCredentialFrom(name string) bool {
	return slices.ContainsFunc(c.Steps, func(s Step) bool {
		return s.Base != nil && s.Base.Phases.Login != nil && hasHeaderName(s.Base.Phases.Login.Reads, name)
	})
}

func hasHeaderName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return pdk.SameHeaderName(other, name) })
}

// clientCredentials stay the client's on other routes, even if a plugin replaces them on its own.
var clientCredentials = []string{"Authorization", "Cookie"}

// indexVouchedHeaders updates Plan.vouched for the affected routes, which p must already have.
func (n *buildState) indexVouchedHeaders(p *Plan, affected []change) {
	edit := n.from.vouched.Edit()
	for _, c := range affected {
		if r := p.routing[requests].route(c.id); r != nil {
			countVouched(edit, r, 1)
		}
		if old := n.from.routing[requests].route(c.id); old != nil {
			countVouched(edit, old, -1)
		}
	}
	p.vouched = edit.Done()
}

// countVouched adds the headers of a route, or with the change -1 removes them.
func countVouched(index *cow.Edit[[]VouchedHeader], r *Route, change int) {
	for share := range r.Shares {
		if len(share.Chain.vouches) == 0 {
			continue
		}

		key := share.backendKey()
		list, _ := index.Get(key)
		list = withUses(list, r.Workspace, share.Chain.vouches, change)
		if len(list) == 0 {
			index.Delete(key)
		} else {
			index.Set(key, list)
		}
	}
}

// backendKey identifies the backend of a route. One without a service, such as that of a function, has its own.
func (r *Route) backendKey() string {
	if r.Service == nil {
		return r.Entity.ID
	}
	return r.Service.Backend.Address
}

// withUses returns a copy of list in which the uses of some names have changed.
func withUses(list []VouchedHeader, workspace string, names []string, change int) []VouchedHeader {
	list = slices.Clone(list)
	for _, name := range names {
		if name == "" || hasHeaderName(clientCredentials, name) {
			continue
		}

		at := slices.IndexFunc(list, func(h VouchedHeader) bool { return h.Workspace == workspace && pdk.SameHeaderName(h.Name, name) })
		if at < 0 {
			at = len(list)
			list = append(list, VouchedHeader{Name: name, Workspace: workspace})
		}
		list[at].uses += change
	}
	return slices.DeleteFunc(list, func(h VouchedHeader) bool { return h.uses == 0 })
}
