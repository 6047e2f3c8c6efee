package problems

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A clash is a refused mistake that takes two entities. It is found inside the write's transaction, which the index does
// not show, so this file reads the few entities around the written one. liftedlists.go and patternpaths.go have the rules.

// Clashes is a catalog.Options.Clashes.
func Clashes(plugins *pluginset.Set, retained reject.Retained) reject.Clashes {
	return &clashes{
		plugins:  plugins,
		retained: retained,
		written:  map[string]bool{},
		routes:   map[string]*routeOutline{},
		backends: map[string][]string{},
		configs:  map[configName]*summary{},
		guards:   map[string][]*chain.Config[struct{}]{},
	}
}

// clashes holds what the rules need of the written entities, and of the retained ones that they have read.
type clashes struct {
	plugins  *pluginset.Set
	retained reject.Retained
	// written is the set of the IDs whose retained versions the rules must pass over.
	written map[string]bool
	routes  map[string]*routeOutline
	// backends has the services of the written backends, by route.
	backends map[string][]string
	// configs has those of the plugins in keptLists, and nil for a scope without one.
	configs map[configName]*summary
	// guards has the written guards by their route, or else by their service.
	guards map[string][]*chain.Config[struct{}]
}

// configName identifies a config in its workspace.
type configName struct {
	plugin string
	scope  entity.PluginScope
}

// routeOutline is what the rules need of a route.
type routeOutline struct {
	service string
	traffic chain.Traffic
	// patterns is the result of patternPaths, and hasOnlyPatterns means that the route has no other path.
	patterns        []string
	hasOnlyPatterns bool
	// isSuspect means that the write gives the route one of those paths.
	isSuspect bool
}

func outlineOf(route schema.Object) *routeOutline {
	r := &routeOutline{service: text(route, "service.id"), traffic: chain.TrafficOfStoredRoute(route)}
	if !allows(route, literalPath) {
		paths := texts(route["paths"])
		r.patterns = patternPaths(paths)
		r.hasOnlyPatterns = len(paths) > 0 && len(r.patterns) == len(paths)
	}
	return r
}

// Note implements reject.Clashes.
func (c *clashes) Note(kind string, out, stored schema.Object) reject.Verdict {
	switch kind {
	case kindRoutes:
		id := text(out, "id")
		c.routes[id] = outlineOf(out)
		return c.suspectPaths(id, stored)
	case kindBackends:
		c.written[text(out, "id")] = true
		route := text(out, "route.id")
		c.backends[route] = append(c.backends[route], text(out, "service.id"))
	case kindPlugins:
		if stored != nil && !entity.PluginScopeOf(stored).IsPerConsumer() {
			c.written[text(out, "id")] = true
		}
		return firstOf(c.noteList(out, stored), c.noteGuard(out, stored))
	}
	return nil
}

// firstOf joins two verdicts, which may be nil.
func firstOf(a, b reject.Verdict) reject.Verdict {
	if a == nil {
		return b
	}
	return func() (*reject.Mistake, error) {
		if m, err := a(); m != nil || err != nil {
			return m, err
		}
		return b.Find()
	}
}

func isEnforced(plugin schema.Object) bool {
	return plugin != nil && plugin["enabled"] != false && plugin["log_only"] != true
}

// route returns nil if the route is missing, which the catalog reports.
func (c *clashes) route(id string) (*routeOutline, error) {
	if r, known := c.routes[id]; known {
		return r, nil
	}
	o, err := c.retained.Entity(kindRoutes, id)
	if o != nil {
		c.routes[id] = outlineOf(o)
	}
	return c.routes[id], err
}

// referrers returns the retained entities of a kind that refer to another.
func (c *clashes) referrers(kind, field, id string) ([]schema.Object, error) {
	if id == "" {
		return nil, nil
	}
	list, err := c.retained.Referrers(kind, field, id)
	return slices.DeleteFunc(list, func(o schema.Object) bool { return c.written[schema.GetString(o, "id")] }), err
}

// placesOf returns a place for each service of a route.
func (c *clashes) placesOf(id string) (places []chain.Place, err error) {
	route, err := c.route(id)
	if route == nil {
		return nil, err
	}

	services := slices.Clone(c.backends[id])
	if route.service == "" {
		backends, err := c.referrers(kindBackends, "route", id)
		if err != nil {
			return nil, err
		}
		for _, backend := range backends {
			services = append(services, text(backend, "service.id"))
		}
	}
	if len(services) == 0 {
		services = []string{route.service}
	}

	for _, service := range services {
		places = append(places, chain.Place{Route: id, Service: service, Traffic: route.traffic})
	}
	return places, nil
}
