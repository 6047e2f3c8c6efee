package jsonthreatprotection

import "github.com/sluice-gateway/sluice/shared/schema"

var pluginSchema = &schema.Schema{
	Name: pluginName,
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			limitField("max_body_size", "Most bytes in the body, before and after decompression.").Defaults(8192),
			limitField("max_container_depth", "Most levels of nested objects and arrays."),
			limitField("max_object_entry_count", "Most members in an object."),
			limitField("max_object_entry_name_length", "Most characters in a member's name."),
			limitField("max_array_element_count", "Most elements in an array."),
			limitField("max_string_value_length", "Most characters in a string value."),
			schema.Field{Name: "allow_duplicate_object_entry_name", Type: schema.Boolean, Default: true, Description: "Allow an object to have a name twice."},
			schema.Field{
				Name:        "allow_non_json_requests",
				Type:        schema.Boolean,
				Default:     false,
				Description: "Skip requests with a Content-Type other than JSON.",
			},
			schema.OneOf("block", logOnly).Named("enforcement_mode").Defaults("block").Described("Whether a violation is rejected or only logged."),
			schema.Field{
				Name:        "error_status_code",
				Type:        schema.Integer,
				Default:     400,
				Between:     []float64{400, 499},
				Description: "Status of a rejected request.",
			},
			schema.Field{
				Name:        "error_message",
				Type:        schema.String,
				Visibility:  schema.Public,
				Default:     "Bad Request",
				Description: "Message of a rejected request.",
			},
			schema.Field{Name: "scan_multipart_parts", Type: schema.Boolean, Default: false}.AsUnsupported().AsExtra(),
		).DefaultingNulls(),
	},
}

func limitField(name, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Integer, Default: -1, Between: []float64{-1, 1 << 31}, Description: description + " -1 means no limit."}
}

type config struct {
	MaxBodySize     limit  `json:"max_body_size"`
	MaxDepth        limit  `json:"max_container_depth"`
	MaxMembers      limit  `json:"max_object_entry_count"`
	MaxNameLength   limit  `json:"max_object_entry_name_length"`
	MaxElements     limit  `json:"max_array_element_count"`
	MaxStringLength limit  `json:"max_string_value_length"`
	AllowDuplicates bool   `json:"allow_duplicate_object_entry_name"`
	AllowNonJSON    bool   `json:"allow_non_json_requests"`
	Mode            string `json:"enforcement_mode"`
	ErrorStatus     int    `json:"error_status_code"`
	ErrorMessage    string `json:"error_message"`
}
