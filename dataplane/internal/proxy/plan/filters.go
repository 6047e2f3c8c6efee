package plan

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/wasm"
)

// filterSet holds the filters of a filter chain, or the single filter that a plugin config represents.
type filterSet struct {
	list []filter
	// errs describes the filters that this node cannot run. Requests that need them fail.
	errs []config.EntityError
}

type filter struct {
	entity entity.Filter
	*wasm.Filter
	env *pluginhost.Env
}

// filterChainKey identifies a chain with filters that routes share.
type filterChainKey struct {
	chain   *Chain
	service string
}

// filterPlugin is the plugin name under which all filters are built, so that they share per-request
// state.
const filterPlugin = "wasm"

// buildFilters builds the filters that changed.
func (n *buildState) buildFilters(p *Plan) {
	if len(n.changes["filter_chains"]) == 0 && len(n.changes["plugins"]) == 0 {
		return
	}

	edit := n.from.filters.Edit()
	for _, c := range n.changes["filter_chains"] {
		key := "filter_chains/" + c.id
		e, _ := c.value.(*entity.FilterChain)
		if e == nil || !e.Enabled {
			edit.Delete(key)
			continue
		}
		scope := pluginhost.Scope{PluginID: e.ID, RouteID: entity.RefID(e.Route), ServiceID: entity.RefID(e.Service)}
		edit.Set(key, n.buildFilterSet(key, config.EntityError{Kind: "filter_chains", ID: e.ID, Name: e.Name, Field: "filters"}, scope, e.Filters))
	}

	for _, c := range n.changes["plugins"] {
		key := "plugins/" + c.id
		e, _ := c.value.(*entity.Plugin)
		if e == nil || !e.Enabled || !n.b.options.Filters.Has(e.Name) {
			edit.Delete(key)
			continue
		}
		scope := pluginhost.Scope{PluginID: e.ID, RouteID: entity.RefID(e.Route), ServiceID: entity.RefID(e.Service)}
		edit.Set(key, n.buildFilterSet(key, config.EntityError{Kind: "plugins", ID: e.ID, Name: e.Name, Field: "config"},
			scope, []entity.Filter{{Name: e.Name, Enabled: true, Config: e.Config}}))
	}

	p.filters = edit.Done()
	p.filtered = nil
}

// buildFilterSet builds the filters in list, reusing unchanged ones from the active plan.
func (n *buildState) buildFilterSet(key string, errTemplate config.EntityError, scope pluginhost.Scope, list []entity.Filter) *filterSet {
	var serving []filter
	if old, ok := n.old.filters.Get(key); ok {
		serving = old.list
	}

	set := &filterSet{}
	for i, e := range list {
		if !e.Enabled {
			continue
		}
		if f, ok := reusableFilter(serving, e, len(set.list)); ok {
			set.list = append(set.list, f)
			continue
		}

		f, err := n.buildFilter(scope, e)
		if err != nil {
			why := errTemplate
			why.Message = fmt.Sprintf("filter %d (%s): %v; its requests fail with status 500", i+1, e.Name, err)
			set.errs = append(set.errs, why)
		}
		set.list = append(set.list, f)
	}

	return set
}

// reusableFilter returns the active filter at the given index if it is unchanged and working.
func reusableFilter(serving []filter, e entity.Filter, index int) (filter, bool) {
	if index < len(serving) && serving[index].Works() && serving[index].entity.Name == e.Name && bytes.Equal(serving[index].entity.Config, e.Config) {
		return serving[index], true
	}
	return filter{}, false
}

func (n *buildState) buildFilter(scope pluginhost.Scope, e entity.Filter) (filter, error) {
	out := filter{entity: e}
	var failed error
	// Host.Build fails only if the callback does, and this one always succeeds.
	_, env, _ := n.b.options.Host.Build(&pdk.Plugin{Name: filterPlugin, Build: func(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
		if n.b.dryRun {
			env = validating(env)
		}
		if out.Filter, failed = n.b.options.Filters.NewFilter(env, e.Name, raw); failed != nil {
			out.Filter = wasm.Broken(env, e.Name, failed)
		}
		return pdk.Phases{}, nil
	}}, scope, e.Config)
	out.env = env
	return out, failed
}

// withFilters returns a chain with the filters of a route: those of its service, then its own.
func (p *Plan) withFilters(c *Chain, space, route, service string) *Chain {
	all := p.filtersOf("service", service)
	own := p.filtersOf("route", route)
	switch {
	case len(own) > 0:
		return c.withWasmFilters(append(all, own...), route)
	case len(all) == 0:
		return c
	case c != p.chains[chainKey{chain.Requests, space, service}] && c != p.chains[chainKey{chain.Requests, space, ""}]:
		return c.withWasmFilters(all, service) // c is not shared, so the result is not cached
	}

	at := filterChainKey{c, service}
	if p.filtered[at] == nil {
		if p.filtered == nil {
			p.filtered = map[filterChainKey]*Chain{}
		}
		p.filtered[at] = c.withWasmFilters(all, service)
	}
	return p.filtered[at]
}

// withWasmFilters returns a copy of the chain with filters. id identifies their route or service in logs.
func (c *Chain) withWasmFilters(list []*wasm.Filter, id string) *Chain {
	next := *c
	whole := Instance{Plugin: &pdk.Plugin{Name: filterPlugin}, Entity: &entity.Plugin{ID: id, Name: filterPlugin}, Phases: wasm.NewChain(list)}
	if c.Cached {
		stored := whole
		unstored := whole
		unstored.Phases = pdk.Phases{Log: whole.Phases.Log}
		stored.Phases.HeaderFilter, unstored.Phases.HeaderFilter = wasm.SplitHeaderFilter(list)
		whole.stored = &stored
		whole.unstored = &unstored
	}
	next.Filters = &whole
	return &next
}

// filtersOf returns the filters of a route or service: those of its filter chain, then those configured
// as plugins.
func (p *Plan) filtersOf(field, id string) (out []*wasm.Filter) {
	if id == "" {
		return nil
	}
	add := func(key string) {
		if set, ok := p.filters.Get(key); ok {
			for _, f := range set.list {
				out = append(out, f.Filter)
			}
		}
	}
	for _, e := range entitiesReferringTo[entity.FilterChain](p, "filter_chains", field, id) {
		add("filter_chains/" + e.ID)
	}
	for _, e := range entitiesReferringTo[entity.Plugin](p, "plugins", field, id) {
		add("plugins/" + e.ID)
	}
	return out
}

// dropFilters releases the filters that the previous plan used and p does not.
func (n *buildState) dropFilters(p *Plan) {
	drop := func(key string, old *filterSet) {
		now, _ := p.filters.Get(key)
		for _, f := range old.list {
			kept := false
			if now != nil {
				for _, other := range now.list {
					kept = kept || other.env == f.env
				}
			}
			if !kept && f.env != nil {
				f.env.Drop()
			}
		}
	}

	if n.full {
		n.old.filters.All(func(key string, old *filterSet) bool { drop(key, old); return true })
		return
	}

	for _, kind := range []string{"filter_chains", "plugins"} {
		for _, c := range n.changes[kind] {
			if old, ok := n.old.filters.Get(kind + "/" + c.id); ok {
				drop(kind+"/"+c.id, old)
			}
		}
	}
}
