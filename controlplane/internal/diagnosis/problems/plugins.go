package problems

import (
	"cmp"
	"math"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// inspectPlugin runs after applyRules.
func (s *summary) inspectPlugin(o schema.Object, plugins *pluginset.Set) {
	s.name = text(o, "name")
	scope := entity.PluginScope{Service: s.service, Route: s.route, ConsumerGroup: text(o, "consumer_group.id"), Consumer: text(o, "consumer.id")}
	s.needsConsumer = s.needsConsumer || scope.IsPerConsumer()
	s.mayLogIn = !s.needsConsumer && pluginset.MayAuthenticate(plugins.ByName(s.name))

	p := cmp.Or(plugins.ByName(s.name), plugins.Bundled().ByName(s.name))
	if p == nil { // its order is unknown, so it gets the priority that raises no problem
		p = &pdk.Plugin{Name: s.name, Priority: math.MaxInt}
		if s.needsConsumer {
			p.Priority = math.MinInt
		}
	}
	s.config = chain.DescribeStored(s, p, o)
	s.config.Scope = scope // its IDs do not keep the entity in memory

	if !scope.IsPerConsumer() {
		s.groups = append(s.groups, groupOf(pluginsOn, s.scope()))
	}
	if s.mayLogIn || s.config.Ordering != nil {
		s.groups = append(s.groups, groupOf(loginsOn, s.scope()), groupOf(loginsIn, s.workspace))
	}
	if s.needsPreflight {
		s.groups = append(s.groups, groupOf(preflightOn, s.scope()))
	}
}

// scope returns the ID of the route, service or workspace that a plugin applies to.
func (s *summary) scope() string { return cmp.Or(s.route, s.service, s.workspace) }

// chainAt returns the chain of the configs without an owner at a place, and of some more. Those win where precedences are equal.
func (x *index) chainAt(at place, configs ...*chain.Config[*summary]) chain.Chain[*summary] {
	for s := range x.pluginsAt(at, pluginsOn, "") {
		configs = append(configs, s.config)
	}
	return chain.Resolve(x.chainPlace(at), configs)
}

// loginOrder says when a login runs, relative to a config.
type loginOrder uint8

const (
	noLogin loginOrder = iota
	lateLogin
	// loginBetweenVisits is before a consumer's config, but after the general one, which an ordering has moved up.
	loginBetweenVisits
	earlyLogin
)

// loginAt returns the order of the first login at a place, if own ran there. isLogin selects the configs that count.
func (x *index) loginAt(at place, own chain.Config[*summary], isLogin func(*summary) bool) loginOrder {
	own.Scope.Route = at.route
	own.Scope.Service = at.service
	own.Traffic = anyTraffic
	steps := x.chainAt(at, &own).Steps

	first := slices.IndexFunc(steps, func(s chain.Step[*summary]) bool { return s.Base != nil && s.Base != &own && isLogin(s.Base.Value) })
	if first < 0 {
		return noLogin
	}

	next := slices.IndexFunc(steps[first:], func(s chain.Step[*summary]) bool { return s.Base == &own || slices.Contains(s.Overrides, &own) })
	isEarlyVisit := func(s chain.Step[*summary]) bool {
		return s.Visit == chain.EarlyVisit && slices.Contains(s.Overrides, &own)
	}
	switch {
	case next < 0:
		return lateLogin
	case slices.ContainsFunc(steps[:first], isEarlyVisit):
		return loginBetweenVisits
	}
	return earlyLogin
}

// forAnyConsumer returns the config that a consumer would have in the same scope.
func forAnyConsumer(c *chain.Config[*summary]) chain.Config[*summary] {
	scope := entity.PluginScope{Route: c.Scope.Route, Service: c.Scope.Service, Consumer: chain.AnyCaller}
	return chain.Config[*summary]{Plugin: c.Plugin, Scope: scope, LogOnly: c.LogOnly}
}

// loginInScope returns the result of loginAt where a login precedes a plugin in its scope, if there is such a place.
// It tries those that have a login or an ordering. For example, a route's zipkin that is ordered after key-auth also moves a consumer's.
func (x *index) loginInScope(s *summary, own chain.Config[*summary], isLogin func(*summary) bool) (best loginOrder) {
	x.anyInScope(s, loginsOn, loginsIn, "", func(other *summary) bool {
		at := place{s.workspace, cmp.Or(s.route, other.route), cmp.Or(s.service, other.service)}
		if route := x.entities[ref{kindRoutes, at.route}]; route != nil {
			at.service = cmp.Or(at.service, route.service)
		}
		best = max(best, x.loginAt(at, own, isLogin))
		return best > lateLogin
	})
	return best
}

// loginQuery is equal for the configs of all consumers that have one scope.
type loginQuery struct {
	workspace string
	config    chain.Config[*summary]
}

// loginOf is loginInScope for any plugin that may authenticate.
func (q *search) loginOf(s *summary) loginOrder {
	key := loginQuery{s.workspace, *s.config}
	if s.config.Scope.IsPerConsumer() {
		key.config = forAnyConsumer(s.config)
	}

	order, known := q.logins[key]
	if !known {
		order = q.index.loginInScope(s, key.config, func(other *summary) bool { return other.mayLogIn })
		q.logins[key] = order
	}
	return order
}

// anyInScope reports whether a plugin that passes a test applies to any request in another's scope. The keys of the
// two relations are prefix followed by a scope, and by a workspace.
func (x *index) anyInScope(plugin *summary, byScope, byWorkspace relation, prefix string, test func(*summary) bool) bool {
	on := func(id string) bool { return slices.ContainsFunc(x.groups[groupOf(byScope, prefix+id)], test) }
	onService := func(s *summary) bool { return s != nil && s.service != "" && on(s.service) }
	switch {
	case on(plugin.workspace), on(plugin.scope()):
		return true
	case plugin.route != "":
		return onService(x.entities[ref{kindRoutes, plugin.route}]) || slices.ContainsFunc(x.groups[groupOf(backendsOf, plugin.route)], onService)
	case plugin.service != "":
		return slices.ContainsFunc(x.groups[groupOf(routesOf, plugin.service)], func(s *summary) bool { return on(s.route) })
	}
	return slices.ContainsFunc(x.groups[groupOf(byWorkspace, prefix+plugin.workspace)], test)
}

var uncountedFinding = finding{riskyConfig, "it never counts the requests that an authentication plugin refuses, because it runs after that plugin"}

// inspectLoginLimit runs after inspectPlugin.
func (s *summary) inspectLoginLimit(o schema.Object, p *pdk.Plugin) {
	s.countsFailedLogins = !s.needsConsumer && p.Traits.CountsFailedLogins != nil && p.Traits.CountsFailedLogins(o)
	if s.countsFailedLogins {
		s.setFix(uncountedFinding, "To limit failed logins, run it before the authentication plugin with the field ordering.")
	}
}

func (x *index) uncountedLogins(s *summary) []finding {
	refuses := func(login *summary) bool {
		return login.mayLogIn && login.guard != nil && login.guard.refuses && !login.guard.yields
	}
	if s.countsFailedLogins && x.loginInScope(s, *s.config, refuses) == earlyLogin {
		return []finding{uncountedFinding}
	}
	return nil
}
