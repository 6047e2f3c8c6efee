// Package requesttermination implements the request-termination plugin, which ends requests with a
// fixed response or, with echo, with a description of the request.
package requesttermination

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the request-termination plugin.
var Plugin = &pdk.Plugin{
	Name:     "request-termination",
	Priority: 2,
	Role:     pdk.RolePolicy,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets:    trait.Nowhere,
		SecretAccess:    trait.Blind,
		ReadsIf:         trait.ConfigSets("echo"),
		EndsRequests:    true,
		Stage:           stageOf,
		GuardsEndpoints: true,
		Trigger:         "config.trigger",
	},
}

var pluginSchema = &schema.Schema{
	Name:   "request-termination",
	Fields: []schema.Field{schema.ProtocolsHTTP(), configField()},
}

func configField() schema.Field {
	f := schema.PluginConfig(
		schema.Field{Name: "status_code", Type: schema.Integer, Default: 503, Required: true, Between: []float64{100, 599}}.
			Described("Status that terminated requests get. They do not reach the upstream."),
		schema.Field{Name: "message", Type: schema.String}.Described("Message in the JSON response. Defaults to the standard message for the status."),
		schema.Field{Name: "content_type", Type: schema.String}.Described("Content-Type of body. When unset, clients must detect it."),
		schema.Field{Name: "body", Type: schema.String}.Described("Raw response body, instead of message."),
		schema.Field{Name: "echo", Type: schema.Boolean, Default: false, Required: true}.
			Described("Show the client its request, the route, and the service with the upstream's address. Secrets that plugins added are masked."),
		schema.HeaderName().Named("trigger").
			Described("Terminate only requests with a header or query parameter of this name, whatever its value. Unset terminates all."),
	).With(schema.Public, "message content_type trigger")
	f.Check = checkConfig
	f.CheckName = "termination"
	return f
}

func checkConfig(v any) error {
	o, _ := v.(schema.Object)
	switch {
	case o["message"] != nil && (o["content_type"] != nil || o["body"] != nil):
		return errors.New("message cannot be used with content_type or body")
	case o["content_type"] != nil && o["body"] == nil:
		return errors.New("content_type requires a body")
	case o["echo"] == true && (o["content_type"] != nil || o["body"] != nil):
		return errors.New("echo cannot be used with content_type and body")
	}
	return nil
}

type config struct {
	StatusCode  int    `json:"status_code"`
	Message     string `json:"message"`
	ContentType string `json:"content_type"`
	Body        string `json:"body"`
	Echo        bool   `json:"echo"`
	Trigger     string `json:"trigger"`
}

// kongPlaceholder is the message of the config that Kong's ingress controller gives to a route without a backend.
const kongPlaceholder = "no existing backendRef provided"

// stageOf implements trait.Plugin.Stage.
func stageOf(raw json.RawMessage) trait.Stage {
	var c config
	_ = json.Unmarshal(raw, &c) // Build reports an invalid config
	return c.stage()
}

func (c *config) stage() trait.Stage {
	isPage := 0 < c.StatusCode && c.StatusCode < http.StatusBadRequest
	switch {
	case isPage && c.Trigger != "":
		return trait.Exception
	case isPage:
		return trait.Serve
	case c.Echo, c.Trigger != "": // they read what the other plugins have made of the request
		return trait.ByPriority
	case c.Message == kongPlaceholder:
		return trait.Placeholder
	}
	return trait.Refusal
}

type plugin struct {
	config
	message  string
	body     []byte
	nodeID   string
	hostname string
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, message: c.Message, nodeID: env.ID()}
	if p.message == "" {
		p.message = defaultMessages[c.StatusCode]
	}
	switch {
	case c.Echo && !env.Validating():
		p.hostname, _ = os.Hostname()
	case c.Body != "":
		p.body = []byte(c.Body)
	case p.message != "":
		p.ContentType = pdk.JSONType
		p.body = append(pdk.AppendQuoted([]byte(`{"message":`), p.message), '}')
	}

	if c.stage().Responds() {
		return pdk.Phases{Serve: p.respond}, nil
	}
	return pdk.Phases{Access: p.respond}, nil
}

// defaultMessages holds the default message for each status.
var defaultMessages = map[int]string{
	401: "Unauthorized",
	404: "Not found",
	405: "Method not allowed",
	500: "An unexpected error occurred",
	502: "Bad Gateway",
	503: "Service unavailable",
}

func (p *plugin) respond(x *pdk.Exchange) error {
	if !p.isTriggered(x) {
		return nil
	}

	x.WithReason("configured to end the request")
	failedLogin := x.Consumer != nil && x.Credential == pdk.Credential{} // the anonymous consumer
	if !failedLogin {
		x.AsConfigured()
	}

	switch {
	case p.Echo:
		return p.respondWithEcho(x)
	case p.Body == "" && x.IsGRPC():
		return x.Exit(p.StatusCode, p.message)
	case p.body != nil:
		return x.ExitBody(p.StatusCode, p.ContentType, p.body)
	case p.StatusCode >= 400 && http.StatusText(p.StatusCode) != "" && p.StatusCode != http.StatusTeapot:
		return x.FailWithDefault(p.StatusCode, "", pdk.ErrorText)
	}
	return x.ExitBody(p.StatusCode, "", nil)
}

func (p *plugin) isTriggered(x *pdk.Exchange) bool {
	if p.Trigger == "" || x.Request.Header.Has(p.Trigger) {
		return true
	}
	_, ok := pdk.QueryValue(x.Request.RawQuery, p.Trigger)
	return ok
}
