package entities

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// chainStep is a plugin's position in a route's chain.
type chainStep struct {
	Name    string `json:"name"`
	LogOnly bool   `json:"log_only"`
	// ID, Scope and Conditional describe the config for callers without one of their own, if there is one.
	ID          string `json:"id,omitempty"`
	Scope       string `json:"scope,omitempty"`
	Conditional bool   `json:"conditional"`
	// ConsumerConfigs counts the configs for single consumers and groups.
	ConsumerConfigs int `json:"consumer_configs"`

	ordering *entity.Ordering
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
		chain := schema.Object{"service": nil, "plugins": a.sortSteps(selectSteps(configs, id))}
		if id != "" {
			chain["service"] = schema.Object{"id": id}
		}
		chains = append(chains, chain)
	}
	return rest.OK(schema.Object{"data": chains})
}

func foreignID(o schema.Object, field string) string {
	ref, _ := o[field].(schema.Object)
	return schema.GetString(ref, "id")
}

// configsForRoute returns the enabled plugins that the caller may read and that can apply to a route, by
// falling precedence.
func (a *API) configsForRoute(c *rest.Call, route schema.Object, services []string) (configs []*entity.Plugin, _ error) {
	def := a.o.Kinds.ByKind("plugins")
	err := forEachPluginOf(c, schema.GetString(route, "id"), services, func(o schema.Object) error {
		applies := o["enabled"] == true && coversProtocols(o, route)
		if !applies || a.o.Plugins.ByName(schema.GetString(o, "name")) == nil || !c.CanReadEntity(c.WorkspaceName, def, o) {
			return nil
		}
		text, err := schema.EncodeJSON(o)
		if err != nil {
			return err
		}
		p := new(entity.Plugin)
		configs = append(configs, p)
		return json.Unmarshal(text, p)
	})
	slices.SortFunc(configs, func(x, y *entity.Plugin) int { return y.Scope().Precedence() - x.Scope().Precedence() })
	return configs, err
}

// forEachPluginOf calls fn for the plugins of a route, those for all routes of the services, and those for all services.
func forEachPluginOf(c *rest.Call, route string, services []string, fn func(schema.Object) error) error {
	def := c.Kinds().ByKind("plugins")
	in := c.Catalog()
	ofRoute := catalog.ListOptions{Scope: catalog.Scope{Field: "route", ParentID: route}}
	if err := rest.ForEachEntity(c, in, def, ofRoute, fn); err != nil {
		return err
	}

	ifForAllRoutes := func(o schema.Object) error {
		if foreignID(o, "route") != "" {
			return nil
		}
		return fn(o)
	}
	for _, service := range services {
		ofService := catalog.ListOptions{Scope: catalog.Scope{Field: "service", ParentID: service}}
		if err := rest.ForEachEntity(c, in, def, ofService, ifForAllRoutes); err != nil {
			return err
		}
	}

	ids, err := in.UnroutedPlugins(c.Ctx)
	if err != nil {
		return err
	}
	for _, id := range ids {
		o, err := in.Get(c.Ctx, def, catalog.Key{ID: id}, catalog.Scope{})
		if rest.IsNotFound(err) {
			continue // deleted concurrently
		}
		if err != nil {
			return err
		}
		if err := ifForAllRoutes(o); err != nil {
			return err
		}
	}
	return nil
}

// coversProtocols reports whether a plugin applies to a route's kind of traffic. As in Kong, the exact protocol
// does not matter.
func coversProtocols(plugin, route schema.Object) bool {
	has := func(o schema.Object, protocols ...any) bool {
		list, _ := o["protocols"].([]any)
		return slices.ContainsFunc(list, func(p any) bool { return slices.Contains(protocols, p) })
	}
	streams := []any{"tcp", "tls", "udp", "tls_passthrough"}
	if has(route, streams...) {
		return has(plugin, streams...)
	}
	return has(plugin, "http", "https", "grpc", "grpcs") || (has(route, "ws", "wss") && has(plugin, "ws", "wss"))
}

// describeScope returns chainStep.Scope.
func describeScope(p *entity.Plugin) string {
	switch {
	case p.Route != nil && p.Service != nil:
		return "route and service"
	case p.Route != nil:
		return "route"
	case p.Service != nil:
		return "service"
	}
	return "global"
}

// selectSteps picks each plugin's config for a service. configs is sorted by falling precedence.
func selectSteps(configs []*entity.Plugin, service string) []chainStep {
	steps := map[string]chainStep{}
	for _, p := range configs {
		name := entity.StepName(p.Name, p.LogOnly)
		s := steps[name]
		switch {
		case p.Service != nil && p.Service.ID != service:
			continue
		case p.Consumer != nil || p.ConsumerGroup != nil:
			s.ConsumerConfigs++
		case s.ID != "" || steps[p.Name].ID != "":
			continue
		default:
			s.ID = p.ID
			s.Scope = describeScope(p)
			s.Conditional = p.Condition != ""
			s.ordering = p.Ordering
		}
		s.Name = p.Name
		s.LogOnly = p.LogOnly
		steps[name] = s
	}
	return slices.AppendSeq([]chainStep{}, maps.Values(steps))
}

// sortSteps returns the steps in the order of the access phase.
func (a *API) sortSteps(steps []chainStep) []chainStep {
	nameOf := func(s chainStep) string { return entity.StepName(s.Name, s.LogOnly) }
	slices.SortFunc(steps, func(x, y chainStep) int {
		return cmp.Or(pluginset.ByPriority(a.o.Plugins.ByName(x.Name), a.o.Plugins.ByName(y.Name)), strings.Compare(nameOf(y), nameOf(x)))
	})
	names := make([]string, len(steps))
	for i, s := range steps {
		names[i] = nameOf(s)
	}
	order, _ := entity.Order(names, func(i int) *entity.Ordering { return steps[i].ordering }) // a cycle keeps the priority order
	sorted := slices.Clone(steps)
	for to, from := range order {
		sorted[to] = steps[from]
	}
	return sorted
}
