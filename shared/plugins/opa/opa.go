// Package opa implements the opa plugin, which asks Open Policy Agent whether to allow each request.
package opa

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/authserver"
	"github.com/sluice-gateway/sluice/shared/protocols/validation"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the opa plugin. Unlike mode opa of forward-auth, it has Kong's input and responses.
var Plugin = &pdk.Plugin{
	Name:     "opa",
	Priority: 920,
	Role:     pdk.RoleAuthorization,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits: trait.Plugin{
		Cloneable: true,

		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Reads,
		Credentials:  trait.UnnamedCredentials,
		ChecksCaller: true,
	},
}

var pluginSchema = &schema.Schema{
	Name: "opa",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.OneOf("http", "https").Named("opa_protocol").Defaults("http").Described("Protocol of the OPA server."),
			schema.Host().Named("opa_host").Defaults("localhost").Described("Host of the OPA server."),
			schema.Port().Named("opa_port").Defaults(8181).Described("Port of the OPA server."),
			schema.Path().Named("opa_path").AsRequired().Described("Rule in OPA's Data API, such as /v1/data/app/allow."),
			inputField("service", "the service as input.service"),
			inputField("route", "the route as input.route"),
			inputField("consumer", "the consumer as input.consumer"),
			inputField("body", "the decompressed body and its length as input.request.http.body and body_size"),
			inputField("parsed_json_body", "a JSON body as input.request.http.parsed_body"),
			inputField("uri_captures", "the route's regex groups as input.request.http.uri_captures"),
			schema.Field{Name: "ssl_verify", Type: schema.Boolean, Default: true}.
				Described("Verify the server's certificate against lua_ssl_trusted_certificate."),
			authserver.PolicyOnlyField(),
		).With(schema.Public, "opa_path").DefaultingNulls(),
	},
}

func inputField(name, what string) schema.Field {
	return schema.Field{Name: "include_" + name + "_in_opa_input", Type: schema.Boolean, Default: false, Description: "Send " + what + "."}
}

type config struct {
	Protocol   string `json:"opa_protocol"`
	Host       string `json:"opa_host"`
	Port       int    `json:"opa_port"`
	Path       string `json:"opa_path"`
	Service    bool   `json:"include_service_in_opa_input"`
	Route      bool   `json:"include_route_in_opa_input"`
	Consumer   bool   `json:"include_consumer_in_opa_input"`
	Body       bool   `json:"include_body_in_opa_input"`
	ParsedBody bool   `json:"include_parsed_json_body_in_opa_input"`
	Captures   bool   `json:"include_uri_captures_in_opa_input"`
	SSLVerify  bool   `json:"ssl_verify"`
	PolicyOnly bool   `json:"policy_only"`
}

// timeout is Kong's fixed timeout, in milliseconds.
const timeout = 60000

type plugin struct {
	config
	engine *authserver.Client
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	server := url.URL{Scheme: c.Protocol, Host: net.JoinHostPort(strings.Trim(c.Host, "[]"), strconv.Itoa(c.Port))}
	engine := authserver.New(env, "opa", authserver.Config{
		URL:        server.String() + c.Path,
		Mode:       authserver.ModeOPA,
		Timeout:    timeout,
		SSLVerify:  c.SSLVerify,
		PolicyOnly: c.PolicyOnly,
	})
	p := &plugin{config: c, engine: engine}
	return pdk.Phases{Access: p.access}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	input, err := p.input(x)
	if err != nil {
		return x.Exit(payload.ErrorResponse(err, validation.MaxBody))
	}

	result, err := p.engine.Evaluate(x, input)
	if err != nil {
		return err
	}

	allow, decided := result["allow"].(bool)
	if !decided {
		return errors.New("read the decision: the rule is undefined, or is neither a boolean nor an object with the boolean allow")
	}

	header, err := resultHeaders(result["headers"])
	if err != nil {
		return fmt.Errorf("read the decision: %w", err)
	}
	if !allow {
		return exitDenied(x, result, header)
	}

	p.engine.Admit(x, header, slices.Sorted(maps.Keys(header)))
	return nil
}

// resultHeaders reads an object whose members are strings, numbers, booleans or lists of them.
func resultHeaders(v any) (http.Header, error) {
	fields, ok := v.(schema.Object)
	if !ok && v != nil {
		return nil, errors.New("headers is not an object")
	}

	header := http.Header{}
	for name, field := range fields {
		if !httpguts.ValidHeaderFieldName(name) || auth.MatchesHeader(name, authserver.FramingHeaders...) {
			return nil, fmt.Errorf("header %q cannot be set", name)
		}

		values, isList := field.([]any)
		if !isList {
			values = []any{field}
		}

		texts := make([]string, len(values))
		for i, value := range values {
			switch value.(type) {
			case nil, []any, schema.Object:
				return nil, fmt.Errorf("header %q is not a string, number or boolean", name)
			}
			texts[i] = fmt.Sprint(value)
			if !httpguts.ValidHeaderFieldValue(texts[i]) {
				return nil, fmt.Errorf("header %q contains a control character", name)
			}
		}
		header[http.CanonicalHeaderKey(name)] = texts // an empty list removes the client's header
	}

	return header, nil
}

func exitDenied(x *pdk.Exchange, result schema.Object, header http.Header) error {
	status := http.StatusForbidden
	if n, _ := schema.Float(result["status"]); n >= 200 && n < 600 {
		status = int(n)
	}

	x.WithReason("the policy denied the request")
	message := cmp.Or[any](result["message"], "unauthorized")
	if x.IsGRPC() {
		header.Del("Content-Type")
		text, _ := message.(string)
		_ = x.Exit(status, text)
	} else if err := x.ExitJSON(status, schema.Object{"message": message}); err != nil {
		return err
	}

	for name, values := range header {
		x.Response.Header.Del(name)
		for _, value := range values {
			x.Response.Header.Add(name, value)
		}
	}
	return nil
}
