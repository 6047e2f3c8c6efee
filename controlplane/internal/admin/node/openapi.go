package node

import (
	"maps"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/shared/dial/retry"
)

// Operations describes the package's endpoints for the OpenAPI document.
func (a *API) Operations() openapi.Operations {
	timers, _ := handleTimers(nil) // it reads no request, and never fails
	controlPlane := openapi.Extend(openapi.Like(renderControlPlane(&cluster.Member{})), openapi.Members{
		"dependencies?": openapi.Array(openapi.TypeOf[retry.Status]()),
	})
	controlPlane["description"] = "id appears as control_plane in /clustering/data-planes, and instance_id is random for each process. " +
		"self marks the one that served this request. revision is its newest configuration, root is that configuration's hash, " +
		"and data_planes counts its connected nodes. Times are Unix seconds."
	plugins := openapi.Object(openapi.Members{
		"enabled_plugins": openapi.TypeOf[[]string](),
		"hints?":          openapi.Map(openapi.Object(openapi.Members{"summary": openapi.String, "category": openapi.String})),
		"scopes?":         openapi.Map(openapi.Strings),
	})
	extra := openapi.BoolParameter("extra", "Add each plugin's summary, category and scopes.")
	sizes := openapi.Query([][2]string{{"unit", "Unit of memory sizes: b, k, m (default) or g."}, {"scale", "Their decimal places. Defaults to 2."}}, "scale")

	all := openapi.Operations{
		"GET /":                          {Summary: "Get control plane information", Responses: openapi.OK(rootSchema())},
		"GET /status":                    {Summary: "Get control plane status", Parameters: sizes, Responses: openapi.OK(a.statusSchema())},
		"GET /status/dns":                {Summary: "Get DNS status"},
		"GET /endpoints":                 {Summary: "List all endpoints", Responses: openapi.OK(openapi.Object(openapi.Members{"data": openapi.Strings}))},
		"GET /timers":                    {Summary: "Get timer statistics", Responses: openapi.OK(openapi.Like(timers.Body))},
		"GET /metrics":                   {Responses: openapi.OK(nil), TextResponse: "text/plain"},
		"GET /plugins/enabled":           {Summary: "List plugin names", Parameters: []any{extra}, Responses: openapi.OK(plugins)},
		"GET /clustering/control-planes": {Summary: "List control planes", Responses: openapi.OK(openapi.Page(controlPlane))},
		"DELETE /cache":                  {Summary: "Purge the cache", Responses: openapi.NoContent()},
		"GET /cache/{key}":               {Summary: "Get a cache entry"},
		"DELETE /cache/{key}":            {Summary: "Delete a cache entry", Responses: openapi.NoContent()},
	}
	maps.Copy(all, logLevelOperations())
	return all
}

func rootSchema() openapi.Schema {
	available := openapi.Object(openapi.Members{"version": openapi.String, "priority": openapi.Integer, "ref?": openapi.String})
	return openapi.Object(openapi.Members{
		"version":        openapi.String,
		"sluice_version": openapi.String,
		"edition":        openapi.String,
		"tagline":        openapi.String,
		"hostname":       openapi.String,
		"node_id":        openapi.String,
		"lua_version":    openapi.String,
		"pids":           openapi.Object(openapi.Members{"master": openapi.Integer, "workers": openapi.Array(openapi.Integer)}),
		"timers":         openapi.Object(openapi.Members{"running": openapi.Integer, "pending": openapi.Integer}),
		"configuration":  openapi.AnyObject,
		"plugins": openapi.Object(openapi.Members{
			"available_on_server": openapi.Map(available),
			"enabled_in_cluster":  openapi.Strings,
			"disabled_on_server":  openapi.AnyObject,
		}),
	})
}

func (a *API) statusSchema() openapi.Schema {
	server := openapi.Members{}
	for name := range a.serverCounts() {
		server[name] = openapi.Integer
	}

	worker := openapi.Object(openapi.Members{"pid": openapi.Integer, "http_allocated_gc": openapi.Either(openapi.String, openapi.Integer)})
	return openapi.Object(openapi.Members{
		"memory":              openapi.Object(openapi.Members{"lua_shared_dicts": openapi.AnyObject, "workers_lua_vms": openapi.Array(worker)}),
		"server":              openapi.Open(server),
		"database?":           openapi.Object(openapi.Members{"reachable": openapi.Boolean, "error?": openapi.String}),
		"configuration_hash?": openapi.String,
		"sluice?":             openapi.Extend(openapi.Position, openapi.Members{"data_planes": openapi.Integer}),
	})
}

func logLevelOperations() openapi.Operations {
	set := func(summary string) openapi.Operation {
		return openapi.Operation{
			Summary:    summary,
			Parameters: []any{openapi.Parameter(rest.ParamTimeout, "Seconds until the previous level returns. Defaults to 60.", openapi.Number)},
			Body:       openapi.Input(logLevelSchema),
			Responses:  openapi.OK(openapi.Extend(openapi.Message, openapi.Members{"failed?": openapi.Map(openapi.String)})),
		}
	}

	return openapi.Operations{
		"GET /debug/node/log-level":                                     {Summary: "Get the log level", Responses: openapi.OK(openapi.Message)},
		"PUT /debug/node/log-level/{log_level}":                         set("Change the log level temporarily"),
		"PUT /debug/cluster/control-planes-nodes/log-level/{log_level}": set("Change the log level of all control planes temporarily"),
		"PUT /debug/cluster/log-level/{log_level}":                      set("Change the log level of all nodes temporarily"),
	}
}
