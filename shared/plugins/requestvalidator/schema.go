package requestvalidator

import "github.com/sluice-gateway/sluice/shared/schema"

var pluginSchema = &schema.Schema{
	Name: "request-validator",
	Slow: schema.Always,
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.OneOf("kong", "draft4", "draft6", "draft7", "draft201909", "draft202012").Named("version").Defaults("kong").AsRequired().
				Described("Schema language: Kong's field list or a JSON Schema draft. With kong, parameters use draft 4."),
			schema.Field{Name: "body_schema", Type: schema.String, Description: "Schema of JSON request bodies, as a JSON text."},
			schema.Field{Name: "optional_body", Type: schema.Boolean}.AsExtra().Described("Accept a request without a body, although body_schema is set."),
			schema.SetOf(schema.Field{Type: schema.String}).Named("allowed_content_types").Defaults([]any{"application/json"}).
				Described("Content types that are accepted when body_schema is set. Only JSON bodies are validated."),
			schema.Field{Name: "content_type_parameter_validation", Type: schema.Boolean, Default: true, Required: true}.
				Described("Require Content-Type parameters, such as charset, to match as well. A type without a charset also allows charset=utf-8."),
			schema.ArrayOf(parameterRecord()).Named("parameter_schema").Described("Path, query and header parameters, as in OpenAPI."),
			schema.Field{Name: "array_length_compat", Type: schema.Boolean, Default: true, Required: true}.
				Described("In draft 4, apply minLength and maxLength to arrays as well."),
			schema.Field{Name: "verbose_response", Type: schema.Boolean, Default: false, Required: true}.
				Described("Tell the client why its request is invalid."),
			schema.OneOf("block", "log_only").Named("enforcement_mode").Defaults("block").AsUnsupported().AsExtra(),
		).With(schema.Public, "body_schema allowed_content_types parameter_schema.name parameter_schema.schema").DefaultingNulls(),
	},
	Checks: []schema.EntityCheck{{AtLeastOneOf: []string{"config.body_schema", "config.parameter_schema"}}},
}

func parameterRecord() schema.Field {
	return schema.RecordOf(
		schema.OneOf("query", "header", "path").Named("in").AsRequired().Described("Location of the parameter."),
		schema.Field{Name: "name", Type: schema.String, Required: true, Description: "Name of the parameter. For a path, a named group of the route's regex."},
		schema.Field{Name: "required", Type: schema.Boolean, Required: true, Description: "Refuse requests without the parameter."},
		schema.OneOf("label", "form", "matrix", "simple", "spaceDelimited", "pipeDelimited", "deepObject").Named("style").
			Described("OpenAPI serialization style. Defaults to form in a query and simple elsewhere."),
		schema.Field{Name: "explode", Type: schema.Boolean, Description: "Items and properties are sent separately. Defaults to true for the style form."},
		schema.Field{Name: "schema", Type: schema.String, Description: "JSON Schema of the value, as a JSON text."},
		schema.Field{Name: "indexed_arrays", Type: schema.Boolean}.AsExtra().Described("In a deepObject, read name[0], name[1] and so on as an array."),
	)
}

type config struct {
	Version             string            `json:"version"`
	BodySchema          string            `json:"body_schema"`
	OptionalBody        bool              `json:"optional_body"`
	AllowedContentTypes []string          `json:"allowed_content_types"`
	MatchTypeParameters bool              `json:"content_type_parameter_validation"`
	ParameterSchema     []parameterConfig `json:"parameter_schema"`
	ArrayLengthCompat   bool              `json:"array_length_compat"`
	VerboseResponse     bool              `json:"verbose_response"`
}

type parameterConfig struct {
	In       string `json:"in"`
	Name     string `json:"name"`
	Required bool   `json:"required"`
	Style    string `json:"style"`
	Explode  *bool  `json:"explode"`
	Schema   string `json:"schema"`

	IndexedArrays bool `json:"indexed_arrays"`
}
