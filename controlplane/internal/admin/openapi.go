package admin

import (
	"maps"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/accesscontrol"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/clustering"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/entities"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/usageapi"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addOpenAPI serves the OpenAPI document. It is generated on first use, when all paths exist.
func (a *API) addOpenAPI() {
	document := sync.OnceValue(a.openAPI)
	a.router.Get("/openapi.json", func(*rest.Call) (rest.Response, error) { return rest.PageResponse(document()) })
}

func (a *API) openAPI() schema.Object {
	api := openapi.API{
		Kinds: a.o.Kinds, Variants: a.subschemas, TokenHeader: a.o.TokenHeader, YAMLTypes: rest.YAMLTypes,
		PageSize: rest.DefaultPageSize, MaxPageSize: rest.MaxPageSize, MaxTags: rest.MaxTags,
	}

	for _, e := range a.router.Endpoints {
		d := a.entities.Paths[e.Pattern]
		out := &openapi.Endpoint{
			Pattern:        e.Pattern,
			PathParameters: rest.ParamNames(e.Pattern),
			Methods:        slices.Collect(maps.Keys(e.Methods)),
			Entity:         d.Def,
			Role:           d.Role,
			Parent:         d.Related,
		}
		out.Membership = a.entities.Memberships[e.Pattern]

		switch e.Pattern {
		case "/routes/" + clustering.CommandExplain:
			out.Query = clustering.ExplainParameters()
		case pathProblems:
			out.Query = clustering.QueryParameters(problemParameters)
		case usageapi.PathList:
			out.Query = clustering.QueryParameters(usageapi.ListParameters)
		case usageapi.PathQuotas:
			out.Query = clustering.QueryParameters(usageapi.QuotaParameters)
		case rest.PathTraffic:
			out.Query = clustering.QueryParameters(clustering.TrafficParameters)
		case clustering.PathRequests:
			out.Query = clustering.RequestParameters()
			_, out.Response = clustering.RequestSchemas()
		case clustering.PathRequest:
			out.Response, _ = clustering.RequestSchemas()
		case rest.PathWhoami:
			out.Response = accesscontrol.WhoamiSchema()
		}
		api.Endpoints = append(api.Endpoints, out)
	}

	return api.Document()
}

// subschemas returns the subschemas of a kind, such as one for each plugin.
func (a *API) subschemas(def *entity.Def) []*schema.Schema {
	if def.Schema.Subschema == nil {
		return nil
	}
	names := a.o.Plugins.Names()
	if def.Kind() == entities.KindPartials {
		names = []string{entity.PartialRedisCE, entity.PartialRedisEE, entity.PartialModel}
	}
	if def == entity.Vaults {
		names = entity.VaultNames()
	}
	var out []*schema.Schema
	for _, name := range names {
		if s, ok := def.Schema.Subschema(name); ok {
			out = append(out, s)
		}
	}
	return out
}
