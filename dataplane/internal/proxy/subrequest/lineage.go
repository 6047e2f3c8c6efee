// Package subrequest builds the requests that plugins send or hand over to the node's own routes, and passes their
// responses back. It decides what they inherit: their parent's caller and workspace, and no more authority. The
// proxy serves them like any other request.
package subrequest

import (
	"context"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// Lineage is what a request has inherited from its parent, and what its own subrequests inherit. The zero value
// is that of a client's request.
type Lineage struct {
	// call is the context of the plugin's call, or nil unless a plugin has sent the request.
	call context.Context //nolint:containedctx // it lives as long as the exchange
	// parent is nil unless a plugin has sent the request on behalf of a request that has a route.
	parent *parentRequest
	// depth is the number of ancestors that are subrequests.
	depth int
	// logins and charges are the request's authentications and counts, which a subrequest does not repeat.
	logins  []login
	charges []charge
}

// Reset prepares lin for the next request.
func (lin *Lineage) Reset() {
	lin.call = nil
	lin.parent = nil
	lin.depth = 0
	clear(lin.logins)
	lin.logins = lin.logins[:0]
	clear(lin.charges)
	lin.charges = lin.charges[:0]
}

// Child returns the lineage of a subrequest that a plugin of x makes with ctx. It may be called concurrently.
func (lin *Lineage) Child(ctx context.Context, x *pdk.Exchange) Lineage {
	child := Lineage{call: ctx, parent: lin.asParentOf(x, relay.ToolOf(ctx))}
	if lin.IsSubrequest() {
		child.depth = lin.depth + 1
	}
	return child
}

// IsSubrequest reports whether a plugin has sent the request.
func (lin *Lineage) IsSubrequest() bool { return lin.call != nil }

// HasParent reports whether a plugin has sent the request on behalf of a request that has a route. ConfineToParent
// and InheritCaller require a parent.
func (lin *Lineage) HasParent() bool { return lin.parent != nil }

// IsTooDeep reports whether the request must not be rerouted again. Hop counts alone miss a cycle of more than loop.MaxHops routes.
func (lin *Lineage) IsTooDeep() bool { return lin.depth >= loop.MaxHops }

// ParentHasConsumer reports whether the request has a parent whose consumer is c.
func (lin *Lineage) ParentHasConsumer(c *entity.Consumer) bool {
	if lin.parent == nil {
		return false
	}
	own := lin.parent.caller.Consumer
	return own != nil && own.ID == c.ID
}

// CallValue backs the method of pdk.SubrequestHost.
func (lin *Lineage) CallValue(key any) any {
	if lin.call == nil {
		return nil
	}
	return lin.call.Value(key)
}
