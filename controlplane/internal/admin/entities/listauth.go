package entities

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	paramAuthentication         = "authentication"
	memberAuthenticationPlugins = "authentication_plugins"
	pathPlugins                 = "/plugins"
)

// filterByAuthentication selects routes by the state of their authentication, or by one of its plugins.
func (l *listing) filterByAuthentication(value string) (err error) {
	var accepts func(routeAuthentication) bool
	switch plugin := l.api.o.Plugins.ByName(value); {
	case slices.Contains(authenticationStates, value):
		accepts = func(r routeAuthentication) bool { return r.State == value }
	case value == "any":
		accepts = func(r routeAuthentication) bool { return r.State == authRequired || r.State == authOptional }
	case plugin != nil && pluginset.MayAuthenticate(plugin):
		accepts = func(r routeAuthentication) bool {
			return slices.ContainsFunc(r.Plugins, func(p routeLogin) bool { return p.Name == value })
		}
	default:
		return badParameter(paramAuthentication, "expected required, optional, any, unknown, none or the name of an authentication plugin")
	}

	if !l.c.CanRead(l.c.WorkspaceName, pathPlugins) {
		return deniedParameter(paramAuthentication, pathPlugins)
	}
	if l.logins, err = l.api.loginsOfWorkspace(l.c); err != nil {
		return err
	}

	l.where(func(id string, route schema.Object) bool { return accepts(l.logins.describe(id, route)) }, "service", "protocols")
	return nil
}

// addAuthentication adds how each route authenticates. A part of the plugins would give wrong states, so a caller who
// may not list them all gets null.
func (l *listing) addAuthentication(routes []schema.Object, body schema.Object) (err error) {
	names := []string{}
	for _, p := range l.api.o.Plugins.Available() {
		if l.api.o.Plugins.Role(p.Name) == pdk.RoleAuthentication {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	body[memberAuthenticationPlugins] = names

	body[paramAuthentication] = nil
	if !l.c.CanRead(l.c.WorkspaceName, pathPlugins) {
		return nil
	}
	if l.logins == nil {
		if l.logins, err = l.api.loginsOfRoutes(l.c, routes); err != nil {
			return err
		}
	}

	byID := map[string]routeAuthentication{}
	for _, route := range routes {
		id := schema.GetString(route, "id")
		byID[id] = l.logins.describe(id, route)
	}
	body[paramAuthentication] = byID
	return nil
}
