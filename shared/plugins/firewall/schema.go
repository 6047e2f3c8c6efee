package firewall

import "github.com/sluice-gateway/sluice/shared/schema"

const (
	// maxBodyLimit is the highest limit on a body, in bytes. The node's memory budget applies first.
	maxBodyLimit = 1 << 29
	// maxRulesSize is the length limit of config.rules, in bytes.
	maxRulesSize = 256 << 10
	// maxExclusions limits config.exclusions, which every request applies.
	maxExclusions = 1000
)

var pluginSchema = &schema.Schema{
	Name: pluginName,
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			integerField("paranoia_level", 1, 4).Described("Level of the Core Rule Set. Higher levels add rules, and refuse more ordinary requests."),
			integerField("anomaly_threshold", 5, 1_000_000).Described("Score from which a request is refused. Most rules add 5, and the mildest 2."),
			exclusionsField(),
			schema.Field{Name: "rules", Type: schema.String, LenMax: new(maxRulesSize)}.
				Described("Your own rules in SecLang, the language of ModSecurity. They run before the Core Rule Set."),
			booleanField("core_rule_set", true).Described("Run the OWASP Core Rule Set, with defaults for APIs."),
			booleanField(
				"inspect_body",
				true,
			).Described("Inspect request bodies. Otherwise they are streamed, and only the URL and the headers are inspected."),
			schema.ArrayOf(pathPattern()).Named("graphql_paths").Defaults([]any{"*/graphql", "*/graphql.json", "*/gql"}).AsExtra().DefaultingNulls().
				Described("Paths that serve GraphQL, such as /query. They ignore case, and * matches any text."),
			integerField("max_body_size", 1<<20, maxBodyLimit).Described("Most bytes to inspect in a body, before and after decompression."),
			integerField(
				"max_upload_size",
				16<<20,
				maxBodyLimit,
			).Described("Most bytes in a multipart body or a compressed file. max_body_size does not count files."),
			integerField("max_values", 10_000, 1_000_000).Described("Most values to inspect in a query, and in a body."),
			booleanField("pass_uninspected", false).
				Described("Pass a request that exceeds a limit or cannot be parsed, if no rule refuses the rest of it. Clients can then evade the rules."),
		).With(schema.Public, "rules exclusions graphql_paths"),
	},
}

func integerField(name string, byDefault int, most float64) schema.Field {
	return schema.Field{Name: name, Type: schema.Integer, Required: true, Default: byDefault, Between: []float64{1, most}}
}

func booleanField(name string, byDefault bool) schema.Field {
	return schema.Field{Name: name, Type: schema.Boolean, Required: true, Default: byDefault}
}

// pathPattern is a pattern for the decoded path of a request.
func pathPattern() schema.Field {
	return schema.Field{Type: schema.String, Match: "^[/*][^?]*$", Err: "expected a path that begins with / or *, without a query"}
}

func exclusionsField() schema.Field {
	text := schema.Field{Type: schema.String}
	list := schema.ArrayOf(schema.RecordOf(
		schema.Field{Name: "rule", Type: schema.Integer, Between: []float64{1, 1<<31 - 1}}.Described("ID of the rule, such as 942100."),
		text.Named("tag").Described("Tag of the rules, such as attack-sqli. Without rule and tag, all rules."),
		text.Named("argument").Described("Query argument, form field or JSON member to skip, such as json.items.*.note. * matches any text."),
		text.Named("header").Described("Header to skip. * matches any text."),
		text.Named("cookie").Described("Cookie to skip. * matches any text."),
		pathPattern().Named("path").AsExtra().Described("Request path to which the exclusion is limited, such as /files/*. * matches any text."),
	))
	list.LenMax = new(maxExclusions)
	return list.Named("exclusions").Defaults([]any{}).Described("Rules to turn off, for the whole request or for one argument, header or cookie.")
}

type config struct {
	ParanoiaLevel    int         `json:"paranoia_level"`
	AnomalyThreshold int         `json:"anomaly_threshold"`
	Exclusions       []exclusion `json:"exclusions"`
	Rules            string      `json:"rules"`
	CoreRuleSet      bool        `json:"core_rule_set"`
	InspectBody      bool        `json:"inspect_body"`
	GraphQLPaths     []string    `json:"graphql_paths"`
	MaxBodySize      int64       `json:"max_body_size"`
	MaxUploadSize    int64       `json:"max_upload_size"`
	MaxValues        int         `json:"max_values"`
	PassUninspected  bool        `json:"pass_uninspected"`
}

// exclusion is an entry of config.exclusions.
type exclusion struct {
	Rule     int    `json:"rule,omitempty"`
	Tag      string `json:"tag,omitempty"`
	Argument string `json:"argument,omitempty"`
	Header   string `json:"header,omitempty"`
	Cookie   string `json:"cookie,omitempty"`
	Path     string `json:"path,omitempty"`
}
