package openapi

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// describeTransaction completes the POST operations of batches and rollouts.
func describeTransaction(o schema.Object, pattern string) {
	object := func(properties schema.Object, required ...any) schema.Object {
		return schema.Object{"type": "object", "properties": properties, "required": append([]any{}, required...), "additionalProperties": false}
	}
	typeSchema := func(types ...any) schema.Object { return schema.Object{"type": types} }
	operations := schema.Object{"type": "array", "minItems": 1, "maxItems": batch.MaxOperations, "items": object(schema.Object{
		"method": schema.Object{"enum": []any{"POST", "PUT", "PATCH", "DELETE"}}, "path": typeSchema("string"), "body": typeSchema("object", "null"),
	}, "method", "path")}
	var body schema.Object
	switch pattern {
	case "/batch":
		o["summary"], body = "Apply operations as one revision, all or nothing", object(schema.Object{"operations": operations}, "operations")
	case "/rollouts":
		stage := object(schema.Object{"percent": typeSchema("number"), "labels": typeSchema("object"), "bake_seconds": typeSchema("number")})
		o["summary"], body = "Start a staged rollout of operations or a declarative config", object(schema.Object{
			"operations": operations,
			"config":     typeSchema("object", "string"),
			"gates":      typeSchema("object"),
			"stages":     schema.Object{"type": "array", "minItems": 1, "items": stage},
		}, "stages")
	case "/rollouts/{rollout}/promote":
		o["summary"], o["parameters"] = "Start the next stage of a rollout, or complete it", []any{flagParameter("full", "Skip all remaining stages.")}
	}
	if body != nil {
		o["requestBody"] = schema.Object{"required": true, "content": schema.Object{mediaJSON: schema.Object{"schema": body}}}
		o["parameters"] = append(refs("parameters", "If-Match", "Wait", "Effect"),
			flagParameter("dry_run", "Change nothing, and return the diff and the traffic that it would touch."))
	}
}
