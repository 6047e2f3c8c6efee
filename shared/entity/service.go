package entity

import (
	"errors"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Service is a typed services entity. Times are in milliseconds.
type Service struct {
	ID                string   `json:"id"`
	Name              string   `json:"name"`
	Enabled           bool     `json:"enabled"`
	Protocol          string   `json:"protocol"`
	Host              string   `json:"host"`
	Port              int      `json:"port"`
	Path              string   `json:"path"`
	Retries           int      `json:"retries"`
	ConnectTimeout    int      `json:"connect_timeout"`
	WriteTimeout      int      `json:"write_timeout"`
	ReadTimeout       int      `json:"read_timeout"`
	Tags              []string `json:"tags"`
	ClientCertificate *Ref     `json:"client_certificate"`
	TLSVerify         *bool    `json:"tls_verify"`
	TLSVerifyDepth    *int     `json:"tls_verify_depth"`
	CACertificates    []string `json:"ca_certificates"`
	TLSSANs           *SANs    `json:"tls_sans,omitempty"`
	// TLSServerName is the SNI and the name to verify; "" uses the Host header.
	TLSServerName string `json:"tls_server_name,omitempty"`
	// HTTP2 makes an http or https service use HTTP/2.
	HTTP2     bool  `json:"http2,omitempty"`
	CreatedAt int64 `json:"created_at"`
	UpdatedAt int64 `json:"updated_at"`
	// WorkspaceID is "" for the default workspace, whose id data planes do not know.
	WorkspaceID string `json:"ws_id"`
}

// SANs are the subject alternative names that identify an upstream server besides its host.
type SANs struct {
	DNSNames []string `json:"dnsnames"`
	URIs     []string `json:"uris"`
}

// Scheme returns the protocol that the service is called with. A WebSocket starts as HTTP.
func (s *Service) Scheme() string {
	switch s.Protocol {
	case "ws":
		return "http"
	case "wss":
		return "https"
	}
	return s.Protocol
}

// Services is the kind "services": the upstream APIs that requests are proxied to.
var Services = &Def{
	New:     func() any { return new(Service) },
	Dropped: droppedFromService,
	Schema: schema.Describe(servicesDescriptions, &schema.Schema{
		Name:          "services",
		PrimaryKey:    []string{"id"},
		EndpointKey:   "name",
		Workspaceable: true,
		Fields: []schema.Field{
			withExplicitMinLength(schema.ID()),
			schema.CreatedAt(),
			schema.UpdatedAt(),
			withExplicitMinLength(schema.Name().Named("name").AsUnique()),
			{Name: "retries", Type: schema.Integer, Default: 5, Between: []float64{0, 32767}},
			withExplicitMinLength(schema.OneOf(schema.AllProtocols...).And("ws", "wss").Named("protocol").Defaults("http").AsRequired()),
			withExplicitMinLength(schema.Host().Named("host").AsRequired()),
			schema.Port().Named("port").Defaults(80).AsRequired(),
			withExplicitMinLength(schema.Path().Named("path")),
			serviceTimeout("connect_timeout"),
			serviceTimeout("write_timeout"),
			serviceTimeout("read_timeout"),
			schema.Tags(),
			schema.ForeignTo("certificates", "").Named("client_certificate"),
			{Name: "tls_verify", Type: schema.Boolean},
			{Name: "tls_verify_depth", Type: schema.Integer, Default: schema.Null, Between: []float64{0, 64}},
			schema.ArrayOf(schema.UUID()).Named("ca_certificates"),
			{Name: "enabled", Type: schema.Boolean, Default: true, Required: true},
			extraField(schema.RecordOf(
				schema.ArrayOf(schema.SNI()).Named("dnsnames").Described("DNS names."),
				schema.ArrayOf(schema.URL()).Named("uris").Described("URIs, such as SPIFFE IDs."),
			).Named("tls_sans"), "Subject alternative names that the upstream's certificate may have instead of the host."),
			extraField(schema.SNI().Named("tls_server_name"),
				"Server name to send (SNI) and to verify, instead of the Host header. With tls_sans, only those names are verified."),
			extraField(schema.Field{Name: "http2", Type: schema.Boolean},
				"Use HTTP/2 with the upstream: with prior knowledge (h2c) for http, by ALPN for https. Kong's http_version \"2\" sets it."),
		},
		Rules:     serviceRules,
		Transform: checkProtocolFields,
		Checks: []schema.EntityCheck{
			{Conditional: &schema.Conditional{
				If:        "protocol",
				IfMatch:   schema.Field{OneOf: []any{"tcp", "tls", "udp", "grpc", "grpcs"}},
				Then:      "path",
				ThenMatch: schema.Field{Eq: schema.Must(nil)},
			}},
			allowOnlyWithTLS("client_certificate"),
			allowOnlyWithTLS("tls_verify"),
			allowOnlyWithTLS("tls_verify_depth"),
			allowOnlyWithTLS("ca_certificates"),
		},
		Shorthands: []schema.Shorthand{
			{Field: schema.Field{Name: "url", Type: schema.String}, Expand: expandURL},
			{Field: schema.OneOf("1.1", "2").Named("http_version"), Expand: expandHTTPVersion},
		},
	}),
	Traits: trait.Entity{Additive: true},
}

// withExplicitMinLength sets LenMin to 1. That is already the default for strings, but Kong's /schemas
// shows it explicitly for some fields.
func withExplicitMinLength(f schema.Field) schema.Field { f.LenMin = new(1); return f }

func serviceTimeout(name string) schema.Field {
	return schema.Field{Name: name, Type: schema.Integer, Default: 60000, Between: []float64{1, 1<<31 - 2}}
}

func allowOnlyWithTLS(field string) schema.EntityCheck {
	return schema.EntityCheck{Conditional: &schema.Conditional{
		If:        "protocol",
		IfMatch:   schema.Field{NotOneOf: []any{"https", "tls"}, Check: rejectOtherTLS},
		Then:      field,
		ThenMatch: schema.Field{Eq: schema.Must(nil)},
	}}
}

// rejectOtherTLS extends rejectWSS to grpcs, on which Kong 3.9 does not allow TLS settings.
func rejectOtherTLS(protocol any) error {
	if protocol == "grpcs" {
		return errors.New("must not be grpcs")
	}
	return rejectWSS(protocol)
}

// rejectWSS is a field check that fails for the protocol wss. It has the effect of adding wss to a
// NotOneOf list, but does not change /schemas, which must equal Kong 3.9's.
func rejectWSS(protocol any) error {
	if protocol == "wss" {
		return errors.New("must not be wss")
	}
	return nil
}

// checkProtocolFields removes an empty tls_sans, and rejects the fields that the protocol cannot obey.
func checkProtocolFields(o schema.Object) error {
	sans, _ := o["tls_sans"].(schema.Object)
	if len(stringElements(sans["dnsnames"]))+len(stringElements(sans["uris"])) == 0 {
		delete(o, "tls_sans")
	}
	if o["http2"] == true && o["protocol"] != "http" && o["protocol"] != "https" {
		return schema.Violate("http2", "can only be set when 'protocol' is 'http' or 'https'")
	}
	switch o["protocol"] {
	case "https", "grpcs", "tls", "wss":
		return nil
	}
	for _, field := range []string{"tls_sans", "tls_server_name"} {
		if o[field] != nil {
			return schema.Violate(field, "can only be set when 'protocol' is 'https', 'grpcs', 'tls' or 'wss'")
		}
	}
	return nil
}

// expandHTTPVersion turns the http_version of Kong 3.17 into http2.
func expandHTTPVersion(version any) (schema.Object, error) {
	if version == "2" {
		return schema.Object{"http2": true}, nil
	}
	return schema.Object{"http2": nil}, nil
}

// expandURL splits a URL into protocol, host, port and path. Missing parts become null or their
// default.
func expandURL(v any) (schema.Object, error) {
	rest, ok := v.(string)
	if !ok {
		return schema.Object{}, nil
	}

	out := schema.Object{"protocol": nil, "host": nil, "path": nil}
	if i := strings.IndexByte(rest, ':'); i > 0 && isScheme(rest[:i]) {
		out["protocol"] = rest[:i]
		rest = rest[i+1:]
	}

	port := ""
	hasPort := false
	if after, ok := strings.CutPrefix(rest, "//"); ok {
		authority := after
		if i := strings.IndexAny(after, "/?#"); i >= 0 {
			authority = after[:i]
		}
		rest = after[len(authority):]
		if i := strings.LastIndexByte(authority, '@'); i >= 0 {
			authority = authority[i+1:]
		}
		if i := strings.LastIndexByte(authority, ':'); i > strings.LastIndexByte(authority, ']') {
			port = authority[i+1:]
			authority = authority[:i]
			hasPort = true
		}
		if host := strings.TrimSuffix(strings.TrimPrefix(authority, "["), "]"); host != "" {
			out["host"] = host
		}
	}

	if i := strings.IndexAny(rest, "#?;"); i >= 0 {
		rest = rest[:i]
	}
	if rest != "" {
		out["path"] = rest
	}

	if out["protocol"] == nil {
		out["protocol"] = "http"
		if port == "443" {
			out["protocol"] = "https"
		}
	}
	switch n, err := strconv.ParseInt(port, 10, 64); {
	case hasPort && err == nil:
		out["port"] = n
	case hasPort:
		out["port"] = port
	case out["protocol"] == "https", out["protocol"] == "wss":
		out["port"] = int64(443)
	default:
		out["port"] = int64(80)
	}
	return out, nil
}

// isScheme reports whether s can be the scheme of a URL.
func isScheme(s string) bool {
	for i, c := range s {
		alphanumeric := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
		innerPunctuation := i > 0 && strings.ContainsRune("+-.", c)
		if !alphanumeric && !innerPunctuation {
			return false
		}
	}
	return true
}
