package plan

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
)

// This file passes the configs of a route to package chain, and compiles its result.

// chainKey identifies a chain that routes share. service is set only if the service has its own
// configs.
type chainKey struct {
	traffic        chain.Traffic
	space, service string
}

// chainOf returns a route's chain, which may be shared with other routes.
func (p *Plan) chainOf(r *Route, service string) *Chain {
	list := p.scopesOf(r.Workspace, trafficKindOf(r.Entity))
	at := placeOf(r.Entity, service)
	isNamed := func(where entity.PluginScope) bool {
		return slices.ContainsFunc(list, func(s *scopeIndex) bool { return s.atScope(where) != noConfigs })
	}
	if isNamed(entity.PluginScope{Route: r.Entity.ID}) || isNamed(entity.PluginScope{Route: r.Entity.ID, Service: service}) {
		return resolveChain(list, at)
	}

	at.Route = ""
	if !isNamed(entity.PluginScope{Service: service}) {
		at.Service = ""
	}

	key := chainKey{at.Traffic, r.Workspace, at.Service}
	c := p.chains[key]
	if c == nil {
		c = resolveChain(list, at)
		if p.chains == nil {
			p.chains = map[chainKey]*Chain{}
		}
		p.chains[key] = c
	}
	return c
}

func placeOf(r *entity.Route, service string) chain.Place {
	return chain.Place{Route: r.ID, Service: service, Traffic: chain.TrafficOfRoute(r.Protocols)}
}

func resolveChain(list []*scopeIndex, at chain.Place) *Chain {
	var configs []*chain.Config[*Instance]
	for _, s := range list {
		configs = s.appendConfigs(configs, at)
	}

	resolved := chain.Resolve(at, configs)
	c := &Chain{Steps: make([]Step, len(resolved.Steps)), Ordered: resolved.Ordered, cycle: strings.Join(resolved.Cycle, " before ")}
	for i, from := range resolved.Steps {
		index := list[slices.IndexFunc(list, func(s *scopeIndex) bool { return s.plugin.Name == from.Plugin.Name && s.logOnly == from.LogOnly })]
		c.Steps[i] = index.compile(&from)
		c.Cached = c.Cached || from.Plugin.Caches || from.Plugin.CallsRoutes
		c.CallsRoutes = c.CallsRoutes || from.Plugin.CallsRoutes
		c.ExportsSpans = c.ExportsSpans || (from.Plugin.Traits.ExportsSpans && c.Steps[i].mayLog())
	}
	for _, s := range list {
		for _, where := range at.Scopes() {
			configs := s.atScope(where)
			c.Claims = configs.claims.addTo(c.Claims)
			c.vouches = configs.vouches.addTo(c.vouches)
		}
	}
	c.markStepsBeforeClaims()
	c.summarize()
	return c
}

// resolveGlobal returns the chain of requests that have no route, and so no consumer.
func resolveGlobal(list []*scopeIndex, traffic chain.Traffic) Chain {
	c := resolveChain(list, chain.Place{Traffic: traffic})
	c.Steps = slices.DeleteFunc(c.Steps, func(s Step) bool { return s.Visit == chain.LateVisit || s.Visit == chain.StageVisit })
	return *c
}

// appendConfigs appends the configs of the index that may apply at a place. One config stands for all that
// consumers have on a route or service, and one for those of groups.
func (s *scopeIndex) appendConfigs(list []*chain.Config[*Instance], at chain.Place) []*chain.Config[*Instance] {
	for _, where := range at.Scopes() {
		configs := s.atScope(where)
		if base := configs.base; base != nil && base.IsLogOnly() == s.logOnly {
			list = append(list, base.config)
		}

		addOverride := func(scope entity.PluginScope) {
			list = append(list, &chain.Config[*Instance]{Plugin: s.plugin, Scope: scope, LogOnly: s.logOnly, Traffic: at.Traffic})
		}
		if configs.consumers.Len() > 0 {
			addOverride(entity.PluginScope{Route: where.Route, Service: where.Service, Consumer: chain.AnyCaller})
		}
		if configs.groups.Len() > 0 {
			addOverride(entity.PluginScope{Route: where.Route, Service: where.Service, ConsumerGroup: chain.AnyCaller})
		}
	}
	return list
}

// compile returns a step whose configs are in the index.
func (s *scopeIndex) compile(from *chain.Step[*Instance]) Step {
	step := Step{Position: from.Position, name: from.Name, plugin: s.plugin, logOnly: s.logOnly, index: s.key}
	if from.Base != nil {
		step.Base = from.Base.Value
	}
	for _, c := range from.Overrides {
		step.overrides = append(step.overrides, override{placeOfScope(c.Scope), c.Scope.ConsumerGroup != ""})
	}
	step.overrides = slices.Compact(step.overrides)
	return step
}

// step returns the step of the index's plugin alone. It reports false if no config applies at the place.
func (s *scopeIndex) step(at chain.Place) (Step, bool) {
	steps := chain.Select(at, s.appendConfigs(nil, at))
	if len(steps) == 0 {
		return Step{}, false
	}
	return s.compile(&steps[0]), true
}

// maxLoggedCycles limits how many ordering cycles one build logs.
const maxLoggedCycles = 10

// warnOfCycle logs a route's ordering cycle, unless this build has logged it for another route. It is not
// reported as a skipped entity, because that would fail any rollout that changes the route.
func (n *buildState) warnOfCycle(r *Route) {
	cycle := r.Chain.cycle
	if cycle == "" || len(n.loggedCycles) == maxLoggedCycles || slices.Contains(n.loggedCycles, cycle) {
		return
	}
	n.loggedCycles = append(n.loggedCycles, cycle)
	n.b.log.Warn("ignoring circular plugin ordering; plugins run by priority", "cycle", cycle, "first_route", r.Entity.ID)
}
