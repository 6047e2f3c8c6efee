package entities

import (
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	kindGroupOverrides = "consumer_group_plugins"
	overriddenPlugin   = "rate-limiting-advanced"
	// PathGroupOverride is the route pattern of the override of a consumer group.
	PathGroupOverride = "/consumer_groups/{consumer_groups}/overrides/plugins/" + overriddenPlugin
)

// groupOverrides serves the limits with which a consumer group overrides rate-limiting-advanced.
type groupOverrides struct {
	def   *entity.Def
	group membership
	body  *schema.Schema
}

func (a *API) addGroupOverrideRoutes(groups *entity.Def) {
	def := a.o.Kinds.ByKind(kindGroupOverrides)
	if def == nil {
		return // the plugin is not enabled
	}
	g := groupOverrides{
		def:   def,
		group: membership{members: def, parent: groups, parentField: "consumer_group"},
		body:  overrideSchema(def),
	}
	a.router.Add(PathGroupOverride, map[string]rest.Handler{http.MethodPut: g.put, http.MethodDelete: g.group.removeAll})
}

func (g groupOverrides) put(c *rest.Call) (rest.Response, error) {
	group, scope, err := g.group.findParent(c)
	if err != nil {
		return rest.Response{}, err
	}

	in, err := c.DecodeBody(g.body, nil)
	if err != nil {
		return rest.Response{}, err
	}
	if in, err = g.body.Process(in, schema.Insert, nil); err != nil {
		return rest.Response{}, err
	}

	w, err := c.Catalog().Upsert(c.Ctx, g.def, c.GuardCreate(catalog.Key{Value: overriddenPlugin}), scope, in)
	if err != nil {
		return rest.Response{}, err
	}

	return c.FinishWrite(w.Position, rest.Response{Status: http.StatusCreated, Body: schema.Object{
		"group": group["name"], "consumer_group": group["name"], "plugin": overriddenPlugin, "config": w.Entity["config"],
	}})
}

// showOverrides adds a group's override, if it has one, to the response about the group.
func showOverrides(c *rest.Call, groupID string, body schema.Object) error {
	def := c.Kinds().ByKind(kindGroupOverrides)
	if def == nil {
		return nil
	}
	return rest.ForEachEntity(c, c.Catalog(), def,
		catalog.ListOptions{Scope: catalog.Scope{Field: "consumer_group", ParentID: groupID}},
		func(o schema.Object) error {
			body["plugins"] = []any{o}
			return nil
		})
}

// overrideSchema returns the schema of the body that sets an override.
func overrideSchema(def *entity.Def) *schema.Schema {
	return &schema.Schema{Name: "override", Fields: []schema.Field{*def.Schema.Field("config")}}
}
