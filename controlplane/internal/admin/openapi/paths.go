package openapi

import (
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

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
		switch {
		case e.Entity != nil:
			a.describeKind(o, method, e)
		case e.Membership != nil:
			a.describeMembership(o, method, e)
		default:
			a.describeOperation(o, method, e.Pattern)
		}

		// As a response of the operation, a preview would be part of the type of every write's result.
		if e.DryRun && method != http.MethodGet {
			o["x-dry-run-response"] = a.publish(a.Preview)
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
		o["requestBody"] = entityBody(method, e)
		responses["409"] = ref("responses/Conflict")
		responses["413"] = ref("responses/TooLarge")
		headers["X-Sluice-Revision"] = ref("headers/Revision")
	}

	switch {
	case e.Role == Collection && method == http.MethodGet:
		o["summary"] = "List " + kind
		list := []string{"size", "offset", "tags"}
		if e.Entity.Schema.EndpointKey != "" || e.Entity.Schema.Field("name") != nil {
			list = append(list, "name_contains")
		}
		own := a.Lists(e.Entity)
		o["parameters"] = append(refs("parameters", append(list, "search", "sort_by", "sort_desc", "If-None-Match")...), own.Parameters...)

		content["schema"] = a.publish(Extend(Page(Entity(kind)), own.Members))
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
			o["parameters"] = []any{BoolParameter("list_consumers", "Whether to list consumers. Defaults to true."), ref("parameters/If-None-Match")}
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
				BoolParameter("cascade", "Also delete the workspace's entities. Without it, the workspace must be empty."),
				ref("parameters/Wait"),
				ref("parameters/Effect"),
			}
		}
		responses["204"] = schema.Object{
			"description": "Deleted, or did not exist and no other entity was meant.",
			"headers":     schema.Object{"X-Sluice-Revision": ref("headers/Revision")},
		}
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

// entityBody describes the body of a write of an entity.
func entityBody(method string, e *Endpoint) Schema {
	def := e.Entity
	suffix := suffixNew
	switch {
	case method == http.MethodPatch, method == http.MethodPut && def.Kind() == entity.Targets.Kind():
		return requestBody(Entity(def.Kind()+suffixChange), false)
	case method == http.MethodPut && e.Role == Item && requiresEndpointKey(def):
		suffix = suffixReplace
	}

	// A path that is not nested does not name the entity's parent, so the body must.
	body := Entity(def.Kind() + suffix)
	required := false
	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		isInPath := suffix == suffixReplace && f.Name == def.Schema.EndpointKey
		if !f.Required || f.Auto || f.Default != nil || f.Type == schema.Record || isInPath {
			continue
		}

		switch {
		case f.Type != schema.Foreign:
			required = true
		case e.Parent == nil:
			body = Schema{"allOf": []any{Entity(def.Kind() + suffix)}, "required": requiredOf(body)}
			setRequired(body, f.Name, true)
			required = true
		}
	}
	return requestBody(body, required)
}

// requestBody describes a JSON body. Forms are left out, because a generated client would accept the fields of either.
func requestBody(s Schema, required bool) Schema {
	return Schema{"required": required, "content": Schema{mediaJSON: Schema{"schema": s}}}
}

// groupSchema returns the response schema of a consumer group.
func groupSchema() schema.Object {
	return Object(Members{
		"consumer_group": Entity(entity.ConsumerGroups.Kind()),
		"consumers?":     Array(Entity(entity.Consumers.Kind())),
		"plugins?":       described(Array(AnyObject), "The group's overrides of plugins."),
	})
}

// describeMembership fills in an operation on a membership path.
func (a *API) describeMembership(o schema.Object, method string, e *Endpoint) {
	s := e.Membership
	item := strings.HasSuffix(e.Pattern, "}")
	parent := s.Parent
	member := s.Member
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
		own := a.Lists(a.Kinds.ByKind(member))
		o["parameters"] = append(refs("parameters", "size", "offset", "search", "sort_by", "sort_desc"), own.Parameters...)
		page := a.publish(Extend(Page(Entity(member)), own.Members))
		responses["200"] = successResponse("One page of "+member+".", schema.Object{"schema": page}, schema.Object{})
	case method == http.MethodPost:
		o["summary"] = "Add one of the " + member
		o["parameters"] = refs("parameters", "Wait")
		o["requestBody"] = requestBody(a.publish(Input(s.Body)), true)
		both := Object(Members{s.ParentField: Entity(parent), s.MembersField: Array(Entity(member))})
		responses["201"] = successResponse("Both entities of the membership.", schema.Object{"schema": both}, revision)
		responses["409"] = ref("responses/Conflict")
		responses["413"] = ref("responses/TooLarge")
	default:
		o["summary"] = "Remove one of the " + member
		if !item {
			o["summary"] = "Remove all of the " + member
		}
		o["parameters"] = refs("parameters", "Wait")
		responses["204"] = schema.Object{"description": "Removed, or was not a member.", "headers": revision}
	}
}
