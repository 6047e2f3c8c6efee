package subrequest

import (
	"bytes"
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// parentRequest is what a subrequest knows of the request that caused it. It shares no memory with that request.
type parentRequest struct {
	workspace string
	// route is the parent's. toolRoute is the one whose config describes the call, or nil; see relay.Tool.
	route, toolRoute *entity.Route

	// identity and unknown keep the parent's callers apart in caches, whoever the subrequest authenticates as.
	identity string
	unknown  bool

	caller pdk.Caller
	// adopted is set once the subrequest has taken on caller.
	adopted bool
	// logins and charges include those of the parent's ancestors.
	logins  []login
	charges []charge
	// hidden holds the credentials that the parent's plugins have hidden, for those of the subrequest's route.
	hidden []pdk.Field
}

// charge records that a limiter has counted a request.
type charge struct {
	by            *plan.Instance
	counters, key string
}

// asParentOf describes the request to a subrequest. It returns nil before routing, when a request has no
// workspace yet. It may be called concurrently.
func (lin *Lineage) asParentOf(x *pdk.Exchange, tool relay.Tool) *parentRequest {
	if x.Route == nil {
		return nil
	}

	p := &parentRequest{
		workspace: x.Workspace,
		route:     x.Route,
		toolRoute: tool.Route,
		identity:  string(x.AppendCaller(nil)),
		unknown:   x.CallerUnknown(),
		caller:    x.Caller().Clone(),
	}
	if x.CallerAnonymous() {
		p.caller.Consumer = nil // only the parent's route has chosen to admit such callers
	}

	if !tool.OmitsClientHeaders {
		for _, f := range x.HiddenHeader().Fields() {
			p.hidden = append(p.hidden, pdk.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)})
		}
	}

	for i := range lin.logins {
		if l := &lin.logins[i]; l.instance != nil {
			p.logins = append(p.logins, l.detach(x))
		}
	}
	for _, c := range lin.charges {
		c.key = strings.Clone(c.key)
		p.charges = append(p.charges, c)
	}
	if lin.parent != nil {
		p.logins = append(p.logins, lin.parent.logins...)
		p.charges = append(p.charges, lin.parent.charges...)
	}
	return p
}

// ConfineToParent gives a subrequest no more authority on its route than its parent has. It responds to one that
// has left the workspace.
func (lin *Lineage) ConfineToParent(x *pdk.Exchange, route *plan.Route) {
	p := lin.parent
	if route.Workspace != p.workspace {
		_ = x.WithReason("a subrequest cannot reach a route of another workspace").Fail(http.StatusNotFound, plan.NoRouteMessage)
		return
	}

	if p.identity != "" {
		x.DistinguishCaller("parent", p.identity)
	}
	if p.unknown {
		x.MarkCallerUnknown()
	}

	// Kubernetes namespaces are tenants that share a workspace. They can call each other's routes as any client can.
	if leavesNamespace(cmp.Or(p.toolRoute, p.route), route.Entity) {
		p.caller = pdk.Caller{}
		p.logins = nil
		x.Request.Header.DelReserved()
		p.hidden = nil
	}
	for _, f := range p.hidden {
		x.HiddenHeader().Add(f.Name, f.Value)
	}

	// A rewrite keeps the certificate, because it stays on the host to which the client presented it.
	if p.toolRoute != nil && leavesNamespace(p.toolRoute, route.Entity) {
		x.Request.ClientChain = nil
		x.Request.ClientVerified = false
	}
}

func leavesNamespace(from, to *entity.Route) bool {
	namespace := entity.KubernetesNamespace(from.Tags)
	return namespace != "" && namespace != entity.KubernetesNamespace(to.Tags)
}

// AuthenticationSteps returns the number of steps up to the last one that authenticates. Those must not see the
// parent's caller, because a config with an anonymous consumer lets every authenticated request pass.
func AuthenticationSteps(steps []plan.Step) int {
	for i := range slices.Backward(steps) {
		if steps[i].Authenticates() {
			return i + 1
		}
	}
	return 0
}

// InheritCaller gives a subrequest its parent's caller, unless its route has identified one.
func (lin *Lineage) InheritCaller(x *pdk.Exchange) {
	identified := x.Consumer != nil || x.Credential != (pdk.Credential{}) || x.CallerName() != ""
	if identified || x.Exited() {
		return
	}
	x.AdoptCaller(&lin.parent.caller)
	lin.parent.adopted = true
}

// ConfigOf returns the config of a step that applies to the caller, or nil. The config of an inherited consumer
// does not replace a more local one, which was written for callers without a consumer.
func (lin *Lineage) ConfigOf(x *pdk.Exchange, in *plan.Plan, step *plan.Step) *plan.Instance {
	i := step.For(in, x.Consumer, x.ConsumerGroups)
	if i == step.Base || i == nil || !lin.CallerInherited(x) {
		return i
	}
	if step.Base != nil && locality(step.Base) > locality(i) {
		return step.Base
	}
	return i
}

func locality(i *plan.Instance) int {
	switch {
	case i.Entity.Route != nil:
		return 2
	case i.Entity.Service != nil:
		return 1
	}
	return 0
}

// CallerInherited backs the method of pdk.SubrequestHost.
func (lin *Lineage) CallerInherited(x *pdk.Exchange) bool {
	p := lin.parent
	return p != nil && p.adopted && x.Consumer == p.caller.Consumer
}

// ClaimCount backs the method of pdk.SubrequestHost. by is the limiter.
func (lin *Lineage) ClaimCount(x *pdk.Exchange, by *plan.Instance, counters, key string) bool {
	if lin.parent != nil {
		for _, c := range lin.parent.charges {
			if c.counters == counters && c.key == key && equalConfigs(c.by, by) {
				x.Note("not counted: the request that caused this one was")
				return false
			}
		}
	}
	lin.charges = append(lin.charges, charge{by, counters, key})
	return true
}

func equalConfigs(a, b *plan.Instance) bool {
	return a.Plugin == b.Plugin && a.IsLogOnly() == b.IsLogOnly() && bytes.Equal(a.Entity.Config, b.Entity.Config)
}
