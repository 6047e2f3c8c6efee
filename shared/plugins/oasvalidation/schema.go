package oasvalidation

import "github.com/sluice-gateway/sluice/shared/schema"

var pluginSchema = &schema.Schema{
	Name: "oas-validation",
	Slow: schema.Always,
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{
				Name:        "api_spec",
				Type:        schema.String,
				Required:    true,
				Description: "OpenAPI 3.0, 3.1, 3.2 or Swagger 2.0 document, in JSON or YAML.",
			},
			boolField("api_spec_encoded", true, "api_spec may be URL-encoded."),
			boolField("include_base_path", false, "Request paths start with the path of one of the document's servers."),
			schema.Path().Named("custom_base_path").Described("Replaces the servers' paths when include_base_path is true."),
			boolField("validate_request_uri_params", true, "Validate path parameters."),
			boolField("validate_request_query_params", true, "Validate query parameters."),
			boolField("validate_request_header_params", true, "Validate header and cookie parameters."),
			boolField("validate_request_body", true, "Validate request bodies."),
			boolField("validate_response_body", false, "Validate JSON response bodies, and replace invalid ones with a 406."),
			boolField("query_parameter_check", false, "Refuse query parameters that the document does not declare."),
			boolField("header_parameter_check", false, "Refuse headers that the document does not declare."),
			schema.Field{Name: "allowed_header_parameters", Type: schema.String, Default: "Host,Content-Type,User-Agent,Accept,Content-Length"}.
				Described("Comma-separated headers that header_parameter_check always accepts."),
			boolField("notify_only_request_validation_failure", false, "Log invalid requests and proxy them anyway."),
			boolField("notify_only_response_body_validation_failure", false, "Log invalid responses and send them anyway."),
			boolField("verbose_response", false, "Tell the client what is invalid."),
			boolField("collect_all_errors", false, "Report all schema errors instead of the first."),
			boolField("structured_errors", false, "With verbose_response, list the errors in an errors array."),
			schema.Field{
				Name:        "max_structured_errors",
				Type:        schema.Integer,
				Gt:          new(0.0),
				Description: "Maximum length of the errors array, which never exceeds 100.",
			},
			boolField("rfc9457_error_response", false, "Report errors as application/problem+json.").AsUnsupported().AsExtra(),
		).With(schema.Public, "api_spec custom_base_path allowed_header_parameters").DefaultingNulls(),
	},
}

func boolField(name string, initial bool, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Boolean, Default: initial, Description: description}
}

type config struct {
	APISpec             string `json:"api_spec"`
	APISpecEncoded      bool   `json:"api_spec_encoded"`
	IncludeBasePath     bool   `json:"include_base_path"`
	CustomBasePath      string `json:"custom_base_path"`
	ValidatePath        bool   `json:"validate_request_uri_params"`
	ValidateQuery       bool   `json:"validate_request_query_params"`
	ValidateHeaders     bool   `json:"validate_request_header_params"`
	ValidateBody        bool   `json:"validate_request_body"`
	ValidateResponse    bool   `json:"validate_response_body"`
	OnlyKnownQuery      bool   `json:"query_parameter_check"`
	OnlyKnownHeaders    bool   `json:"header_parameter_check"`
	AllowedHeaders      string `json:"allowed_header_parameters"`
	NotifyOnlyRequest   bool   `json:"notify_only_request_validation_failure"`
	NotifyOnlyResponse  bool   `json:"notify_only_response_body_validation_failure"`
	Verbose             bool   `json:"verbose_response"`
	CollectAllErrors    bool   `json:"collect_all_errors"`
	StructuredErrors    bool   `json:"structured_errors"`
	MaxStructuredErrors int    `json:"max_structured_errors"`
}
