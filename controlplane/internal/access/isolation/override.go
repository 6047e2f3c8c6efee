package isolation

import "slices"

// findOverrides adds the tenants' configs that can run in place of an operator's.
func (t *topology) findOverrides(p *member, found risks) {
	if p.disabled {
		return
	}
	for _, q := range t.beside(p, kindPlugins) {
		if q.name == p.name && !q.reserved && q.mayReplace(p) {
			found[risk{p, overrides, q.behavior()}] = q
		}
	}
}

// mayReplace reports whether a config may run in place of another one of its plugin. Those of two groups can tie.
func (m *member) mayReplace(other *member) bool {
	isTie := m.config.Scope.Precedence() == other.config.Scope.Precedence()
	return m.config.Replaces(other.config) || (isTie && (!m.config.LogOnly || other.config.LogOnly))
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
