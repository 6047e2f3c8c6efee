// Package layout has the shorthands with which bundled plugins declare their form hints.
package layout

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// The headings of the plugin catalog.
const (
	AI                = "AI"
	Authentication    = "Authentication"
	Logging           = "Logging"
	MetricsAndTracing = "Metrics and tracing"
	Security          = "Security"
	Serverless        = "Serverless"
	TrafficControl    = "Traffic control"
	Transformations   = "Transformations"
)

// Paths splits a space-separated list of field paths.
func Paths(list string) []string { return strings.Fields(list) }

// Group returns a collapsed section with the space-separated fields.
func Group(title, fields string) schema.FieldGroup {
	return schema.FieldGroup{Title: title, Fields: Paths(fields)}
}

// OnlyIf shows the space-separated fields only while the field at path has one of the values.
func OnlyIf(fields, path string, values ...string) schema.FieldCondition {
	return schema.FieldCondition{Fields: Paths(fields), If: path, Is: values}
}

// Model returns h with the layout of a record that configures an LLM.
func Model(h schema.Hints) schema.Hints {
	const provider = "model.provider"
	h.First = Paths("route_type model.provider model.name auth.header_name auth.header_value model.options.azure_* model.options.*_format")
	h.Groups = []schema.FieldGroup{
		Group("Other credentials", "auth"),
		Group("Costs", "model.options.*_cost"),
		Group("Model options", "model"),
	}

	h.Conditions = []schema.FieldCondition{
		OnlyIf("model.options.azure_*", provider, "azure"),
		OnlyIf("model.options.llama2_format", provider, "llama2"),
		OnlyIf("model.options.mistral_format", provider, "mistral"),
		OnlyIf("model.options.bedrock auth.aws_*", provider, "bedrock"),
		OnlyIf("model.options.gemini auth.gcp_*", provider, "gemini"),
		OnlyIf("model.options.huggingface", provider, "huggingface"),
		OnlyIf("model.options.cohere", provider, "cohere"),
		OnlyIf("model.options.dashscope", provider, "dashscope"),
		OnlyIf("model.options.databricks", provider, "databricks"),
	}

	h.Rules = append(h.Rules,
		schema.Ignored("auth.gcp_service_account_json").Unless("auth.gcp_use_service_account"),
		schema.Matches(schema.NameGroup, "model.name"),
	)
	return h
}
