package plan

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// missingPlugin is a plugin config that this node cannot run and for which it has no previous version
// to use instead. Unless its role is optional, a route that the config applies to responds with 503,
// regardless of the config's condition. If the plugin declares no role, a route that was already served
// without the config keeps working while its match rules, service and other plugins are unchanged.
type missingPlugin struct {
	key    string // the config's key (kind/id) in Plan.holds
	entity *entity.Plugin
	space  string
	role   pdk.Role
	// everywhere is set for an entity of an unknown kind, which may apply in any workspace.
	everywhere bool
	// required is set if the plugin is not optional, and the config was active before or the node has not
	// served any route yet. A required global config makes the node unready.
	required bool
	// requiredIfUnconfirmed is set if only a presumed role keeps the config from being required.
	requiredIfUnconfirmed bool
}

// blocksServedRoutes reports whether even the routes that were served without the config get 503.
func (m *missingPlugin) blocksServedRoutes() bool {
	return m.required || m.role != pdk.RoleUndeclared
}

// blockerScope selects the missing plugins that can apply to a route.
type blockerScope struct {
	traffic trafficKind
	space   string
}

// blockedRoute records why a route responds with 503.
type blockedRoute struct {
	// allRequests is false if only the requests of some consumers get the 503.
	allRequests bool
	// missingKeys lists the missing plugins that block the route, by their keys in Plan.holds.
	missingKeys []string
	// service is the id of the missing or unusable service that blocks the route, or "".
	service string
	// route is the version of the route that is blocked.
	// written is the revision at which the node received that version, or 0 if the node has served it
	// before.
	route   *entity.Route
	written uint64
	// causeIsOlder is set if the node already held back a cause before it received the route.
	causeIsOlder bool
}

// setBlocked records that a route, or one of its backends, responds with 503.
func (n *buildState) setBlocked(traffic trafficKind, r *Route, b *blockedRoute) {
	b.route = r.Entity
	if other, ok := n.holds.blocked.Get(r.Entity.ID); ok { // another backend, in this build
		b.allRequests = b.allRequests || other.allRequests
		b.service = cmp.Or(b.service, other.service)
		b.missingKeys = append(b.missingKeys, other.missingKeys...)
	}
	if old := n.old.routing[traffic].route(r.Entity.ID); old == nil || !reflect.DeepEqual(old.Entity, r.Entity) {
		b.written = n.revision
		b.causeIsOlder = n.old.holds.has("services/"+b.service) || slices.ContainsFunc(b.missingKeys, n.old.holds.has)
	} else if was, ok := n.old.holds.blocked.Get(r.Entity.ID); ok && was.written <= n.revision {
		b.written = was.written
		b.causeIsOlder = was.causeIsOlder
	}
	n.holds.blocked.Set(r.Entity.ID, b)
}

// blockerPlugin is the name under which a 503 for a held-back entity appears in traces.
const blockerPlugin = "held-back"

// newBlocker returns an instance that refuses every request.
func newBlocker(e *entity.Plugin) *Instance {
	return newRefusal(blockerPlugin, e, "The configuration of this route could not be loaded", "this node holds back "+e.ID)
}

// newRefusal returns an instance that responds with 503 and closes streams.
func newRefusal(name string, e *entity.Plugin, message, reason string) *Instance {
	refuse := func(x *pdk.Exchange) error { return x.WithReason(reason).Fail(http.StatusServiceUnavailable, message) }
	plugin := &pdk.Plugin{Name: name, Priority: math.MaxInt32, OnlyRefuses: true}
	plugin.Traits.GuardsEndpoints = true

	i := &Instance{Plugin: plugin, Phases: pdk.Phases{Access: refuse, Preread: refuse}}
	i.setEntity(e)
	return i
}

// markPluginMissing records that a plugin config has no version in force.
func (n *buildState) markPluginMissing(h *heldEntry, e *entity.Plugin, wasInForce bool) {
	key := h.Kind + "/" + h.ID
	logOnly := e.LogOnly
	role := pdk.RoleUndeclared
	if h.Kind == "plugins" {
		role = n.b.roleOfConfig(n.registry, e)
	}

	// Copy only the name, scope and protocols: a blocker ignores dynamic ordering. Its ID is the key of
	// the held-back entity.
	e = &entity.Plugin{ID: key, Name: e.Name, Route: e.Route, Service: e.Service, Consumer: e.Consumer, ConsumerGroup: e.ConsumerGroup, Protocols: e.Protocols}
	m := &missingPlugin{key: key, entity: e, space: h.Workspace, role: role, required: wasInForce || n.old.RouteCount() == 0}
	if old := n.old.holds.get(key); old != nil && old.missing != nil {
		m.required = m.required || old.missing.required || old.missing.requiredIfUnconfirmed
	}
	if logOnly && m.role == pdk.RoleOptional {
		e.Name = entity.StepName(e.Name, true)
	}

	if m.role == pdk.RoleOptional {
		m.requiredIfUnconfirmed = m.required && slices.Contains(n.b.presumedOptional, e.Name)
		m.required = false
	}

	h.Outcome = config.Omitted
	h.missing = m
	n.holds.missingChanged = append(n.holds.missingChanged, m)
}

// buildBlockers creates a blocker, an instance that responds with 503, for each missing plugin. It
// indexes the blockers by scope, like ordinary plugin instances.
func (n *buildState) buildBlockers(p *Plan) {
	spacesChanged := len(p.blockers) > 0 && len(p.spaces) != len(n.from.spaces)
	if len(n.holds.missingChanged) == 0 && !spacesChanged {
		return
	}
	now := n.holds.done()
	n.holds.withheld = now.withheld.Edit()
	n.holds.unbuilt = now.unbuilt.Edit()
	n.holds.blocked = now.blocked.Edit()
	type group struct {
		blockerScope

		name string
		role pdk.Role // a filter chain may have the name of a plugin
	}
	groups := map[group][]*Instance{}
	p.required = map[string]bool{}
	for h := range now.all {
		m := h.missing
		if m == nil {
			continue
		}
		p.required[m.key] = m.blocksServedRoutes()
		spaces := []string{m.space}
		if m.everywhere {
			spaces = append(slices.Collect(maps.Keys(p.spaces)), "")
		}
		for traffic := range numTrafficKinds {
			for _, space := range spaces {
				if at := (group{blockerScope{traffic, space}, m.entity.Name, m.role}); appliesTo(m.entity, traffic) {
					groups[at] = append(groups[at], newBlocker(m.entity))
				}
			}
		}
	}

	indexes := p.indexes.Edit()
	for _, list := range p.blockers {
		for _, old := range list {
			indexes.Delete(old.key)
		}
	}

	p.blockers = map[blockerScope][]*scopeIndex{}
	for at, list := range groups {
		empty := &scopeIndex{key: indexKey(at.traffic, at.space, fmt.Sprint(blockerPlugin, "/", at.role, "/", at.name))}
		index := empty.with(nil, list)
		index.plugin = &pdk.Plugin{Name: at.name, Role: at.role}
		for _, blocker := range list {
			blocker.config.Plugin = index.plugin // so that it is one step with those of consumers
		}
		indexes.Set(index.key, index)
		p.blockers[at.blockerScope] = append(p.blockers[at.blockerScope], index)
	}
	p.indexes = indexes.Done()
}

// blockIfUnservable makes a route respond with 503 if it cannot be served as configured. service
// is the id of the service of the route or backend, or "".
func (n *buildState) blockIfUnservable(p *Plan, traffic trafficKind, r *Route, service string) {
	e := r.Entity
	broken := service != "" && (r.Service == nil || r.Service.blocked)
	if n.holds.withheld.Len() > 0 {
		h, ok := n.holds.withheld.Get("routes/" + e.ID)
		broken = broken || (ok && h.Outcome == config.Blocking)
	}
	if broken {
		n.blockAll(traffic, r, service)
		return
	}
	if list := p.blockers[blockerScope{traffic, r.Workspace}]; len(list) > 0 {
		n.blockForMissing(p, traffic, r, service, list)
	}
}

// blockAll makes a route respond to all requests with 503.
func (n *buildState) blockAll(traffic trafficKind, r *Route, service string) {
	n.setBlocked(traffic, r, &blockedRoute{allRequests: true, service: service})
	r.Chain = r.Chain.withStep(0, Step{Base: newBlocker(&entity.Plugin{ID: "routes/" + r.Entity.ID}), name: blockerPlugin})
}

// blockForMissing adds a blocker to a route's chain for each missing plugin that the route requires.
func (n *buildState) blockForMissing(p *Plan, traffic trafficKind, r *Route, service string, missing []*scopeIndex) {
	id := r.Entity.ID
	was, _ := n.old.holds.blocked.Get(id)
	old := n.old.routing[traffic].route(id).forService(service)
	wasFullyBlocked := was != nil && was.allRequests
	continues := old != nil && !wasFullyBlocked && old.Workspace == r.Workspace &&
		SameTraffic(old.Entity, r.Entity) && keepsEnforcingPlugins(old.Chain, r.Chain)
	blocksRoute := func(key string) bool { return !continues || p.required[key] }

	var blocked blockedRoute
	chain := r.Chain
	for _, s := range missing {
		step, ok := s.step(placeOf(r.Entity, service))
		if !ok {
			continue
		}
		if s.plugin.Role == pdk.RoleOptional {
			chain = chain.omitting(step)
			continue
		}

		step.name = blockerPlugin
		if b := step.Base; b != nil && !r.Chain.overrides(b.Entity) && blocksRoute(b.Entity.ID) {
			blocked.allRequests = true
			blocked.missingKeys = append(blocked.missingKeys, b.Entity.ID)
			chain = chain.withStep(0, Step{Base: b, name: blockerPlugin})
		}

		keys := step.consumerConfigs(s)
		if len(keys) == 0 {
			continue
		}
		if was != nil || slices.ContainsFunc(keys, blocksRoute) {
			blocked.missingKeys = append(blocked.missingKeys, keys...)
			// Block after the usual authentication plugins, and again at the end in case one has an
			// unusually low priority.
			step.Base = nil
			chain = chain.withStep(chain.indexAfterAccessControl(), step)
			chain = chain.withStep(len(chain.Steps), step)
		}
	}

	if len(blocked.missingKeys) > 0 {
		n.setBlocked(traffic, r, &blocked)
	}
	r.Chain = chain
}

// consumerConfigs returns the ids of the configs for consumers and groups that the step has in its index.
func (s *Step) consumerConfigs(index *scopeIndex) (ids []string) {
	for _, o := range s.overrides {
		for _, i := range o.configsIn(index).All {
			ids = append(ids, i.Entity.ID)
		}
	}
	return ids
}

// withStep returns a copy of the chain with a step inserted.
func (c *Chain) withStep(index int, s Step) *Chain {
	next := *c
	next.Steps = slices.Insert(slices.Clone(c.Steps), index, s)
	next.summarize()
	return &next
}

// indexAfterAccessControl returns the position after the last step that can identify a consumer.
func (c *Chain) indexAfterAccessControl() int {
	for i, s := range slices.Backward(c.Steps) {
		if s.Base != nil && controlsAccess(s.Base.Plugin) {
			return i + 1
		}
	}
	return 0
}

// overrides reports whether the chain has a config of e's plugin that takes precedence over e.
func (c *Chain) overrides(e *entity.Plugin) bool {
	return slices.ContainsFunc(c.Steps, func(s Step) bool {
		return s.name == e.Name && s.Base != nil && s.Base.Entity.Scope().Precedence() > e.Scope().Precedence()
	})
}

// keepsEnforcingPlugins reports whether the next chain still runs every plugin of the old chain that can refuse
// or change a request. Access control plugins must also have an unchanged config.
func keepsEnforcingPlugins(old, next *Chain) bool {
	if old.Filters != nil && next.Filters == nil {
		return false
	}

	for _, s := range old.Steps {
		was := s.Base
		if was == nil || was.Plugin.Role == pdk.RoleOptional || was.onlyLogs() || was.IsLogOnly() {
			continue
		}
		kept := slices.ContainsFunc(next.Steps, func(s Step) bool {
			now := s.Base
			if now == nil || now.IsLogOnly() || now.Entity.ID != was.Entity.ID {
				return false
			}
			if now.Entity.Condition != was.Entity.Condition || now.WebSocketOnly != was.WebSocketOnly {
				return false
			}
			return now.env == was.env || !controlsAccess(now.Plugin)
		})
		if !kept {
			return false
		}
	}

	return true
}

func (i *Instance) onlyLogs() bool {
	p := &i.Phases
	seesRequest := p.Certificate != nil || p.Rewrite != nil || p.Access != nil || p.Serve != nil || p.Preread != nil
	return !seesRequest && p.Response == nil && p.HeaderFilter == nil && p.BodyFilter == nil
}
