package plan

import (
	"cmp"
	"context"
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/cluster/staging"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/runtimes/wasm"
)

// Options configures a Builder.
type Options struct {
	// Kinds lists the entity types that this node supports. Others are ignored.
	Kinds *entity.Kinds
	// Flavor is the router flavor; "" means traditional_compatible.
	Flavor entity.Flavor
	// Plugin finds a plugin of the node by name.
	Plugin func(name string) (*pdk.Plugin, bool)
	// Definer loads the plugins that the configuration defines. If it is nil, they are missing.
	Definer *pluginset.Definer
	// Adapt returns the plugin that builds a config in place of p. It may be nil.
	Adapt func(p *pdk.Plugin) *pdk.Plugin
	// Bundled holds the bundled plugins, whose declarations apply even if this node does not enable them. It is required.
	Bundled *pluginset.Set
	// Filters provides this node's WebAssembly filters. It may be nil.
	Filters *wasm.Runtime
	// Lua is notified of each configuration before it becomes active. It may be nil.
	Lua *lua.Pool
	// Host and Balancer own the state that outlives plans.
	Host     *pluginhost.Host
	Balancer *balancer.Balancer
	// TrustedRoots returns the current CAs that verify upstreams; nil, or a nil pool, means the system CAs.
	TrustedRoots func() *x509.CertPool
	// Secrets resolves vault references in entities; nil leaves them unresolved.
	Secrets Secrets
	// VerifyUpstreams is the default for services that do not set tls_verify.
	VerifyUpstreams bool
	// AlwaysVerify forces upstream certificate verification, overriding services and plugins.
	AlwaysVerify bool
	// VerifyDepth is the default for services that do not set tls_verify_depth; nil means no limit.
	VerifyDepth *int
	// ClientCertificate is presented to upstreams if neither the service nor the upstream has one. It
	// may be nil.
	ClientCertificate *balancer.ClientCertificate
	// Sockets opens the ports of listeners. If it is nil, every port counts as open.
	Sockets Sockets
	// Logger may be nil, which disables logging.
	Logger hclog.Logger
}

// Builder builds plans, one at a time, and holds the active one.
type Builder struct {
	options Options
	log     hclog.Logger
	schemas map[string]*tableSchema
	current atomic.Pointer[Plan]
	held    atomic.Pointer[heldReport]
	former  Former
	// announcedRoles holds the roles that control planes have sent, by plugin, or nil.
	announcedRoles atomic.Pointer[map[string]pdk.Role]
	// presumedOptional names the plugins that the cache or a peer says are optional, until a control plane
	// announces its roles. It is guarded by mu.
	presumedOptional []string
	dryRun           bool
	// draft is set in the builder of a Draft, which has no certificates and builds no plugin.
	draft bool
	// mu serializes builds.
	mu sync.Mutex
}

var _ config.Applier = (*Builder)(nil)

// New returns a Builder whose active plan is empty.
func New(o Options) *Builder {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	b := &Builder{options: o, log: o.Logger, schemas: map[string]*tableSchema{}}
	for _, def := range o.Kinds.All() {
		if def.New != nil && !def.Hidden {
			b.schemas[def.Kind()] = newTableSchema(def)
		}
	}
	b.activate(b.empty())
	b.held.Store(&heldReport{changed: make(chan struct{})})
	if o.Host != nil {
		o.Host.SetWorkspaces(func() map[string]pdk.View { return b.Current().Workspaces() })
	}
	return b
}

// Current returns the active plan.
func (b *Builder) Current() *Plan { return b.current.Load() }

func (b *Builder) empty() *Plan {
	p := &Plan{former: &b.former, registry: b.newRegistry(nil), tables: map[string]*table{}}
	for traffic := range p.routing {
		p.routing[traffic].router = router.New(b.options.Flavor)
	}
	for kind, s := range b.schemas {
		p.tables[kind] = newTable(s)
	}
	p.tls, _ = b.upstreamTLS(p, &entity.Service{Protocol: "https"}) // cannot fail: the service refers to no certificates
	p.tls.advice = plainServiceAdvice
	return p
}

// Apply implements config.Applier. It builds the next plan and activates it.
func (b *Builder) Apply(ctx context.Context, u config.Update) ([]config.EntityError, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.presumedOptional = u.OptionalPlugins
	return b.apply(ctx, u, nil)
}

// apply builds u. rebuilt lists entities that the plan already has and that must be built again.
func (b *Builder) apply(ctx context.Context, u config.Update, rebuilt []config.Change) ([]config.EntityError, error) {
	old := b.Current()
	n := &buildState{b: b, old: old, from: old, full: u.Full, revision: u.To.Revision, changes: map[string][]change{}, spaces: map[string]map[string]string{}}
	if u.Full {
		n.from = b.empty()
	}
	n.holds = n.from.holds.edit()
	changes := n.changesToBuild(u, rebuilt)
	u.Changes = n.configureVaults(changes)
	n.bodies = u.Changes

	// The lineage (the random id of the configuration store) is the cookie signing key, because all
	// nodes of a cluster know it and clients do not.
	b.options.Balancer.SignCookies(u.To.Lineage)
	if err := n.decode(ctx, u.Changes); err != nil {
		n.restoreVaults()
		return nil, err
	}

	p := n.build(u) //nolint:contextcheck // filters live longer than the build
	if u.BeforeSwap != nil {
		u.BeforeSwap()
	}

	if b.options.Lua != nil {
		kit.Publish(b.options.Lua, p, n.changedEntities(p)) //nolint:contextcheck // Lua code has limits of its own
	}
	b.activate(p)
	if n.portsChanged {
		b.options.Sockets.AcceptOnPorts()
	}

	n.rememberFormer(p)
	n.releaseUnused(p)
	n.retainUsedSecrets(p)
	b.reportHeldBack(old, p)
	return p.skippedEntityErrors(), nil
}

// maxSkippedErrors limits how many skipped entities are reported.
const maxSkippedErrors = 100

// skippedEntityErrors returns errors for the entities that the plan ignores or cannot run.
func (p *Plan) skippedEntityErrors() (out []config.EntityError) {
	p.unsupported.All(func(_ string, e config.EntityError) bool {
		out = append(out, e)
		return len(out) < maxSkippedErrors
	})
	p.filters.All(func(_ string, f *filterSet) bool {
		out = append(out, f.errs...)
		return len(out) < maxSkippedErrors
	})
	sortErrors(out)
	return out
}

// recordUnsupported records the entities of kinds that this node does not support.
func (n *buildState) recordUnsupported(p *Plan, changes []config.Change) {
	edit := n.from.unsupported.Edit()
	for i := range changes {
		c := &changes[i]
		switch {
		case n.b.options.Kinds.ByKind(c.Kind) != nil, staging.IsBookkeeping(c.Kind):
		case c.Op == config.Delete || c.MustUnderstand:
			edit.Delete(c.Kind + "/" + c.ID)
		default:
			edit.Set(c.Kind+"/"+c.ID, config.EntityError{Kind: c.Kind, ID: c.ID, Message: "ignoring an entity type that this node does not support"})
		}
	}
	p.unsupported = edit.Done()
}

// buildState is the state of one build.
type buildState struct {
	b         *Builder
	old, from *Plan
	full      bool
	// registry is that of the new plan.
	registry *registry
	// portsBuilt is set once the build has compiled the listeners, and portsChanged once it has called Sockets.SetPorts.
	portsBuilt, portsChanged bool
	// builtServices is the result of buildServices. It is nil in a draft.
	builtServices map[string]struct{}
	// affected is the result of affectedRoutes.
	affected []change
	// changes holds the changes by kind, at most one per id.
	// spaces holds the workspace id of each entity outside the default workspace, by kind and entity
	// id.
	changes map[string][]change
	spaces  map[string]map[string]string
	// withSecrets holds the changed entities that refer to secrets.
	withSecrets map[string]*entityWithReferences
	// revision is the revision of the new plan.
	revision uint64
	holds    heldEntitiesEdit
	// bodies holds the undecoded changes.
	// bodiesByKind indexes them by kind and id. A kind is added when its first entity is held back.
	bodies       []config.Change
	bodiesByKind map[string]map[string]*config.Change
	// loggedCycles holds the ordering cycles that the build has warned of.
	loggedCycles []string
	// draftTooLarge is set if a draft exceeds maxDraftCombinations. Its routers are then not built.
	draftTooLarge bool
}

func sortErrors(errs []config.EntityError) {
	slices.SortFunc(errs, func(a, b config.EntityError) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.ID, b.ID), strings.Compare(a.Field, b.Field), strings.Compare(a.Message, b.Message))
	})
}

// withTables returns a copy of the plan whose tables have the changes.
func (n *buildState) withTables() *Plan {
	p := *n.from
	p.registry = n.registry
	p.tables = make(map[string]*table, len(n.from.tables))
	for kind, t := range n.from.tables {
		if c := n.changes[kind]; len(c) > 0 {
			t = t.withChanges(c, n.spaces[kind])
		}
		p.tables[kind] = t
	}
	return &p
}

func (n *buildState) build(u config.Update) *Plan {
	p := n.withTables()
	p.Position = u.To
	p.Source = u.Source
	n.recordUnsupported(p, u.Changes)
	p.withSecrets = n.allWithSecrets()
	n.buildCertificates(p)
	n.buildWorkspaces(p)
	n.buildGroups(p)
	n.rememberExpiredKeys(p)
	n.buildPlugins(p)
	n.buildBlockers(p)
	n.buildCertificateRequests(p)
	n.buildFilters(p)
	services := n.buildServices(p)
	n.builtServices = services
	n.buildRoutes(p, services)
	n.buildUpstreams(p)
	n.buildPorts(p)
	p.holds = n.holds.done()
	return p
}

// releaseUnused releases the resources that the previous plan used and p does not.
func (n *buildState) releaseUnused(p *Plan) {
	if r := n.old.routing[requests].cache; r != nil && r != p.routing[requests].cache {
		r.table.Store(nil) // a long-lived request can keep the old plan alive for days
	}

	kept := func(i *Instance) bool {
		now, ok := p.instances.Get(i.Entity.ID)
		return ok && now.env == i.env
	}
	if n.full {
		n.old.instances.All(func(_ string, i *Instance) bool {
			if !kept(i) {
				i.env.Drop()
			}
			return true
		})
	} else {
		for _, c := range n.changes["plugins"] {
			if i, ok := n.old.instances.Get(c.id); ok && !kept(i) {
				i.env.Drop()
			}
		}
	}
	n.dropFilters(p)
	n.dropUpstreams(p)
}

// dropUpstreams releases the balancer's views that p has replaced.
func (n *buildState) dropUpstreams(p *Plan) {
	drop := func(space, name string) {
		old, had := n.old.UpstreamIn(space, name)
		if now, _ := p.UpstreamIn(space, name); had && now != old {
			n.b.options.Balancer.Drop(old)
		}
	}

	if n.full {
		for _, space := range append(slices.Collect(maps.Keys(n.old.spaces)), "") {
			for name := range n.old.upstreamsOf(space).All {
				drop(space, name)
			}
		}
		return
	}

	for id := range n.affectedUpstreams(p) {
		if old := getEntity[entity.Upstream](n.old, "upstreams", id); old != nil {
			drop(n.old.workspaceOf("upstreams", id), old.Name)
		}
	}
}
