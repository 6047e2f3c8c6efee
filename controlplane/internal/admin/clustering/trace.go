package clustering

import (
	"net/http"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// traceSchema is the body of POST /routes/{routes}/trace. Each node traces count requests, for at most
// timeout seconds.
var traceSchema = &schema.Schema{Name: "trace", Fields: []schema.Field{
	{Name: "count", Type: schema.Integer, Required: true, Default: 5, Between: []float64{1, 100}},
	{Name: "timeout", Type: schema.Integer, Required: true, Default: 60, Between: []float64{1, 600}},
}}

// startTrace asks all nodes to trace a route's next requests. Only the nodes keep the trace, so any control
// plane can serve its results.
func (a *api) startTrace(c *rest.Call) (rest.Response, error) {
	route, err := c.FindEntity(a.o.Kinds.ByKind(rest.KindRoutes), c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}

	in, err := c.DecodeBody(traceSchema, nil)
	if err != nil {
		return rest.Response{}, err
	}

	trace, err := traceSchema.Process(in, schema.Insert, nil)
	if err != nil {
		return rest.Response{}, err
	}

	trace["id"] = uuid.New().String()
	trace["route"] = route["id"]
	trace["workspace"] = c.WorkspaceID

	s := a.sendToNodes(c.Ctx, "trace", trace, &requestQuery{}, a.o.Fleet.Nodes())
	if s.searched == 0 {
		return rest.Response{
			Status: http.StatusServiceUnavailable,
			Body:   schema.Object{"message": "no data plane started the trace", "nodes_missing": s.missing},
		}, nil
	}

	return rest.Response{Status: http.StatusCreated, Body: schema.Object{
		"id": trace["id"], "count": trace["count"], "timeout": trace["timeout"], "nodes_tracing": s.searched, "nodes_missing": s.missing,
	}}, nil
}
