// Package plan compiles entities into the runtime configuration of a data plane. A Plan is immutable
// and holds the entities, the routing table, a plugin chain for each route, the balancer's view of each
// upstream, and the certificates by server name. An update builds the next Plan by copy-on-write and
// activates it with one pointer swap. A request keeps the Plan that it started with, until it becomes a stream.
//
// Every update produces a new Plan. An entity that this node cannot build is held back on its own, in a
// way that leaves no route with less protection than before; docs/production/held-back.md lists the outcome for
// each kind. State that outlives a Plan (connections, health, counters) lives in other packages and is
// looked up by identity.
package plan

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/fairshare"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/base/percpu"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// Plan is a compiled configuration, ready to serve requests.
type Plan struct {
	// Position identifies the configuration's revision. It is zero for the initial empty plan.
	Position config.Position
	// Source is where the configuration came from.
	Source config.Source
	// Global holds the global plugins of the default workspace. They also apply to requests that match
	// no route, whose workspace is unknown.
	Global Chain
	// GlobalStreams is the equivalent of Global for streams.
	GlobalStreams Chain
	// Handshakes lists the global plugin instances that have a certificate phase, in execution order.
	Handshakes []*Instance
	// Rewrites lists the global plugin instances that have a rewrite phase, in execution order.
	Rewrites []*Instance
	// Generation counts the requests that run under the plan.
	Generation *pluginhost.Generation

	replaced    chan struct{}
	active      *atomic.Pointer[Plan] // the builder's
	former      *Former               // the builder's
	registry    *registry
	expiredKeys expiredKeys
	tables      map[string]*table
	routing     [numTrafficKinds]routing
	guards      guardIndex
	services    cow.Map[*Service]
	upstreams   cow.Map[*balancer.Upstream]      // by name
	withSecrets map[string]*entityWithReferences // by kind/id
	keyPairs    cow.Map[*keyPairs]               // by certificate id
	serverNames cow.Map[[]serverName]            // by lower-case name
	// ports holds the listeners by open port. hasClosedPorts is set if another could not be opened.
	ports          map[uint16]*Port
	hasClosedPorts bool
	// certificatePlugins holds the plugin instances that need client certificates, by plugin id.
	// certificateRequests holds the CAs that those instances accept, by server name.
	certificatePlugins  cow.Map[*Instance]
	certificateRequests map[string]*x509.CertPool
	// tls is used when a plugin sends a request for a plaintext service over TLS.
	tls       *UpstreamTLS
	instances cow.Map[*Instance]             // by plugin id
	scopes    [numTrafficKinds][]*scopeIndex // plugin configs of the default workspace, in execution order
	// indexes holds the scopes and the blockers of all workspaces by their keys.
	indexes cow.Map[*scopeIndex]
	// credentials holds the names that logs mask.
	credentials credentialIndex
	// countryUsers holds the instances that need the client's country, by plugin id.
	countryUsers cow.Map[*Instance]
	// globalConfigs holds the global plugin configs of all workspaces by id, including those that do not run.
	globalConfigs cow.Map[*entity.Plugin]
	// vouched holds the headers that plugins vouch for, by Route.backendKey.
	vouched cow.Map[[]VouchedHeader]
	// claims holds the claims that configs name, by workspace.
	claims cow.Map[claimIndex]
	// groups holds each consumer's groups, by consumer id.
	groups cow.Map[[]*entity.ConsumerGroup]
	// spaces holds the workspaces other than the default one.
	spaces map[string]*Workspace
	// chains caches the chains that routes share. Only builds use it, and plans with the same plugins
	// share it.
	chains map[chainKey]*Chain
	// filters holds the filters of filter chains and of plugin configs that name a filter, by kind/id.
	filters cow.Map[*filterSet]
	// filtered caches chains with WebAssembly filters. It covers only routes that have no filters of
	// their own, and so can share the chain with other routes of their service.
	filtered map[filterChainKey]*Chain
	// unsupported holds the entities of kinds that this node does not support, by kind/id.
	unsupported cow.Map[config.EntityError]
	holds       heldEntities
	// blockers holds the instances that respond with 503 in place of plugin configs that this node
	// cannot run.
	blockers map[blockerScope][]*scopeIndex
	// required reports, by blocker id, whether the blocker applies even to routes that were already
	// served without the plugin.
	required map[string]bool
}

// trafficKind is the kind of traffic that a route or plugin config handles: HTTP requests, or TCP, TLS
// and UDP streams.
type trafficKind uint8

const (
	requests trafficKind = iota
	streams
	numTrafficKinds
)

// Route is a compiled route. Everything that a request needs from it fits in one cache line.
type Route struct {
	RouteConfig
	// Counters refers to the route's counters, which outlive the plan.
	Counters counters.Ref
}

// RouteConfig is the immutable part of a Route.
type RouteConfig struct {
	Entity  *entity.Route
	Service *Service // nil when the route has none
	// Chain is shared with other routes that have no configs of their own.
	Chain *Chain
	// Workspace is the id of the route's workspace, or "" for the default one.
	Workspace string
	// HTTP, HTTPS and GRPC are the protocols that the route accepts.
	HTTP, HTTPS bool
	GRPC        GRPCProtocols
	// WebSocket is set for ws and wss routes, which accept only WebSocket handshakes.
	WebSocket bool
	// PathV1 is set for path_handling v1, which only the traditional router supports.
	PathV1 bool
	// These fields are copied from Entity.
	StripPath, BufferRequest bool
	// ClientHost holds preserve_host.
	ClientHost ClientHost
}

// GRPCProtocols is the set of gRPC protocols that a route accepts. It is a bit set so that a Route fits
// in one cache line.
type GRPCProtocols uint8

// The protocols grpc and grpcs.
const (
	GRPCPlain GRPCProtocols = 1 << iota
	GRPCOverTLS
)

// Service is a compiled service.
type Service struct {
	Entity *entity.Service
	// Base is the service's path, "/" when it has none.
	Base string
	// Backend is the part of a server that the service reaches.
	Backend entity.Backend
	// TLS configures connections to the service's targets. It is nil for plaintext protocols.
	TLS *UpstreamTLS
	// Endpoints caches the transport's endpoint of each address.
	Endpoints EndpointCache
	// Usage counts the requests in flight. All versions of a service share it.
	Usage *fairshare.Usage
	// blocked is set if the service's TLS settings cannot be built. Its routes respond with 503.
	blocked bool
}

// TLS returns the TLS settings for calling a service with the given scheme, which a plugin may have
// overridden. It returns nil for plaintext schemes.
func (p *Plan) TLS(s *Service, scheme string) *UpstreamTLS {
	switch {
	case !isTLSScheme(scheme):
		return nil
	case s.TLS != nil:
		return s.TLS
	}
	return p.tls
}

// Match finds the route for a request to a listener; nil means proxy_listen.
func (p *Plan) Match(l *Listener, q *router.Request, m *router.Match) (*Route, bool) {
	return p.routing[requests].table(l).match(q, m)
}

// MatchStream finds the route for a stream to a listener; nil means stream_listen.
func (p *Plan) MatchStream(l *Listener, q *router.Request, m *router.Match) (*Route, bool) {
	return p.routing[streams].table(l).match(q, m)
}

// Explain returns all routes that match a request, starting with the one that Match selects.
func (p *Plan) Explain(l *Listener, q *router.Request) []router.Candidate {
	return p.routing[requests].table(l).router.Explain(q)
}

// ExplainStream returns all routes that match a stream, starting with the one that MatchStream selects.
func (p *Plan) ExplainStream(l *Listener, q *router.Request) []router.Candidate {
	return p.routing[streams].table(l).router.Explain(q)
}

// ServiceByID returns the service that has an id, in any workspace.
func (p *Plan) ServiceByID(id string) (*Service, bool) { return p.services.Get(id) }

// UpstreamByID finds an upstream by the id of its entity.
func (p *Plan) UpstreamByID(id string) (*balancer.Upstream, bool) {
	e := getEntity[entity.Upstream](p, "upstreams", id)
	if e == nil {
		return nil, false
	}
	space, _ := p.tables["upstreams"].spaces.Get(id)
	return p.UpstreamIn(space, e.Name)
}

// UpstreamIn returns the named upstream of a workspace.
func (p *Plan) UpstreamIn(workspace, name string) (*balancer.Upstream, bool) {
	if workspace == "" {
		return p.Upstream(name)
	}
	if s := p.spaces[workspace]; s != nil {
		return s.upstreams.Get(name)
	}
	return nil, false
}

// Upstream returns the named upstream of the default workspace.
func (p *Plan) Upstream(name string) (*balancer.Upstream, bool) {
	if p.upstreams.Len() == 0 {
		return nil, false
	}
	return p.upstreams.Get(name)
}

// Upstreams returns each workspace's upstreams, sorted by name. The keys are those of Workspaces.
func (p *Plan) Upstreams() map[string][]*balancer.Upstream {
	all := map[string][]*balancer.Upstream{}
	for id, s := range p.spaces {
		all[cmp.Or(s.name, id)] = sortedUpstreams(&s.upstreams)
	}
	all["default"] = sortedUpstreams(&p.upstreams)
	return all
}

func sortedUpstreams(byName *cow.Map[*balancer.Upstream]) []*balancer.Upstream {
	var out []*balancer.Upstream
	byName.All(func(_ string, u *balancer.Upstream) bool {
		out = append(out, u)
		return true
	})
	slices.SortFunc(out, func(a, b *balancer.Upstream) int { return strings.Compare(a.Entity.Name, b.Entity.Name) })
	return out
}

// Configs returns the enabled configs of a plugin. It yields the CPU to requests, so do not call it on the request path.
func (p *Plan) Configs(plugin string) []*entity.Plugin {
	var out []*entity.Plugin
	var pacer percpu.Pacer
	p.instances.All(func(_ string, i *Instance) bool {
		pacer.Pause()
		if i.Plugin.Name == plugin {
			out = append(out, i.Entity)
		}
		return true
	})
	return out
}

// CountryUser returns the name of a plugin with an enabled config that needs the client's country, or "".
func (p *Plan) CountryUser() string {
	for _, i := range p.countryUsers.All {
		return i.Plugin.Name
	}
	return ""
}

// RouteCount returns the number of routes.
func (p *Plan) RouteCount() int {
	return p.routing[requests].count() + p.routing[streams].count()
}

// EntityCount returns the number of entities of all kinds.
func (p *Plan) EntityCount() int {
	n := 0
	for _, t := range p.tables {
		n += t.byID.Len()
	}
	return n
}

func newRoute(flavor entity.Flavor, r *entity.Route, s *Service) *Route {
	route := &Route{RouteConfig: RouteConfig{
		Entity:        r,
		Service:       s,
		PathV1:        flavor == entity.Traditional && r.PathHandling == "v1",
		StripPath:     r.StripPath,
		BufferRequest: r.RequestBuffering,
	}}

	for _, p := range r.Protocols {
		switch p {
		case "http":
			route.HTTP = true
		case "https":
			route.HTTPS = true
		case "ws":
			route.HTTP = true
			route.WebSocket = true
		case "wss":
			route.HTTPS = true
			route.WebSocket = true
		case "grpc":
			route.GRPC |= GRPCPlain
		case "grpcs":
			route.GRPC |= GRPCOverTLS
		}
	}

	return route
}

// trafficKindOf returns the kind of traffic that a route handles. A route cannot mix HTTP and stream
// protocols.
func trafficKindOf(r *entity.Route) trafficKind {
	if expression.SetOf(r.Protocols) == expression.Stream {
		return streams
	}
	return requests
}
