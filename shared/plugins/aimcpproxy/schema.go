package aimcpproxy

import (
	"encoding/json"
	"net/url"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Values of config.mode.
const (
	conversionListener = "conversion-listener"
	conversionOnly     = "conversion-only"
	listener           = "listener"
	passthrough        = "passthrough-listener"
)

// byToken is the acl_attribute_type that matches a token's claim.
const byToken = "oauth_access_token"

var pluginSchema = &schema.Schema{
	Name: pluginName,
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.OneOf(conversionListener, conversionOnly, listener, passthrough).Named("mode").AsRequired().
				Described("Whether to serve REST operations as tools, only declare them, serve the tools of tagged configs, or front an MCP server."),
			schema.ArrayOf(toolField()).Named("tools").Described("REST operations to convert. In the other two modes, only name and acl apply."),
			schema.ArrayOf(rulesField(schema.OneOf("tools").Named("scope").Defaults("tools").Described("What the rules protect."))).
				Named("default_acl").Described("Rules for the tools that have no acl."),
			schema.OneOf("consumer", byToken).Named("acl_attribute_type").Defaults("consumer").
				Described("Whether ACLs name consumers or the values of a claim."),
			textField("access_token_claim_field", "Claim that ACLs match: a name, or a path such as .user.email."),
			schema.OneOf("consumer_id", "custom_id", "username").Named("consumer_identifier").Defaults("username").
				Described("Attribute by which ACLs name a consumer."),
			flagField("include_consumer_groups", "Allow lists also match the names of consumer groups, as deny lists always do.").Defaults(false),
			schema.Field{Name: "max_request_body_size", Type: schema.Integer, Default: 1 << 20, Between: []float64{0, 1 << 53}}.
				Described("Most bytes in an MCP request. 0 leaves only the node's limits."),
			schema.RecordOf(
				flagField("log_statistics", "Add each message to log entries and metrics.").Defaults(false),
				flagField("log_payloads", "Also log the request and the response.").Defaults(false),
				flagField("log_audits", "Add ACL decisions to log entries.").Defaults(false),
			).Named("logging").AsRequired().Described("What logging plugins receive."),
			schema.RecordOf(
				textField("tag", "A listener serves the tools of the configs that have this tag."),
				textField("tool_prefix", "What a listener puts before the tool names of this MCP server. Defaults to the route's name and an underscore.").
					AsExtra(),
				schema.Field{
					Name:        "timeout",
					Type:        schema.Number,
					Default:     10000,
					Between:     []float64{1, 1 << 31},
					Description: "Milliseconds that a converted or merged call may take.",
				},
				flagField("forward_client_headers",
					"Send the client's headers with converted and merged calls. If omitted, they are sent, but without credentials to several servers."),
				sessionField(),
			).Named("server").AsRequired().Described("How the gateway acts as an MCP server."),
		).DefaultingNulls(),
	},
}

func toolField() schema.Field {
	values := schema.ArrayOf(schema.Field{Type: schema.String, LenMin: new(0), Referenceable: true})
	return schema.RecordOf(
		textField("name", "Name of the tool. Defaults to annotations.title, or else to the route's name and a number."),
		textField("description", "Tells the model what the tool does.").AsRequired(),
		schema.OneOf("DELETE", "GET", "PATCH", "POST", "PUT", "QUERY").Named("method").
			Described("Method of the request. Defaults to the route's only method, or else GET."),
		textField("path", "URL path on the gateway, with {name} for parameters. Without a leading slash, it follows the route's.").As(schema.PublicURL),
		schema.HostWithOptionalPort().Named("host").Described("Host header for routing. Defaults to one that the route matches."),
		schema.OneOf("http", "https").Named("scheme").
			Described("With https, a call passes as HTTPS whatever the client uses. That is the default if the route requires it."),
		schema.MapOf(schema.HeaderName(), values).Named("headers").Described("Fixed request headers."),
		schema.MapOf(schema.Field{Type: schema.String}, values).Named("query").Described("Fixed query arguments."),
		schema.Field{Name: "parameters", Type: schema.JSON, Description: "List of OpenAPI parameter objects."},
		schema.Field{Name: "request_body", Type: schema.JSON, Description: "OpenAPI request body object, for JSON or a form."},
		schema.Field{Name: "responses", Type: schema.JSON, Description: "OpenAPI responses object, for structured output."},
		flagField("events", "Read an event stream as progress, log messages, questions and the result.").AsExtra(),
		textField("answer_path", "Where to POST the client's answers to the questions among the events. It is resolved like path.").
			As(schema.PublicURL).AsExtra(),
		schema.RecordOf(
			textField("title", "Name to show to people."),
			flagField("read_only_hint", "The tool changes nothing."),
			flagField("destructive_hint", "The tool may delete or overwrite data."),
			flagField("idempotent_hint", "Repeating a call has no further effect."),
			flagField("open_world_hint", "The tool deals with outside systems."),
		).Named("annotations").AsOptional().Described("Hints for clients."),
		rulesField().Named("acl").AsOptional().Described("Rules that replace default_acl for this tool."),
	)
}

func rulesField(more ...schema.Field) schema.Field {
	subjects := schema.ArrayOf(schema.Field{Type: schema.String}).As(schema.Public)
	return schema.RecordOf(append(more,
		subjects.Named("allow").Described("If set, only these subjects are allowed."),
		subjects.Named("deny").Described("Subjects to deny, even if they are allowed."),
	)...)
}

func sessionField() schema.Field {
	const unused = "Has no effect: clients hold their sessions."
	secret := schema.Field{Type: schema.String, Referenceable: true, Encrypted: true}
	return schema.RecordOf(
		flagField("managed", "Keep sessions, if client.secrets is set.").Defaults(true),
		schema.OneOf("client", "redis").Named("strategy").Described(unused),
		schema.Field{
			Name:        "session_ttl",
			Type:        schema.Number,
			Default:     86400,
			Description: "Seconds from the start of a session to its end. 0 means no limit.",
		},
		schema.RecordOf(schema.ArrayOf(secret).Named("secrets").Described("Long random texts. The first one encrypts sessions, and all decrypt them.")).
			Named("client").AsOptional().Described("How sessions are sealed."),
		schema.RedisEnterprise().AsOptional().Described(unused),
	).Named("session").AsOptional().Described("How a listener keeps the sessions of merged servers.")
}

func textField(name, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.String, Visibility: schema.Public, Description: description}
}

func flagField(name, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Boolean, Description: description}
}

type config struct {
	Mode               string       `json:"mode"`
	Tools              []toolConfig `json:"tools"`
	DefaultACL         []rules      `json:"default_acl"`
	AttributeType      string       `json:"acl_attribute_type"`
	Claim              string       `json:"access_token_claim_field"`
	ConsumerIdentifier string       `json:"consumer_identifier"`
	IncludeGroups      bool         `json:"include_consumer_groups"`
	MaxBody            int64        `json:"max_request_body_size"`
	Logging            struct {
		Statistics bool `json:"log_statistics"`
		Payloads   bool `json:"log_payloads"`
		Audits     bool `json:"log_audits"`
	} `json:"logging"`
	Server struct {
		Tag            string        `json:"tag"`
		ToolPrefix     string        `json:"tool_prefix"`
		Timeout        float64       `json:"timeout"`
		ForwardHeaders *bool         `json:"forward_client_headers"`
		Session        sessionConfig `json:"session"`
	} `json:"server"`
}

type sessionConfig struct {
	Managed bool    `json:"managed"`
	TTL     float64 `json:"session_ttl"`
	Client  struct {
		Secrets []string `json:"secrets"`
	} `json:"client"`
}

func (c *config) converts() bool { return c.Mode == conversionListener || c.Mode == conversionOnly }

type toolConfig struct {
	Name        string              `json:"name"`
	Description string              `json:"description"`
	Method      string              `json:"method"`
	Path        string              `json:"path"`
	Host        string              `json:"host"`
	Scheme      string              `json:"scheme"`
	Headers     map[string][]string `json:"headers"`
	Query       url.Values          `json:"query"`
	Parameters  json.RawMessage     `json:"parameters"`
	RequestBody json.RawMessage     `json:"request_body"`
	Responses   json.RawMessage     `json:"responses"`
	Events      bool                `json:"events"`
	AnswerPath  string              `json:"answer_path"`
	ACL         rules               `json:"acl"`
	Annotations struct {
		DestructiveHint *bool  `json:"destructive_hint"`
		IdempotentHint  bool   `json:"idempotent_hint"`
		OpenWorldHint   *bool  `json:"open_world_hint"`
		ReadOnlyHint    bool   `json:"read_only_hint"`
		Title           string `json:"title"`
	} `json:"annotations"`
}
