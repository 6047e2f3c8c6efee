package entities

import (
	"cmp"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// States of a route's authentication.
const (
	// authRequired means that every request must satisfy an authentication plugin, whichever backend it goes to.
	authRequired = "required"
	// authOptional means that authentication plugins run, but let some requests pass without credentials.
	authOptional = "optional"
	// authUnknown means that no authentication plugin runs, but custom code that may authenticate does.
	authUnknown = "unknown"
	authNone    = "none"
)

var authenticationStates = []string{authRequired, authOptional, authUnknown, authNone}

// routeAuthentication says how a route authenticates.
type routeAuthentication struct {
	State string `json:"state"`
	// Plugins are the authentication plugins, or the custom code if State is authUnknown.
	Plugins []routeLogin `json:"plugins"`
}

// routeLogin is a config of a plugin that may authenticate.
type routeLogin struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Scope string `json:"scope"`
	// Exceptions say why requests can pass it without credentials.
	Exceptions []string `json:"exceptions"`

	isCustomCode bool
}

// loginIndex holds what decides how some routes authenticate. It omits the configs of consumers and groups, which apply
// only after another plugin has identified the caller.
type loginIndex struct {
	api *API
	// configs holds the enabled plugins that may authenticate, or respond before one that does. The value of the latter is nil.
	configs map[entity.PluginScope][]*chain.Config[*routeLogin]
	// backends holds the IDs of the services of the routes that have backends.
	backends map[string][]string
}

func (a *API) newLoginIndex() *loginIndex {
	return &loginIndex{api: a, configs: map[entity.PluginScope][]*chain.Config[*routeLogin]{}, backends: map[string][]string{}}
}

// loginsOfWorkspace returns the index for all routes.
func (a *API) loginsOfWorkspace(c *rest.Call) (*loginIndex, error) {
	x := a.newLoginIndex()
	if err := x.readBackends(c, catalog.Scope{}); err != nil {
		return nil, err
	}
	return x, x.readConfigs(c, func(string) bool { return true })
}

// loginsOfRoutes returns the index for the given routes. It reads no entities of the others.
func (a *API) loginsOfRoutes(c *rest.Call, routes []schema.Object) (*loginIndex, error) {
	x := a.newLoginIndex()
	parents := map[string]bool{"": true}
	for _, route := range routes {
		id := schema.GetString(route, "id")
		if err := x.readBackends(c, catalog.Scope{Field: "route", ParentID: id}); err != nil {
			return nil, err
		}

		parents[id] = true
		for _, service := range x.servicesOf(id, route) {
			parents[service] = true
		}
	}
	return x, x.readConfigs(c, func(id string) bool { return parents[id] })
}

func (x *loginIndex) readBackends(c *rest.Call, scope catalog.Scope) error {
	return rest.ForEachEntity(c, c.Catalog(), entity.RouteBackends, catalog.ListOptions{Scope: scope}, func(backend schema.Object) error {
		route := foreignID(backend, "route")
		x.backends[route] = append(x.backends[route], foreignID(backend, "service"))
		return nil
	})
}

// readConfigs reads the configs whose route and service are both wanted. "" stands for all routes or services.
func (x *loginIndex) readConfigs(c *rest.Call, isWanted func(id string) bool) error {
	plugins := x.api.o.Plugins
	isInScope := func(p catalog.GeneralPlugin) bool { return isWanted(p.Route) && isWanted(p.Service) }
	ordered, err := c.Catalog().GeneralPlugins(c.Ctx, func(p catalog.GeneralPlugin) bool { return p.HasOrdering && isInScope(p) })
	if err != nil {
		return err
	}

	// Only an ordering lets a plugin respond before a login, but it can do so by way of any other plugin.
	ids, err := c.Catalog().GeneralPlugins(c.Ctx, func(p catalog.GeneralPlugin) bool {
		return isInScope(p) && (len(ordered) > 0 || pluginset.MayAuthenticate(declarationOf(plugins, p.Name)))
	})
	if err != nil {
		return err
	}

	return rest.ForEachEntity(c, c.Catalog(), c.Kinds().ByKind(kindPlugins), catalog.ListOptions{IDs: ids}, func(o schema.Object) error {
		name := schema.GetString(o, "name")
		p := declarationOf(plugins, name)
		var login *routeLogin
		if pluginset.MayAuthenticate(p) {
			login = &routeLogin{
				ID:           schema.GetString(o, "id"),
				Name:         name,
				Scope:        describeScope(o),
				Exceptions:   exceptionsOf(o, plugins.Declared(name)),
				isCustomCode: plugins.Role(name) != pdk.RoleAuthentication,
			}
		}

		config := chain.DescribeStored(login, p, o)
		x.configs[config.Scope] = append(x.configs[config.Scope], config)
		return nil
	})
}

// declarationOf also knows the bundled plugins that are not enabled, whose configs can still be stored. It is nil for an unknown name.
func declarationOf(plugins *pluginset.Set, name string) *pdk.Plugin {
	return cmp.Or(plugins.ByName(name), plugins.Bundled().ByName(name))
}

// exceptionsOf returns the routeLogin.Exceptions that a config has on every route.
func exceptionsOf(o schema.Object, declared *pdk.Plugin) []string {
	traits := declared.Traits
	exceptions := []string{}
	if traits.Anonymous != "" && schema.GetString(o, traits.Anonymous) != "" {
		exceptions = append(exceptions, "anonymous")
	}
	if schema.GetString(o, "condition") != "" {
		exceptions = append(exceptions, "condition")
	}
	if o["log_only"] == true {
		exceptions = append(exceptions, "log_only")
	}
	if traits.OptionalLogin || (traits.OptionalLoginIf != nil && traits.OptionalLoginIf(o)) {
		exceptions = append(exceptions, "optional")
	}
	return exceptions
}

func (x *loginIndex) servicesOf(id string, route schema.Object) []string {
	if services := x.backends[id]; services != nil {
		return slices.Compact(slices.Sorted(slices.Values(services)))
	}
	return []string{foreignID(route, "service")}
}

// describe says how a route authenticates. It reads only the route's service and protocols.
func (x *loginIndex) describe(id string, route schema.Object) routeAuthentication {
	var logins, customCode []routeLogin
	isRequired := true
	for _, service := range x.servicesOf(id, route) {
		refuses := false
		for _, login := range x.loginsAt(id, route, service) {
			if login.isCustomCode {
				customCode = appendOnce(customCode, login)
				continue
			}
			logins = appendOnce(logins, login)
			refuses = refuses || len(login.Exceptions) == 0
		}
		isRequired = isRequired && refuses
	}

	switch {
	case isRequired:
		return routeAuthentication{authRequired, logins}
	case logins != nil:
		return routeAuthentication{authOptional, logins}
	case customCode != nil:
		return routeAuthentication{authUnknown, customCode}
	}
	return routeAuthentication{authNone, []routeLogin{}}
}

func appendOnce(list []routeLogin, login routeLogin) []routeLogin {
	if slices.ContainsFunc(list, func(other routeLogin) bool { return other.ID == login.ID }) {
		return list
	}
	return append(list, login)
}

// loginsAt returns the part of a route's plugin chain for one of its services that may authenticate.
func (x *loginIndex) loginsAt(id string, route schema.Object, service string) (logins []routeLogin) {
	var configs []*chain.Config[*routeLogin]
	for _, scope := range []entity.PluginScope{{Route: id, Service: service}, {Route: id}, {Service: service}, {}} {
		configs = append(configs, x.configs[scope]...)
	}

	mayBeServed := false
	for _, step := range listedAt(id, route, service, configs) {
		if step.Base.Value != nil {
			login := *step.Base.Value
			if mayBeServed {
				login.Exceptions = append(slices.Clip(login.Exceptions), "ordering")
			}
			logins = append(logins, login)
		}
		mayBeServed = mayBeServed || (step.Base.Stage.Responds() && step.Base.Stage != chain.Placeholder)
	}
	return logins
}
