package isolation

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// This file finds the plugins that a tenant's ordering puts ahead of an operator's. It resolves each chain with
// the tenants' orderings and without them, and compares the two.

type pluginConfig = chain.Config[*member]

// ordering returns the names before which the plugin runs, and those after which it does.
func (m *member) ordering() (before, after []string) {
	if o := m.config.Ordering; o != nil {
		return o.Before[entity.OrderedPhase], o.After[entity.OrderedPhase]
	}
	return nil, nil
}

// movesUp reports whether the member's ordering can make the named plugin run earlier.
func (m *member) movesUp(name string) bool {
	before, after := m.ordering()
	return (name == m.name && len(before) > 0) || slices.Contains(after, name)
}

func hasTenantsOrdering(c *pluginConfig) bool { return c.Ordering != nil && !c.Value.reserved }

// isProtected reports whether the config is an operator's that no plugin may be moved ahead of.
func isProtected(c *pluginConfig) bool {
	return c.Value != nil && c.Value.reserved && c.Plugin.Role != pdk.RoleOptional
}

// mayServe reports whether a plugin may do more with a request than admit or refuse it.
func mayServe(p *pdk.Plugin) bool { return !p.OnlyRefuses && p.Role != pdk.RoleAuthentication }

// reordering says that a tenant's config puts the named plugin ahead of an operator's.
type reordering struct {
	name          string
	by, protected *member
}

func (t *topology) findReorderings(found risks) {
	byParent, peers := t.distinctConfigs()
	moves := map[reordering]bool{}
	for at := range t.distinctPlaces() {
		configs := slices.Concat(byParent[""], byParent[at.Route], byParent[at.Service])
		if !slices.ContainsFunc(configs, hasTenantsOrdering) || !slices.ContainsFunc(configs, isProtected) {
			continue
		}

		configs = selected(at, configs)
		t.compareChains(at, configs, moves)
		if absent := t.absentPlugins(at, configs); len(absent) > 0 { // an operator may add them later
			t.compareChains(at, append(configs, absent...), moves)
		}
	}

	for m := range moves {
		for _, p := range peers[m.protected] {
			found[risk{p, precedes, m.name + m.by.values("route", "service")}] = m.by
		}
	}
}

// distinctConfigs returns the enabled plugins by the keys of topology.children. One config stands for all of its peers,
// which differ only in their consumer or group.
func (t *topology) distinctConfigs() (byParent map[string][]*pluginConfig, peers map[*member][]*member) {
	type likeness struct {
		name       string
		isReserved bool
		config     pluginConfig
	}
	first := map[likeness]*member{}
	byParent = map[string][]*pluginConfig{}
	peers = map[*member][]*member{}

	for _, p := range t.members[kindPlugins] {
		if p.disabled {
			continue
		}

		like := likeness{p.name, p.reserved, *p.config}
		like.config.Value = nil
		like.config.Plugin = nil
		like.config.Scope = chain.ForAnyCaller(p.config.Scope)
		if first[like] == nil {
			first[like] = p
			byParent[p.parent()] = append(byParent[p.parent()], p.config)
		}
		peers[first[like]] = append(peers[first[like]], p)
	}
	return byParent, peers
}

// distinctPlaces returns one place for each chain of the workspace, and for those that a new route would get.
func (t *topology) distinctPlaces() map[chain.Place]bool {
	places := map[chain.Place]bool{}
	add := func(at chain.Place) {
		if len(t.children[entityKey{kindPlugins, at.Route}]) == 0 {
			at.Route = ""
		}
		if at.Route == "" && len(t.children[entityKey{kindPlugins, at.Service}]) == 0 {
			at.Service = ""
		}
		places[at] = true
	}

	for id, route := range t.members[kindRoutes] {
		traffic := chain.TrafficOfStoredRoute(route.fields)
		add(chain.Place{Route: id, Service: route.service, Traffic: traffic})
		for _, service := range t.servicesOf[id] {
			add(chain.Place{Route: id, Service: service, Traffic: traffic})
		}
	}
	for _, service := range slices.AppendSeq([]string{""}, maps.Keys(t.members[kindServices])) {
		add(chain.Place{Service: service, Traffic: chain.Requests})
	}
	return places
}

// selected returns the configs that may run at a place.
func selected(at chain.Place, configs []*pluginConfig) (list []*pluginConfig) {
	for _, s := range chain.Select(at, configs) {
		list = append(list, s.Overrides...)
		if s.Base != nil {
			list = append(list, s.Base)
		}
	}
	return list
}

// orderedNames returns the names in the orderings of some configs.
func orderedNames(configs []*pluginConfig) (names []string) {
	for _, c := range configs {
		if c.Ordering != nil {
			names = append(names, slices.Concat(c.Value.ordering())...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// absentPlugins returns a global config, without a member, for each plugin that the configs name and lack.
func (t *topology) absentPlugins(at chain.Place, configs []*pluginConfig) (absent []*pluginConfig) {
	for _, name := range orderedNames(configs) {
		isPresent := slices.ContainsFunc(configs, func(c *pluginConfig) bool { return c.Plugin.Name == name && !c.LogOnly })
		if isPresent || name == entity.AllPlugins {
			continue
		}

		c := chain.Describe[*member](nil, cmp.Or(t.bundled.ByName(name), &pdk.Plugin{Name: name}), &entity.Plugin{})
		c.Traffic = at.Traffic
		absent = append(absent, c)
	}
	return absent
}

// compareChains adds to moves what the tenants' orderings among the configs of a place do.
func (t *topology) compareChains(at chain.Place, configs []*pluginConfig, moves map[reordering]bool) {
	plain := slices.Clone(configs)
	var ordered []*member
	for i, c := range configs {
		if hasTenantsOrdering(c) {
			ordered = append(ordered, c.Value)
			plain[i] = new(*c)
			plain[i].Ordering = nil
		}
	}
	with := chain.Resolve(at, configs)
	without := chain.Resolve(at, plain)

	// Only the nodes know the priority of a custom plugin. An operator's write may end a cycle.
	isCustom := func(c *pluginConfig) bool { return c.Plugin != t.bundled.ByName(c.Plugin.Name) }
	names := orderedNames(configs)
	isOrderedCustom := func(c *pluginConfig) bool {
		return isCustom(c) && (c.Ordering != nil || slices.Contains(names, c.Plugin.Name))
	}
	isUndecided := with.Cycle != nil || slices.ContainsFunc(configs, isOrderedCustom)

	for i, p := range configs {
		if !isProtected(p) {
			continue
		}
		for j, q := range configs {
			isKnown := !isCustom(p) && !isCustom(q)
			wasAhead := isKnown && without.MayPrecede(plain[j], plain[i])
			if wasAhead || q.Plugin.Name == p.Plugin.Name || !mayServe(q.Plugin) {
				continue
			}

			isAhead := isKnown && with.MayPrecede(q, p)
			mayBeAhead := isAhead || !isKnown || isUndecided
			cycleUndoesOrdering := isAhead && with.Cycle != nil
			callsAhead := isAhead && q.Plugin.Traits.CallsServer
			for _, by := range ordered {
				holdsBack := callsAhead && slices.Contains(slices.Concat(by.ordering()), p.Plugin.Name) // no stage moves up a named guard
				if cycleUndoesOrdering || holdsBack || (mayBeAhead && by.movesUp(q.Plugin.Name)) {
					moves[reordering{q.Plugin.Name, by, p.Value}] = true
				}
			}
		}
	}
}
