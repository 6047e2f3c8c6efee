package headers

import (
	"slices"
	"unsafe"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Vouched removes the client's values of the headers that plugins of the request's backend vouch for, such as
// the upstream_headers of a login on another route. Guards may read them first. The zero value is ready to use.
type Vouched struct {
	// inherited names the headers of a subrequest that do not come from the client.
	inherited []string
	// sent are those that wait for Remove.
	sent []sentHeader
}

// sentHeader has the client's values of a header in one spelling.
type sentHeader struct {
	name   string
	values []string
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

// Find looks for them in a request.
//
//go:noinline
func (v *Vouched) Find(h *pdk.Header, current *plan.Plan, route *plan.Route) {
	for _, vouched := range current.VouchedHeaders(route) {
		name := vouched.Name
		isSent := slices.ContainsFunc(h.Fields(), func(f pdk.Field) bool { return pdk.SameHeaderName(f.Name, name) })
		if !isSent || vouched.Workspace != route.Workspace {
			continue
		}

		isInherited := slices.ContainsFunc(v.inherited, func(other string) bool { return pdk.SameHeaderName(other, name) })
		if !isInherited && !route.Chain.ReadsCredentialFrom(name) {
			v.noteSpellings(h, name)
		}
	}
}

func (v *Vouched) noteSpellings(h *pdk.Header, name string) {
	for _, f := range h.Fields() {
		isNoted := func(s sentHeader) bool { return pdk.EqualFold(s.name, f.Name) }
		if pdk.SameHeaderName(f.Name, name) && !slices.ContainsFunc(v.sent, isNoted) {
			v.sent = append(v.sent, sentHeader{f.Name, h.Values(nil, f.Name)})
		}
	}
}

// AreSent reports whether Remove has anything to do.
func (v *Vouched) AreSent() bool { return len(v.sent) > 0 }

// Remove removes those that no plugin has replaced.
func (v *Vouched) Remove(h *pdk.Header) {
	for _, s := range v.sent {
		if h.IsEdited(s.name) {
			s.removeIfAddedTo(h)
		} else {
			h.Del(s.name)
		}
	}
	v.sent = nil
}

// removeIfAddedTo removes the client's values if a plugin has only added its own after them. Equal texts would not show
// that, because a login may set what the client has guessed, so it compares their addresses.
//
//go:noinline
func (s sentHeader) removeIfAddedTo(h *pdk.Header) {
	values := h.Values(nil, s.name)
	isSame := func(a, b string) bool { return unsafe.StringData(a) == unsafe.StringData(b) }
	if len(values) <= len(s.values) || !slices.EqualFunc(values[:len(s.values)], s.values, isSame) {
		return
	}

	h.Del(s.name)
	for _, value := range values[len(s.values):] {
		h.Add(s.name, value)
	}
}
