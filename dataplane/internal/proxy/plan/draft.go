package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
)

// maxDraftCombinations bounds the memory that a draft takes from a node that serves traffic; see package routesize.
const maxDraftCombinations = 250_000

var errDraftTooLarge = fmt.Errorf("the routes that change have over %d combinations of hosts, paths and listeners", maxDraftCombinations)

// Draft is the plan that a change would give. It can explain requests, but cannot serve them: it has no
// balancers or filters, and its changed plugins have no phases.
type Draft struct {
	*Plan

	// Affected holds the ids of the routes that change, or whose service, upstream or plugins do.
	Affected map[string]bool
	// Reroutes is set if other routes may gain or lose requests.
	Reroutes bool
}

// Draft applies changes to a copy of a plan. It reads no secret, builds no plugin, opens no port
// and probes no target. It may run during a build.
func (b *Builder) Draft(ctx context.Context, from *Plan, changes []config.Change) (*Draft, error) {
	o := Options{Kinds: b.options.Kinds, Flavor: b.options.Flavor, Plugin: b.options.Plugin, Bundled: b.options.Bundled, Filters: b.options.Filters}
	o.Definer = b.options.Definer
	n := &buildState{
		b:       &Builder{options: o, log: hclog.NewNullLogger(), schemas: b.schemas, draft: true},
		old:     from,
		from:    from,
		holds:   from.holds.edit(),
		changes: map[string][]change{},
		spaces:  map[string]map[string]string{},
	}
	n.b.announcedRoles.Store(b.announcedRoles.Load())
	n.bodies = n.changesToBuild(config.Update{Changes: changes}, nil)
	if err := n.decode(ctx, n.bodies); err != nil {
		return nil, err
	}
	p := n.withTables()
	p.chains = nil // builds write to this cache
	p.filters = cow.Map[*filterSet]{}
	p.upstreams = cow.Map[*balancer.Upstream]{}
	n.buildWorkspaces(p)
	for _, s := range p.spaces {
		s.upstreams = p.upstreams
	}
	n.buildPlugins(p)
	n.buildBlockers(p)
	services := n.buildServices(p)
	n.addServicesOfUpstreams(p, services)
	n.buildRoutes(p, services) //nolint:contextcheck,nolintlint // filters get the context of each request
	if n.draftTooLarge {
		return nil, errDraftTooLarge
	}
	n.buildPorts(p)
	p.holds = n.holds.done()

	d := &Draft{Plan: p, Affected: map[string]bool{}}
	d.Reroutes = n.changes["routes"] != nil || n.changes["services"] != nil || n.changes["listeners"] != nil
	for _, c := range n.affectedRoutes(p, services) {
		d.Affected[c.id] = true
	}
	return d, nil
}

// addServicesOfUpstreams adds the ids of the services whose host is, or was, an affected upstream.
func (n *buildState) addServicesOfUpstreams(p *Plan, services map[string]struct{}) {
	type host struct{ space, name string }
	hosts := map[host]bool{}
	for id := range n.affectedUpstreams(p) {
		for _, version := range []*Plan{n.from, p} {
			if u := getEntity[entity.Upstream](version, "upstreams", id); u != nil {
				hosts[host{version.workspaceOf("upstreams", id), u.Name}] = true
			}
		}
	}
	if len(hosts) == 0 {
		return
	}

	for id, r := range p.tables["services"].byID.All {
		if hosts[host{p.workspaceOf("services", id), r.(*entity.Service).Host}] {
			services[id] = struct{}{}
		}
	}
}

// IdlePlugins returns a function that lists the configs in the scope of a route and service that never
// run there, because they are disabled or have other protocols.
func (d *Draft) IdlePlugins() func(r *entity.Route, service string) []*entity.Plugin {
	type place struct {
		space string
		scope entity.PluginScope
	}
	configs := map[place][]*entity.Plugin{}
	configsAt := func(at place) []*entity.Plugin {
		if _, known := configs[at]; !known {
			configs[at] = d.configsAt(at.space, at.scope)
		}
		return configs[at]
	}

	return func(r *entity.Route, service string) (idle []*entity.Plugin) {
		for _, at := range placeOf(r, service).Scopes() {
			for _, e := range configsAt(place{r.WorkspaceID, at}) {
				runs := e.Enabled && chain.TrafficOfPlugin(e.Protocols)&chain.TrafficOfRoute(r.Protocols) != 0
				if !runs && !slices.Contains(idle, e) {
					idle = append(idle, e)
				}
			}
		}
		slices.SortStableFunc(idle, func(a, b *entity.Plugin) int { return strings.Compare(a.Name, b.Name) })
		return idle
	}
}

// configsAt returns the plugin configs that have one of chain.Place.Scopes, whether or not they run.
func (p *Plan) configsAt(space string, at entity.PluginScope) (list []*entity.Plugin) {
	switch {
	case at.Route != "":
		list = entitiesReferringTo[entity.Plugin](p, "plugins", "route", at.Route)
	case at.Service != "":
		list = entitiesReferringTo[entity.Plugin](p, "plugins", "service", at.Service)
	default:
		for _, e := range p.globalConfigs.All {
			list = append(list, e)
		}
	}
	return slices.DeleteFunc(list, func(e *entity.Plugin) bool { return e.Scope() != at || p.workspaceOf("plugins", e.ID) != space })
}

// ConfiguredUpstream returns the entities of an upstream and its targets, or nil. Unlike UpstreamIn, it
// also works in a Draft.
func (p *Plan) ConfiguredUpstream(workspace, name string) (*entity.Upstream, []*entity.Target) {
	u, _ := p.byKey(entity.Upstreams, workspace, "name", name).(*entity.Upstream)
	if u == nil {
		return nil, nil
	}
	return u, entitiesReferringTo[entity.Target](p, "targets", "upstream", u.ID)
}
