package pluginapi

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Operations describes the endpoints whose plugins declare their responses, for the OpenAPI document.
func Operations(plugins *pluginset.Set) openapi.Operations {
	all := openapi.Operations{}
	for _, p := range plugins.Ordered() {
		for _, e := range p.Endpoints {
			if e.Responses != nil {
				all[e.Method+" "+e.Path] = describe(&e)
			}
		}
	}
	return all
}

func describe(e *pdk.Endpoint) openapi.Operation {
	op := openapi.Operation{Responses: openapi.Responses{}, HTMLErrors: true}
	if e.Request != nil {
		op.Body = openapi.Like(e.Request)
	}
	for status, sample := range e.Responses {
		op.Responses[status] = nil
		if sample != nil {
			op.Responses[status] = openapi.Like(sample)
		}
	}

	// The purge command sends only the filters that it finds here.
	if rest.IsCachePurge(e.Path) {
		op.Summary = "Purge the cached responses that match all given filters"
		op.Parameters = openapi.Query([][2]string{
			{"route", "The name or ID of a route."},
			{"prefix", "The start of the request's path."},
			{"tag", "A tag in the upstream's Cache-Tag or Surrogate-Key."},
		})
	}
	return op
}
