package admin

import (
	"maps"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// doc names the entity of a generated path. other is its parent, or for a reference the entity
// that refers to it.
type doc struct {
	def   *entity.Def
	role  openapi.Role
	other *entity.Def
}

// addOpenAPI serves the OpenAPI document. It is generated on first use, when all paths exist.
func (a *API) addOpenAPI() {
	document := sync.OnceValue(a.openAPI)
	a.table.get("/openapi.json", func(*call) (answer, error) { return pageAnswer(document()) })
}

func (a *API) openAPI() schema.Object {
	api := openapi.API{
		Kinds: a.o.Kinds, Variants: a.variants, TokenHeader: a.o.TokenHeader, YAMLTypes: yamlTypes,
		PageSize: pageSize, MaxPageSize: maxPageSize, MaxTags: mostTags,
	}
	for _, e := range a.table.endpoints {
		d := a.docs[e.pattern]
		out := &openapi.Endpoint{
			Pattern: e.pattern, PathParameters: names(e.pattern), Methods: slices.Collect(maps.Keys(e.methods)), Entity: d.def, Role: d.role, Parent: d.other,
		}
		if s, ok := a.sides[e.pattern]; ok {
			out.Membership = &openapi.Membership{
				Parent: s.above.Kind(), Member: s.below.Kind(), Argument: s.argument.Fields[0].Name, ParentField: s.one, MembersField: s.many,
			}
		}
		switch e.pattern {
		case "/routes/" + CommandExplain:
			out.Query = explainParameters()
		case pathTraffic:
			out.Query = queryParameters(trafficParameters)
		case pathWhoami:
			out.Response = whoamiSchema()
		}
		api.Endpoints = append(api.Endpoints, out)
	}
	return api.Document()
}

// variants are the schemas that refine a kind.
func (a *API) variants(def *entity.Def) []*schema.Schema {
	if def.Schema.Subschema == nil {
		return nil
	}
	names := a.o.Plugins.Names()
	if def.Kind() == kindPartials {
		names = []string{entity.PartialRedisCE, entity.PartialRedisEE, entity.PartialModel}
	}
	if def == entity.Vaults {
		names = []string{"env", "file", "hcv", "aws"}
	}
	var out []*schema.Schema
	for _, name := range names {
		if s, ok := def.Schema.Subschema(name); ok {
			out = append(out, s)
		}
	}
	return out
}
