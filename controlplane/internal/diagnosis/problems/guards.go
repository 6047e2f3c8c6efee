package problems

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"iter"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// guard describes an enforced plugin that is not optional. This file finds the guards that run on a route.
type guard struct {
	// owner is the ID of its consumer or group, or "".
	owner      string
	precedence int
	// filter is a hash of its condition and trigger, or 0 if it applies to all requests.
	filter uint64
	// config is a hash of its config.
	config uint64
	// anonymous is the consumer as which a failed login passes, or "".
	anonymous string
	// logsIn is set for a plugin that may authenticate, and yields if that admits requests without credentials.
	logsIn, yields bool
	// checksCaller means that it can refuse one consumer and admit another.
	checksCaller bool
	endsRequests bool
	redirects    bool
	namesGroups  bool
	// job is equal for the plugins that can take each other's place.
	job string
	// refuses means that its job is to refuse some requests, and authorizes that its config says whose.
	refuses, authorizes bool
	// mayHide means that it has the tag to allow hiddenPlugin.
	mayHide bool
}

// inspectGuard runs after inspectPlugin.
func (s *summary) inspectGuard(o schema.Object, plugins *pluginset.Set) {
	name := s.name
	if s.config.LogOnly || plugins.Role(name) == pdk.RoleOptional {
		return
	}

	traits := plugins.Declared(name).Traits
	scope := s.config.Scope
	condition := text(o, "condition")
	g := &guard{
		owner:        scope.Consumer + scope.ConsumerGroup,
		precedence:   scope.Precedence(),
		config:       maphash.String(seed, fmt.Sprint(o["config"])),
		anonymous:    text(o, traits.Anonymous),
		logsIn:       pluginset.MayAuthenticate(plugins.ByName(name)),
		checksCaller: traits.ChecksCaller || strings.Contains(condition, "consumer"),
		endsRequests: traits.EndsRequests,
		redirects:    traits.RedirectsClient,
		job:          jobOf(plugins.Declared(name), name),
		mayHide:      allows(o, hiddenPlugin),
	}
	g.yields = g.anonymous != "" || traits.OptionalLogin
	g.namesGroups = traits.NamesGroups != nil && traits.NamesGroups(o)
	g.refuses = s.config.IsGuard
	g.authorizes = g.refuses && plugins.Role(name) == pdk.RoleAuthorization
	if trigger := text(o, traits.Trigger); condition != "" || trigger != "" {
		g.filter = maphash.String(seed, condition+"\n"+trigger)
	}

	s.guard = g
	s.public = allows(o, openAuthentication)
	s.groups = append(s.groups, groupOf(guardsOn, g.owner+s.scope()))
	if named := cmp.Or(s.route, s.service); named != "" {
		s.groups = append(s.groups, groupOf(guardsNaming, named))
	}

	if g.filter != 0 && !g.mayHide {
		on := partialOn
		if g.owner != "" {
			on = ownPartialOn
		}
		s.groups = append(s.groups, groupOf(on, name+s.scope()), groupOf(partialIn, name+s.workspace))
	}
	if g.endsRequests && scope.ConsumerGroup != "" {
		s.groups = append(s.groups, groupOf(groupEndsOn, s.scope()))
	}
}

// loginJob is the job of all authentication plugins. No plugin has this name.
const loginJob = "log in"

func jobOf(p *pdk.Plugin, name string) string {
	switch {
	case pluginset.Authenticates(p):
		return loginJob
	case p.Traits.Job != 0:
		return fmt.Sprint("job ", p.Traits.Job)
	}
	return name
}

// place is a route with the service that a request goes to, which may be "".
type place struct{ workspace, route, service string }

// scopes returns the keys of the scopes whose plugins may apply at the place.
func (at place) scopes() []string {
	if at.service == "" {
		return []string{at.route, at.workspace}
	}
	return []string{at.route, at.workspace, at.service}
}

// guardedPart returns a place without its route and service, unless a guard or a config without an owner names them.
// Places with an equal result and the same traffic have the same guards, in the same order.
func (x *index) guardedPart(at place) place {
	isNamed := func(id string) bool {
		return len(x.groups[groupOf(guardsNaming, id)])+len(x.groups[groupOf(pluginsOn, id)]) > 0
	}
	if isNamed(at.route) {
		return at
	}
	at.route = ""
	if !isNamed(at.service) {
		at.service = ""
	}
	return at
}

const anyTraffic = chain.Requests | chain.WebSockets | chain.Streams

// chainPlace adds the traffic of a place's route. Without a route, it can have any.
func (x *index) chainPlace(at place) chain.Place {
	traffic := anyTraffic
	if route := x.entities[ref{kindRoutes, at.route}]; route != nil {
		traffic = route.traffic
	}
	return chain.Place{Route: at.route, Service: at.service, Traffic: traffic}
}

// placesOf returns the places in a plugin's scope that serve requests.
func (x *index) placesOf(plugin *summary) (places []place) {
	routes := x.groups[groupOf(routesIn, plugin.workspace)]
	switch {
	case plugin.route != "":
		routes = []*summary{x.entities[ref{kindRoutes, plugin.route}]}
	case plugin.service != "":
		routes = x.groups[groupOf(routesOf, plugin.service)]
	}

	for _, route := range routes {
		if route == nil {
			continue
		}

		for _, target := range x.targetsOf(route) {
			at := place{plugin.workspace, target.route, target.service}
			if plugin.config.AppliesAt(x.chainPlace(at)) && x.isServed(target) {
				places = append(places, at)
			}
		}
	}

	return places
}

// targetsOf returns a route's backends, or the route itself if it has none.
func (x *index) targetsOf(route *summary) []*summary {
	if backends := x.groups[groupOf(backendsOf, route.id)]; len(backends) > 0 {
		return backends
	}
	return []*summary{route}
}

// pluginsAt yields the plugins of relation r that apply at a place. The keys of r must be prefix followed by a scope.
func (x *index) pluginsAt(at place, r relation, prefix string) iter.Seq[*summary] {
	return func(yield func(*summary) bool) {
		where := x.chainPlace(at)
		for _, scope := range at.scopes() {
			for _, s := range x.groups[groupOf(r, prefix+scope)] {
				if s.config.AppliesAt(where) && !yield(s) {
					return
				}
			}
		}
	}
}

// chosenAt returns the config of a plugin with the highest precedence at a place, among those of one owner, or nil.
// It passes over except, which may be nil.
func (x *index) chosenAt(at place, name, owner string, except *summary) (chosen *summary) {
	for s := range x.pluginsAt(at, guardsOn, owner) {
		if s == except || s.name != name {
			continue
		}
		if chosen == nil || s.config.Replaces(chosen.config) {
			chosen = s
		}
	}
	return chosen
}

// isChosenAt reports whether no other config of its owner takes the place of a guard.
func (x *index) isChosenAt(at place, s *summary) bool {
	return x.chosenAt(at, s.name, s.guard.owner, nil) == s
}
