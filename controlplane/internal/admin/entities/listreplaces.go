package entities

import (
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file has the filters that find the plugin configs which run in place of another one.

const (
	paramReplaces  = "replaces"
	paramAppliesTo = "applies_to"
)

// filterByCallers selects the configs of single consumers, those of groups, or the rest.
func (l *listing) filterByCallers(wanted string) error {
	if wanted != "consumer" && wanted != "consumer_group" && wanted != "everyone" {
		return unexpectedValue(paramAppliesTo, "consumer", "consumer_group", "everyone")
	}

	l.where(func(_ string, plugin schema.Object) bool {
		if wanted == "everyone" {
			return plugin["consumer"] == nil && plugin["consumer_group"] == nil
		}
		return plugin[wanted] != nil
	}, "consumer", "consumer_group")
	return nil
}

// filterByReplaced selects the enabled configs that take precedence, for some request, over a config which need not exist yet.
func (l *listing) filterByReplaced(value string) error {
	if l.o.Equal["name"] == nil {
		return badParameter(paramReplaces, "needs name")
	}

	r, err := parseReplaced(value)
	if err != nil {
		return err
	}
	if err := r.findPlaces(l.c); err != nil {
		return err
	}

	// A group can have very many members, which matter only for their own configs.
	listsConsumers := !l.query.Has(paramAppliesTo) || l.query.Get(paramAppliesTo) == "consumer"
	if r.config.Scope.ConsumerGroup == "" || listsConsumers {
		if err := r.findCallers(l.c); err != nil {
			return err
		}
	}

	l.where(r.isReplacedBy, "enabled", "log_only", "service", "route", "consumer", "consumer_group")
	return nil
}

// replacedConfig is the value of the parameter replaces.
type replacedConfig struct {
	config chain.Config[struct{}]
	// Each set has the IDs that can share a request with the scope. Nil means all.
	services, routes, consumers, groups map[string]bool
}

func parseReplaced(value string) (*replacedConfig, error) {
	r := &replacedConfig{}
	scope := &r.config.Scope
	ids := map[string]*string{"service": &scope.Service, "route": &scope.Route, "consumer": &scope.Consumer, "consumer_group": &scope.ConsumerGroup}
	for part := range strings.SplitSeq(value, ",") {
		field, id, _ := strings.Cut(part, ":")
		switch {
		case part == "log_only":
			r.config.LogOnly = true
		case ids[field] != nil && *ids[field] == "" && rest.IsUUID(id):
			*ids[field] = strings.ToLower(id)
		case part != "global":
			return nil, unexpectedValue(paramReplaces, "global", "service:ID", "route:ID", "consumer:ID", "consumer_group:ID", "log_only")
		}
	}
	return r, nil
}

// findPlaces sets services and routes.
func (r *replacedConfig) findPlaces(c *rest.Call) error {
	if r.config.Scope.Service != "" {
		r.services = map[string]bool{r.config.Scope.Service: true}
	}
	if r.config.Scope.Route != "" {
		r.routes = map[string]bool{r.config.Scope.Route: true}
	}
	if (r.services == nil) == (r.routes == nil) {
		return nil
	}
	if !c.CanRead(c.WorkspaceName, "/routes") {
		return deniedParameter(paramReplaces, "/routes")
	}

	routes := c.Kinds().ByKind(rest.KindRoutes)
	if r.routes == nil {
		r.routes = map[string]bool{}
		ofService := catalog.Scope{Field: "service", ParentID: r.config.Scope.Service}
		if err := collectIDs(c, routes, ofService, "id", r.routes); err != nil {
			return err
		}
		return collectIDs(c, entity.RouteBackends, ofService, "route.id", r.routes)
	}

	route, err := c.FindEntity(routes, r.config.Scope.Route)
	if err != nil {
		return err
	}
	r.services = map[string]bool{}
	err = collectIDs(c, entity.RouteBackends, catalog.Scope{Field: "route", ParentID: r.config.Scope.Route}, "service.id", r.services)
	if len(r.services) == 0 {
		r.services[foreignID(route, "service")] = true
	}
	return err
}

// findCallers sets consumers and groups. Any two groups count as having a member in common.
func (r *replacedConfig) findCallers(c *rest.Call) error {
	memberships := c.Kinds().ByKind("consumer_group_consumers")
	switch {
	case r.config.Scope.Consumer != "":
		if path := "/consumers/" + r.config.Scope.Consumer + "/consumer_groups"; !c.CanRead(c.WorkspaceName, path) {
			return deniedParameter(paramReplaces, path)
		}
		r.consumers = map[string]bool{r.config.Scope.Consumer: true}
		r.groups = map[string]bool{}
		return collectIDs(c, memberships, catalog.Scope{Field: "consumer", ParentID: r.config.Scope.Consumer}, "consumer_group.id", r.groups)

	case r.config.Scope.ConsumerGroup != "":
		if path := "/consumer_groups/" + r.config.Scope.ConsumerGroup + "/consumers"; !c.CanRead(c.WorkspaceName, path) {
			return deniedParameter(paramReplaces, path)
		}
		r.consumers = map[string]bool{}
		return collectIDs(c, memberships, catalog.Scope{Field: "consumer_group", ParentID: r.config.Scope.ConsumerGroup}, "consumer.id", r.consumers)
	}
	return nil
}

// collectIDs adds the ID at a dotted path of each entity in a scope to a set.
func collectIDs(c *rest.Call, def *entity.Def, scope catalog.Scope, path string, set map[string]bool) error {
	return rest.ForEachEntity(c, c.Catalog(), def, catalog.ListOptions{Scope: scope}, func(o schema.Object) error {
		set[schema.GetString(o, path)] = true
		return nil
	})
}

func (r *replacedConfig) isReplacedBy(_ string, plugin schema.Object) bool {
	other := entity.PluginScopeOf(plugin)
	config := chain.Config[struct{}]{Scope: other, LogOnly: plugin["log_only"] == true, Traffic: chain.Requests}
	canRun := plugin["enabled"] == true && config.AppliesAt(chain.Place{Route: other.Route, Service: other.Service, Traffic: config.Traffic})
	if !canRun || !config.Replaces(&r.config) {
		return false
	}

	fits := func(set map[string]bool, id string) bool { return set == nil || id == "" || set[id] }
	return fits(r.services, other.Service) && fits(r.routes, other.Route) && fits(r.consumers, other.Consumer) && fits(r.groups, other.ConsumerGroup)
}
