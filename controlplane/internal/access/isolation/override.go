package isolation

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// findOverrides adds the tenants' plugins that can run in place of an operator's, or respond before it.
func (t *topology) findOverrides(p *member, found risks) {
	if p.disabled {
		return
	}

	var ordered []*member
	responders := map[string]bool{}
	for _, q := range t.beside(p, kindPlugins) {
		if len(q.before)+len(q.after) > 0 {
			ordered = append(ordered, q)
		}
		if q.config.Stage.Responds() {
			responders[q.name] = true
		}
		if q.name == p.name && !q.reserved && q.mayReplace(p) {
			found[risk{p, overrides, q.behavior()}] = q
		}
	}

	if p.bundled != nil && p.bundled.Role == pdk.RoleOptional {
		return
	}

	for m := range t.movesAhead(p, ordered, responders) {
		if !m.by.reserved && t.mayServe(m.name) {
			found[risk{p, precedes, m.name + m.by.values("route", "service")}] = m.by
		}
	}
}

// mayReplace reports whether a config may run in place of another one of its plugin. Those of two groups can tie.
func (m *member) mayReplace(other *member) bool {
	isTie := m.config.Scope.Precedence() == other.config.Scope.Precedence()
	return m.config.Replaces(other.config) || (isTie && (!m.config.LogOnly || other.config.LogOnly))
}

// mayServe reports whether a plugin may do more with a request than admit or refuse it.
func (w *Workspace) mayServe(name string) bool {
	p := w.bundled.ByName(name)
	return p == nil || (!p.OnlyRefuses && p.Role != pdk.RoleAuthentication)
}

// reordering is the name of a plugin, and the config whose ordering moves it.
type reordering struct {
	name string
	by   *member
}

// movesAhead returns the reorderings that may put a plugin ahead of p, directly or through others. responders has the names
// of the plugins that wait for the phase Serve, unless an ordering puts them before any other; see chain.Position.ServesAtOnce.
func (w *Workspace) movesAhead(p *member, ordered []*member, responders map[string]bool) map[reordering]bool {
	moves := map[reordering]bool{}
	moved := map[string]bool{}
	outranks := func(name string) bool {
		other := w.bundled.ByName(name)
		return p.bundled != nil && other != nil && pluginset.ByPriority(other, p.bundled) < 0
	}
	isEarly := func(name string) bool {
		unknownOrder := p.bundled == nil || w.bundled.ByName(name) == nil // which includes *
		return unknownOrder || name == p.name || outranks(name) || moved[name]
	}
	move := func(name string, by *member) {
		if name != p.name && !outranks(name) {
			moved[name] = true
			moves[reordering{name, by}] = true
		}
	}
	hasten := func(name string, by *member) {
		if name != p.name && responders[name] && (outranks(name) || p.config.Stage.Responds()) {
			moves[reordering{name, by}] = true
		}
	}

	for _, q := range ordered {
		if len(q.before) > 0 {
			hasten(q.name, q)
		}
		for _, name := range q.after {
			hasten(name, q)
		}
	}

	for count := -1; count < len(moved); { // repeat until a pass moves no further plugin
		count = len(moved)
		for _, q := range ordered {
			if slices.ContainsFunc(q.before, isEarly) {
				move(q.name, q)
			}
			if !isEarly(q.name) {
				continue
			}
			for _, name := range q.after {
				move(name, q)
			}
		}
	}

	return moves
}

// detoursSince returns the routes that led to a service with an operator's plugin, and now lead elsewhere.
func (t *topology) detoursSince(before *topology) risks {
	found := risks{}
	for _, p := range t.members[kindPlugins] {
		if !p.reserved || p.disabled || p.service == "" {
			continue
		}

		routes, _ := before.scopeOf(p)
		for _, id := range routes {
			isDetour := func(service string) bool {
				return !slices.Contains(before.servicesOf[id], service) && !t.hasReservedOn(service, p.name)
			}
			keepsPlugin := func(service string) bool { return service == p.service || t.hasReservedOn(service, p.name) }
			escapes := slices.ContainsFunc(t.servicesOf[id], isDetour) || !slices.ContainsFunc(t.servicesOf[id], keepsPlugin)
			if route := t.members[kindRoutes][id]; route != nil && escapes {
				found[risk{p, avoids, id}] = route
			}
		}
	}

	return found
}

// hasReservedOn reports whether a service has an operator's config of the named plugin.
func (t *topology) hasReservedOn(service, name string) bool {
	return slices.ContainsFunc(t.children[entityKey{kindPlugins, service}], func(p *member) bool { return p.reserved && !p.disabled && p.name == name })
}
