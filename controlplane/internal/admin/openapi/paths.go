package openapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func ref(path string) schema.Object { return schema.Object{"$ref": "#/components/" + path} }

func refs(kind string, names ...string) []any {
	out := make([]any, len(names))
	for i, name := range names {
		out[i] = ref(kind + "/" + name)
	}
	return out
}

// pathItem describes the methods of a path. It omits HEAD and OPTIONS, which all paths support.
func (a *API) pathItem(e *Endpoint) schema.Object {
	out := schema.Object{}
	var list []any
	for _, name := range e.PathParameters {
		list = append(list, schema.Object{
			"name":        name,
			"in":          "path",
			"required":    true,
			"schema":      schema.Object{"type": "string", "minLength": 1},
			"description": a.parameterDescription(name),
		})
	}
	if list != nil {
		out["parameters"] = list
	}
	for _, method := range e.Methods {
		o := schema.Object{"operationId": operationID(method, e.Pattern)}
		if e.Entity != nil {
			a.describeKind(o, method, e)
		} else {
			a.describeNonEntityEndpoint(o, method, e)
		}
		out[strings.ToLower(method)] = o
	}
	return out
}

// parameterDescription returns the description of a path parameter.
func (a *API) parameterDescription(name string) string {
	def := a.Kinds.ByKind(name)
	switch {
	case def == nil:
		return "The " + strings.ReplaceAll(name, "_", " ") + " to operate on."
	case def.Schema.EndpointKey == "":
		return "The id of one of the " + name + "."
	}
	return "The id or the " + def.Schema.EndpointKey + " of one of the " + name + "."
}

// describeKind fills in an operation on an entity path.
func (a *API) describeKind(o schema.Object, method string, e *Endpoint) {
	kind := e.Entity.Kind()
	o["tags"] = []any{kind}
	responses := schema.Object{"400": ref("responses/BadRequest"), "default": ref("responses/Error")}
	o["responses"] = responses
	content := schema.Object{"schema": ref("schemas/" + kind)}
	headers := schema.Object{"ETag": ref("headers/ETag")}
	if e.Role != Collection || e.Parent != nil {
		responses["404"] = ref("responses/NotFound")
	}

	if !methodsWithoutBody[method] {
		form := suffixNew
		if method == http.MethodPatch {
			form = suffixChange
		}
		o["requestBody"] = requestBody(ref("schemas/" + kind + form))
		responses["409"], responses["413"] = ref("responses/Conflict"), ref("responses/TooLarge")
		responses["415"] = ref("responses/UnsupportedMediaType")
		headers["X-Sluice-Revision"] = ref("headers/Revision")
	}

	switch {
	case e.Role == Collection && method == http.MethodGet:
		o["summary"] = "List " + kind
		list := []string{"size", "offset", "tags"}
		if e.Entity.Schema.EndpointKey != "" || e.Entity.Schema.Field("name") != nil {
			list = append(list, "name_contains")
		}
		if kind == "plugins" {
			list = append(list, "plugin_name")
		}
		o["parameters"] = refs("parameters", append(list, "search", "sort_by", "sort_desc", "expand", "If-None-Match")...)

		page := pageSchema(ref("schemas/" + kind))
		page["properties"].(schema.Object)["names"] = schema.Object{
			"type": "object", "additionalProperties": schema.Object{"type": []any{"string", "null"}},
			"description": "With expand=names: the names of the referenced entities, by id.",
		}
		content["schema"] = page
		responses["200"] = successResponse("One page of "+kind+".", content, headers)
		responses["304"] = ref("responses/NotModified")
	case method == http.MethodPost:
		o["summary"] = "Create one of the " + kind
		o["parameters"] = refs("parameters", "Wait", "Effect")
		responses["201"] = successResponse("The created entity.", content, headers)
	case method == http.MethodGet:
		o["summary"] = "Get one of the " + kind
		o["parameters"] = refs("parameters", "If-None-Match")
		if kind == entity.ConsumerGroups.Kind() && e.Role == Item {
			o["summary"] = "Get a consumer group and its members"
			o["parameters"] = []any{boolParameter("list_consumers", "Whether to list consumers. Defaults to true."), ref("parameters/If-None-Match")}
			content["schema"] = groupSchema()
		}
		responses["200"] = successResponse("The entity.", content, headers)
		responses["304"] = ref("responses/NotModified")
	case method == http.MethodDelete:
		o["summary"] = "Delete one of the " + kind
		if e.Role == Reference {
			o["summary"] = "Refuse to delete one of the " + kind
			responses["405"] = ref("responses/Error")
			return
		}

		o["parameters"] = refs("parameters", "If-Match", "Wait", "Effect")
		if kind == entity.Workspaces.Kind() {
			o["parameters"] = []any{
				boolParameter("cascade", "Also delete the workspace's entities. Without it, the workspace must be empty."),
				ref("parameters/Wait"),
				ref("parameters/Effect"),
			}
		}
		responses["204"] = schema.Object{"description": "Deleted, or did not exist.", "headers": schema.Object{"X-Sluice-Revision": ref("headers/Revision")}}
		responses["412"] = ref("responses/PreconditionFailed")
	default:
		o["summary"] = "Update one of the " + kind
		if method == http.MethodPut {
			o["summary"] = "Create or replace one of the " + kind
		}
		o["parameters"] = refs("parameters", "If-Match", "If-None-Match", "Wait", "Effect")
		responses["200"] = successResponse("The updated entity.", content, headers)
		responses["412"] = ref("responses/PreconditionFailed")
	}
}

func successResponse(description string, content, headers schema.Object) schema.Object {
	return schema.Object{"description": description, "headers": headers, "content": schema.Object{mediaJSON: content}}
}

// requestBody describes a request body that is accepted as JSON or as a form.
func requestBody(object schema.Object) schema.Object {
	form := schema.Object{"schema": schema.Object{
		"type": "object", "additionalProperties": true,
		"description": "Form encoding of the same fields: config.minute=5, paths[]=/a, headers.x-a=1; an empty value is null.",
	}}
	return schema.Object{"content": schema.Object{mediaJSON: schema.Object{"schema": object}, mediaForm: form, mediaMultipart: form}}
}

func pageSchema(items schema.Object) schema.Object {
	return schema.Object{
		"type": "object", "required": []any{"data", "next"},
		"properties": schema.Object{
			"data":   schema.Object{"type": "array", "items": items},
			"next":   schema.Object{"type": []any{"string", "null"}, "description": "The path of the next page."},
			"offset": schema.Object{"type": "string", "description": "Cursor of the next page; absent on the last page."},
		},
		"additionalProperties": true,
	}
}

// summaries describe the operations that are not generated from an entity schema.
var summaries = map[string]string{
	"GET /":                                   "Get control plane information",
	"GET /status":                             "Get control plane status",
	"GET /endpoints":                          "List all endpoints",
	"GET /whoami":                             "Get the current token's identity and permissions",
	"GET /openapi.json":                       "Get this OpenAPI document",
	"GET /timers":                             "Get timer statistics",
	"GET /plugins/enabled":                    "List plugin names",
	"GET /status/dns":                         "Get DNS status",
	"DELETE /cache":                           "Purge the cache",
	"GET /cache/{key}":                        "Get a cache entry",
	"DELETE /cache/{key}":                     "Delete a cache entry",
	"GET /config":                             "Export the whole configuration",
	"POST /config":                            "Replace the whole configuration",
	"GET /schemas/{name}":                     "Get an entity schema",
	"GET /config/sync":                        "Dump a workspace as a minimal document",
	"POST /config/sync":                       "Make a workspace, or its tagged part, match a document",
	"GET /schemas/plugins/{name}":             "Get a plugin schema",
	"GET /schemas/vaults/{name}":              "Get a vault schema",
	"GET /schemas/filters/{name}":             "Get a filter schema",
	"GET /plugins/schema/{name}":              "Get a plugin's config schema",
	"POST /schemas/{db_entity_name}/validate": "Validate an entity without storing it",
	"POST /schemas/plugins/validate":          "Validate a plugin without storing it",
	"POST /schemas/vaults/validate":           "Validate a vault without storing it",
	"GET /tags":                               "List tagged entities",
	"GET /tags/{tags}":                        "List entities by tag",
	"GET /clustering/data-planes":             "List data planes",
	"GET /clustering/status":                  "List data planes by id",
	"GET /clustering/control-planes":          "List control planes",
	"GET /clustering/revisions":               "List revisions and how many data planes have applied them",
	"GET /clustering/revisions/{revision}":    "Get which data planes applied a revision, and when",
	"GET /history":                            "List changes with their author and time",
	"GET /history/{revision}":                 "Get a revision's field-level diff",
	"GET /history/{revision}/preview":         "Preview a rollback to a revision",
	"POST /history/{revision}/restore":        "Roll back to a revision",
	"GET /rollouts":                           "List rollouts",
	"GET /rollouts/{rollout}":                 "Get a rollout and its evidence",
	"POST /rollouts/{rollout}/abort":          "Roll a rollout back",
	"POST /rollouts/{rollout}/pause":          "Pause a rollout",
	"POST /rollouts/{rollout}/resume":         "Resume a rollout",
	"POST /clustering/release":                "Make held data planes follow the store",
	"POST /clustering/alerts/test":            "Send a test message to alert_webhook_url",
	"GET /clustering/traffic":                 "Get traffic metrics for the last hour",
	"GET /routes/explain":                     "Explain how a request would be handled",
	"POST /routes/explain":                    "Explain how a request would be handled",
	"GET /clustering/problems":                "List configuration mistakes and current faults, with their fixes",
	"GET /clustering/route-collisions":        "List the routes that could take requests from another workspace",
	"GET /clustering/unhealthy-targets":       "List the targets that data planes report as unhealthy",
	"GET /upstreams/{upstreams}/health":       "Get an upstream's target health as seen by data planes",
	"GET /debug/requests":                     "List recent refused, failed and slow requests",
	"GET /debug/requests/{id}":                "Get a recent request by its X-Kong-Request-Id",
	"POST /routes/{routes}/trace":             "Trace a route's next requests",
	"GET /routes/{routes}/plugin-chain":       "List the plugins that run for a route, in order",
	"GET /usage/quotas":                       "Get the quotas of several consumers",

	"GET /usage":                            "List consumers by requests",
	"GET /consumers/{consumers}/usage":      "Get a consumer's usage and quotas",
	"DELETE /consumers/{consumers}/usage":   "Reset a consumer's quotas",
	"GET /debug/node/log-level":             "Get the log level",
	"PUT /debug/node/log-level/{log_level}": "Change the log level temporarily",
}

// describeNonEntityEndpoint fills in an operation that is not generated from an entity schema.
func (a *API) describeNonEntityEndpoint(o schema.Object, method string, e *Endpoint) {
	pattern := e.Pattern
	if e.Membership != nil {
		e.Membership.describe(o, method, strings.HasSuffix(pattern, "}"))
		return
	}

	o["tags"] = []any{tagNode}
	o["summary"] = summaries[method+" "+pattern]
	if o["summary"] == "" {
		verbs := map[string]string{
			http.MethodGet:    "Read",
			http.MethodPost:   "Run",
			http.MethodPut:    "Set",
			http.MethodPatch:  "Change",
			http.MethodDelete: "Delete",
		}
		o["summary"] = verbs[method] + " " + strings.Trim(pattern, "/")
	}

	anything := schema.Object{"description": "Done.", "content": schema.Object{mediaJSON: schema.Object{"schema": schema.Object{}}}}
	o["responses"] = schema.Object{"2XX": anything, "default": ref("responses/Error")}
	if pattern == "/metrics" {
		anything["content"] = schema.Object{"text/plain": schema.Object{"schema": schema.Object{"type": "string"}}}
	}

	if !methodsWithoutBody[method] {
		o["requestBody"] = requestBody(schema.Object{})
	}
	if e.Query != nil && method == http.MethodGet {
		o["parameters"] = e.Query
	}
	if method == http.MethodPost {
		describeTransaction(o, pattern)
	}
	if pattern == "/proxy-cache" || pattern == "/proxy-cache-advanced" {
		describePurge(o)
	}
	if e.Response != nil {
		anything["content"] = schema.Object{mediaJSON: schema.Object{"schema": e.Response}}
	}

	if pattern == "/clustering/release" {
		o["parameters"] = []any{flagParameter("dry_run", "Release nothing, and return the nodes and the lost writes.")}
	}
	if (pattern == "/config" || pattern == "/config/sync") && method == http.MethodPost {
		content, _ := o["requestBody"].(schema.Object)["content"].(schema.Object)
		for _, yaml := range a.YAMLTypes {
			content[yaml] = schema.Object{"schema": schema.Object{"type": "string"}}
		}
	}
	if pattern == "/config" && method == http.MethodPost {
		o["parameters"] = []any{
			flagParameter("check_hash", "Return 304 if the document matches the current configuration."),
			flagParameter("flatten_errors", "List errors by entity."),
			flagParameter("dry_run", "Dry run: change nothing and return 200 with a field-level diff."),
			flagParameter("merge", "Merge: overwrite entities with the same id or name, keep the rest, and return 200 with change counts."),
		}
	}
	if pattern == "/history/{revision}/preview" {
		o["parameters"] = []any{
			boolParameter("alone", "Undo only this revision, and keep the later ones."),
			boolParameter("skip_consumers", "Leave consumers, their groups and what belongs to them alone."),
		}
	}

	if slices.Contains([]string{
		"/tags", "/tags/{tags}", "/clustering/data-planes", "/clustering/revisions", "/history", "/upstreams/{upstreams}/health",
	}, pattern) && method == http.MethodGet {
		o["parameters"] = refs("parameters", "size", "offset")
		if pattern == "/history" {
			o["parameters"] = append(refs("parameters", "size", "offset", "search"), schema.Object{
				"name": "service", "in": "query", "schema": schema.Object{"type": "string"},
				"description": "Name or id of a service. Lists only the revisions that affected it.",
			})
		}

		responses, _ := o["responses"].(schema.Object)
		responses["200"] = schema.Object{
			"description": "One page.",
			"content":     schema.Object{mediaJSON: schema.Object{"schema": pageSchema(schema.Object{"type": "object"})}},
		}
		delete(responses, "2XX")
	}
}

func flagParameter(name, description string) schema.Object {
	return schema.Object{"name": name, "in": "query", "description": description, "schema": schema.Object{"enum": []any{"0", "1"}}}
}

// boolParameter describes a query parameter that is true or false.
func boolParameter(name, description string) schema.Object {
	return schema.Object{"name": name, "in": "query", "description": description, "schema": schema.Object{"enum": []any{"true", "false"}}}
}

// groupSchema returns the response schema of a consumer group.
func groupSchema() schema.Object {
	return schema.Object{
		"type": "object", "required": []any{"consumer_group"},
		"properties": schema.Object{
			"consumer_group":        ref("schemas/" + entity.ConsumerGroups.Kind()),
			entity.Consumers.Kind(): schema.Object{"type": "array", "items": ref("schemas/" + entity.Consumers.Kind())},
		},
		"additionalProperties": false,
	}
}

// describe fills in an operation on a membership path.
func (s *Membership) describe(o schema.Object, method string, item bool) {
	parent, member := s.Parent, s.Member
	o["tags"] = []any{parent}
	responses := schema.Object{"400": ref("responses/BadRequest"), "404": ref("responses/NotFound"), "default": ref("responses/Error")}
	o["responses"] = responses
	one := schema.Object{"schema": ref("schemas/" + member)}
	revision := schema.Object{"X-Sluice-Revision": ref("headers/Revision")}

	switch {
	case method == http.MethodGet && item:
		o["summary"] = "Get one of the " + member + ", when it is a member"
		responses["200"] = successResponse("The related entity.", one, schema.Object{})
	case method == http.MethodGet:
		o["summary"] = "List the " + member + " of one of the " + parent
		o["parameters"] = refs("parameters", "size", "offset", "search", "sort_by", "sort_desc")
		responses["200"] = successResponse("One page of "+member+".", schema.Object{"schema": pageSchema(ref("schemas/" + member))}, schema.Object{})
	case method == http.MethodPost:
		argument := s.Argument
		o["summary"] = "Add one of the " + member
		o["parameters"] = refs("parameters", "Wait")
		o["requestBody"] = requestBody(schema.Object{
			"type": "object", "required": []any{argument}, "additionalProperties": false,
			"properties": schema.Object{argument: schema.Object{"type": "string", "description": "The id or name of the entity to add."}},
		})
		responses["201"] = successResponse("Both entities of the membership.", schema.Object{"schema": schema.Object{
			"type": "object", "required": []any{s.ParentField, s.MembersField}, "additionalProperties": false,
			"properties": schema.Object{
				s.ParentField:  ref("schemas/" + parent),
				s.MembersField: schema.Object{"type": "array", "items": ref("schemas/" + member)},
			},
		}}, revision)
		responses["409"], responses["413"], responses["415"] = ref("responses/Conflict"), ref("responses/TooLarge"), ref("responses/UnsupportedMediaType")
	default:
		o["summary"] = "Remove one of the " + member
		if !item {
			o["summary"] = "Remove all of the " + member
		}
		o["parameters"] = refs("parameters", "Wait")
		responses["204"] = schema.Object{"description": "Removed, or was not a member.", "headers": revision}
	}
}
