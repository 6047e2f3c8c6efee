package entities

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// chainStep is a plugin's position in a route's chain.
type chainStep struct {
	Name    string `json:"name"`
	LogOnly bool   `json:"log_only"`
	// ID, Scope and Conditional describe the config, if any, that applies to callers without a config of their own.
	ID          string `json:"id,omitempty"`
	Scope       string `json:"scope,omitempty"`
	Conditional bool   `json:"conditional"`
	// ConsumerConfigs counts the configs for single consumers and groups.
	ConsumerConfigs int `json:"consumer_configs"`
}

// listPluginChains responds with the plugins that run for a route, in order: one list for its service, or one for
// each service of its backends.
func (a *API) listPluginChains(c *rest.Call) (rest.Response, error) {
	route, err := c.FindEntity(a.o.Kinds.ByKind(rest.KindRoutes), c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}

	var services []string
	backends := catalog.ListOptions{Scope: catalog.Scope{Field: "route", ParentID: schema.GetString(route, "id")}}
	err = rest.ForEachEntity(c, c.Catalog(), entity.RouteBackends, backends, func(backend schema.Object) error {
		services = append(services, foreignID(backend, "service"))
		return nil
	})
	if err != nil {
		return rest.Response{}, err
	}

	if services == nil {
		services = []string{foreignID(route, "service")}
	}
	slices.Sort(services)
	services = slices.Compact(services)

	configs, err := a.configsForRoute(c, route, services)
	if err != nil {
		return rest.Response{}, err
	}

	var chains []schema.Object
	for _, id := range services {
		item := schema.Object{"service": nil, "plugins": describeSteps(listedAt(schema.GetString(route, "id"), route, id, configs))}
		if id != "" {
			item["service"] = schema.Object{"id": id}
		}
		chains = append(chains, item)
	}
	return rest.OK(schema.Object{"data": chains})
}

func foreignID(o schema.Object, field string) string {
	ref, _ := o[field].(schema.Object)
	return schema.GetString(ref, "id")
}

// listedAt returns the steps of a route for one of its services, in the order of a trace.
func listedAt[T any](id string, route schema.Object, service string, configs []*chain.Config[T]) []chain.Step[T] {
	resolved := chain.Resolve(chain.Place{Route: id, Service: service, Traffic: chain.TrafficOfStoredRoute(route)}, configs)
	return resolved.Listed()
}

// configsForRoute returns the enabled plugins that the caller may read and that can apply to a route. It only counts
// those of consumers and groups.
func (a *API) configsForRoute(c *rest.Call, route schema.Object, services []string) (configs []*chain.Config[chainStep], _ error) {
	def := a.o.Kinds.ByKind(kindPlugins)
	var isVisible func(id, name string) bool
	if c.Caller.Grant != nil {
		isVisible = func(id, name string) bool {
			return c.CanReadEntity(c.WorkspaceName, def, schema.Object{"id": id, "instance_name": name})
		}
	}

	found, err := c.Catalog().PluginsOfRoute(c.Ctx, schema.GetString(route, "id"), services, isVisible)
	if err != nil {
		return nil, err
	}

	for _, id := range found.General {
		o, err := c.Catalog().Get(c.Ctx, def, catalog.Key{ID: id}, catalog.Scope{})
		if rest.IsNotFound(err) {
			continue // it was deleted concurrently
		}
		if err != nil {
			return nil, err
		}

		if p := a.o.Plugins.ByName(schema.GetString(o, "name")); p != nil && c.CanReadEntity(c.WorkspaceName, def, o) {
			step := chainStep{ID: id, Scope: describeScope(o), Conditional: schema.GetString(o, "condition") != ""}
			configs = append(configs, chain.DescribeStored(step, p, o))
		}
	}

	for _, n := range found.PerConsumer {
		if p := a.o.Plugins.ByName(n.Name); p != nil {
			step := chainStep{ConsumerConfigs: n.Count}
			configs = append(configs, &chain.Config[chainStep]{Value: step, Plugin: p, Scope: n.Scope, LogOnly: n.LogOnly, Traffic: n.Traffic})
		}
	}
	return configs, nil
}

// describeScope returns chainStep.Scope.
func describeScope(plugin schema.Object) string {
	switch {
	case plugin["route"] != nil && plugin["service"] != nil:
		return "route and service"
	case plugin["route"] != nil:
		return "route"
	case plugin["service"] != nil:
		return "service"
	}
	return "global"
}

func describeSteps(steps []chain.Step[chainStep]) []chainStep {
	list := make([]chainStep, len(steps))
	for i, s := range steps {
		if s.Base != nil {
			list[i] = s.Base.Value
		}
		list[i].Name = s.Plugin.Name
		list[i].LogOnly = s.LogOnly
		for _, c := range s.Overrides {
			if c.LogOnly == s.LogOnly {
				list[i].ConsumerConfigs += c.Value.ConsumerConfigs
			}
		}
	}
	return list
}
