// Package cors implements the cors plugin, which adds Cross-Origin Resource Sharing headers to
// responses and handles preflight requests.
package cors

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the cors plugin.
var Plugin = &pdk.Plugin{
	Name:     "cors",
	Priority: 2000,
	Role:     pdk.RoleAuthorization,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind, NoGuard: true, AnswersPreflights: true},
}

var methods = []string{"GET", "HEAD", "PUT", "PATCH", "POST", "DELETE", "OPTIONS", "TRACE", "CONNECT"}

// methodField also allows QUERY, which Kong's list and the default lack.
func methodField() schema.Field {
	f := schema.OneOf(methods...)
	f.OneOfExtra = []any{"QUERY"}
	return f
}

func allMethods() []any {
	out := make([]any, len(methods))
	for i, m := range methods {
		out[i] = m
	}
	return out
}

var pluginSchema = &schema.Schema{
	Name: "cors",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.ArrayOf(schema.Field{Type: schema.String, RegexSize: schema.RegexSize, Check: checkOrigin, CheckName: "origin"}).Named("origins").
				Described("Origins whose scripts may read responses: *, exact values with scheme and port, or regular expressions that match in full. Unset allows any, without credentials."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("headers").
				Described("Request headers that preflight responses allow. Unset or * allows all that the browser asks for."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("exposed_headers").Described("Response headers that scripts may read."),
			schema.ArrayOf(methodField()).Named("methods").Defaults(allMethods()).
				Described("Methods that preflight responses allow. Browsers always allow GET, HEAD and POST, and the plugin refuses no method."),
			schema.Field{Name: "max_age", Type: schema.Number}.Described("Seconds for which browsers may cache a preflight response."),
			schema.Field{Name: "credentials", Type: schema.Boolean, Default: false, Required: true}.
				Described("Let the sites in origins send cookies and read the responses. With *, that is every site."),
			schema.Field{Name: "private_network", Type: schema.Boolean, Default: false, Required: true}.
				Described("Allow private network access from public sites."),
			schema.Field{Name: "preflight_continue", Type: schema.Boolean, Default: false, Required: true}.
				Described("Pass preflight requests on to later plugins and the upstream, which must then set the CORS headers."),
			schema.Field{Name: "allow_origin_absent", Type: schema.Boolean, Default: true}.AsExtra().
				Described("Whether requests without an Origin header get CORS headers."),
			schema.Field{Name: "allow_requested_method", Type: schema.Boolean}.AsExtra().
				Described("Allow the method that a preflight request asks for, in place of methods."),
			schema.Field{Name: "preflight_exposed_headers", Type: schema.Boolean}.AsExtra().Described("Send exposed_headers in preflight responses too."),
			schema.Field{Name: "ingress_nginx", Type: schema.Boolean}.AsExtra().
				Described("Respond to allowed origins as ingress-nginx does: all headers on every response, 204 to every OPTIONS request, and * even with credentials."),
		).With(schema.Public, "origins headers exposed_headers"),
	},
}

func checkOrigin(v any) error {
	text, _ := v.(string)
	if text == "*" {
		return nil
	}
	if _, err := schema.CompileRegex(text); err != nil {
		return fmt.Errorf("'%s' is not a valid regex", text)
	}
	return nil
}

type config struct {
	Origins           []string `json:"origins"`
	Headers           []string `json:"headers"`
	ExposedHeaders    []string `json:"exposed_headers"`
	Methods           []string `json:"methods"`
	MaxAge            *float64 `json:"max_age"`
	Credentials       bool     `json:"credentials"`
	PrivateNetwork    bool     `json:"private_network"`
	PreflightContinue bool     `json:"preflight_continue"`
	AllowOriginAbsent bool     `json:"allow_origin_absent"`

	AllowRequestedMethod    bool `json:"allow_requested_method"`
	PreflightExposedHeaders bool `json:"preflight_exposed_headers"`
	IngressNginx            bool `json:"ingress_nginx"`
}

// origin is one entry of config.origins.
type origin struct {
	// text is the literal origin without the scheme's default port.
	text  string
	regex *schema.Regex // anchored at both ends; nil for a literal origin
	// hostOnly is set for a regex without a colon, which is matched against the host alone.
	hostOnly bool
}

// matches reports whether s matches the origin. A regex that exceeds its backtracking limit does not
// match.
func (o origin) matches(s string) bool {
	if o.regex == nil {
		return s == o.text
	}
	ok, err := o.regex.Test(s, nil)
	return err == nil && ok
}

func (o origin) requiredLiterals() []literal.Clause {
	if o.regex == nil {
		return []literal.Clause{{literal.Exact(o.text)}}
	}
	return literal.RequiredBy(o.regex)
}

type plugin struct {
	config
	allowAll                          bool // origins is empty or just "*"
	hasWildcard                       bool // origins includes "*"
	allowsCredentials                 bool // credentials is set, and origins says for whom
	exposesAll                        bool // exposed_headers includes "*", which must be spelled out
	origins                           literal.Filter[origin]
	single                            string // the only origin, if it is a literal
	exposed, headers, methods, maxAge string
}

func build(_ pdk.Env, c config) (pdk.Phases, error) {
	onlyWildcard := len(c.Origins) == 1 && c.Origins[0] == "*"
	p := &plugin{
		config:   c,
		allowAll: len(c.Origins) == 0 || onlyWildcard,
		exposed:  strings.Join(c.ExposedHeaders, ","),
		headers:  strings.Join(c.Headers, ","),
		methods:  strings.Join(c.Methods, ","),
	}
	if c.Credentials && !c.IngressNginx {
		p.allowsCredentials = len(c.Origins) > 0
		// With credentials, browsers take * for the name of a header.
		p.exposesAll = p.allowsCredentials && slices.Contains(c.ExposedHeaders, "*")
		if slices.Contains(c.Headers, "*") {
			p.headers = ""
		}
	}
	if c.Methods == nil {
		p.methods = strings.Join(methods, ",")
	}
	if c.MaxAge != nil {
		p.maxAge = strconv.FormatFloat(*c.MaxAge, 'f', -1, 64)
	}

	var origins []origin
	for _, text := range c.Origins {
		if text == "*" {
			p.hasWildcard = true
			continue
		}
		if isLiteral(text) {
			full, _ := normalizeOrigin(text)
			origins = append(origins, origin{text: full})
			continue
		}
		r, err := schema.CompileRegex("^(?:" + text + ")$")
		if err != nil {
			return pdk.Phases{}, schema.Violate("config.origins", "'"+text+"' is not a valid regex")
		}
		origins = append(origins, origin{regex: r, hostOnly: !strings.Contains(text, ":")})
	}

	p.origins = literal.NewFilter(origins, origin.requiredLiterals)
	if len(c.Origins) == 1 && len(origins) == 1 && origins[0].regex == nil {
		p.single = c.Origins[0]
	}

	if c.IngressNginx {
		p.methods = strings.ReplaceAll(p.methods, ",", ", ")
		return pdk.Phases{Access: p.nginxAccess, HeaderFilter: p.nginxHeaderFilter}, nil
	}
	return pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter}, nil
}

// isLiteral reports whether an entry of config.origins is a literal and not a regex.
func isLiteral(text string) bool {
	punctuation := ".:/-"
	if strings.Contains(text, "://") {
		punctuation += "_" // as a regex, the dots of https://my_app.example.com would match other sites
	}
	for i := 0; i < len(text); i++ {
		c := text[i]
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z' // 0x20 makes a letter lower case
		isDigit := '0' <= c && c <= '9'
		if !isLetter && !isDigit && strings.IndexByte(punctuation, c) < 0 {
			return false
		}
	}
	return true
}

// access responds to preflight requests.
func (p *plugin) access(x *pdk.Exchange) error {
	if !x.Request.IsCORSPreflight() {
		return nil
	}
	if p.PreflightContinue {
		x.Note("headers withheld: preflight_continue leaves the preflight request to the upstream")
		return nil
	}

	p.notePreflight(x)
	p.setOriginHeaders(x)

	q := &x.Request
	h := &x.Response.Header
	if p.headers != "" {
		h.Set("Access-Control-Allow-Headers", p.headers)
	} else if requested := q.Header.Get("Access-Control-Request-Headers"); requested != "" {
		h.Set("Access-Control-Allow-Headers", requested)
	}
	if p.AllowRequestedMethod {
		h.Set("Access-Control-Allow-Methods", q.Header.Get("Access-Control-Request-Method"))
	} else {
		h.Set("Access-Control-Allow-Methods", p.methods)
	}

	if p.PreflightExposedHeaders && p.exposed != "" {
		h.Set("Access-Control-Expose-Headers", p.exposed)
	}
	if p.maxAge != "" {
		h.Set("Access-Control-Max-Age", p.maxAge)
	}
	if p.PrivateNetwork && q.Header.Get("Access-Control-Request-Private-Network") == "true" {
		h.Set("Access-Control-Allow-Private-Network", "true")
	}

	return x.ExitBody(200, "", []byte{})
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	if x.Request.IsCORSPreflight() {
		return nil // the access phase or the upstream has already set the CORS headers
	}
	if !p.AllowOriginAbsent && x.Request.Header.Get("Origin") == "" {
		x.Note(noteNoOrigin)
		addVary(&x.Response.Header)
		return nil
	}
	p.setOriginHeaders(x)
	switch h := &x.Response.Header; {
	case p.exposesAll:
		h.Set("Access-Control-Expose-Headers", p.allHeaderNames(x))
	case p.exposed != "":
		h.Set("Access-Control-Expose-Headers", p.exposed)
	}
	return nil
}

// allHeaderNames lists the names of the response's headers, and then exposed_headers, for those that are added later.
func (p *plugin) allHeaderNames(x *pdk.Exchange) string {
	b := x.Text.Reserve(512)
	for _, f := range x.Response.Header.Fields() {
		b = append(append(b, f.Name...), ',')
	}
	return x.Text.Commit(append(b, p.exposed...))
}

// setOriginHeaders sets Access-Control-Allow-Origin and Access-Control-Allow-Credentials.
func (p *plugin) setOriginHeaders(x *pdk.Exchange) {
	h := &x.Response.Header
	requested := x.Request.Header.Get("Origin")
	all := p.setAllowOrigin(x, requested)
	if x.KeepsNotes() {
		x.Note(describeOrigin(x, h.Get("Access-Control-Allow-Origin")))
	}
	if !p.allowsCredentials {
		if p.Credentials {
			x.Note("credentials withheld: list the sites that may send them in origins")
		}
		return
	}

	switch {
	case !all:
		h.Set("Access-Control-Allow-Credentials", "true")
	case requested != "":
		// Browsers reject "*" together with credentials.
		addVary(h)
		h.Set("Access-Control-Allow-Origin", requested)
		h.Set("Access-Control-Allow-Credentials", "true")
	}
}

// setAllowOrigin sets Access-Control-Allow-Origin and reports whether its value is "*".
func (p *plugin) setAllowOrigin(x *pdk.Exchange, requested string) (all bool) {
	const name = "Access-Control-Allow-Origin"
	h := &x.Response.Header
	if p.allowAll {
		h.Set(name, "*")
		return true
	}

	addVary(h)
	switch {
	case p.single != "":
		h.Set(name, p.single)
	case requested == "":
		h.Del(name)
	case p.hasWildcard:
		h.Set(name, "*")
		return true
	default:
		if found := p.matchOrigin(requested); found != "" {
			h.Set(name, found)
		} else {
			h.Del(name)
		}
	}

	return false
}

func addVary(h *pdk.Header) {
	if !h.Has("Vary") {
		h.Add("Vary", "Origin")
		return
	}
	for _, v := range h.Values(nil, "Vary") {
		for part := range strings.SplitSeq(v, ",") {
			part = strings.TrimSpace(part)
			if part == "*" || pdk.EqualFold(part, "Origin") {
				return
			}
		}
	}
	h.Add("Vary", "Origin")
}

// matchOrigin returns the normalized origin if it is allowed, and "" otherwise.
func (p *plugin) matchOrigin(requested string) string {
	full, host := normalizeOrigin(requested)
	if p.origins.ContainsFunc(full, func(o origin) bool { return !o.hostOnly && o.matches(full) }) {
		return full
	}
	if p.origins.ContainsFunc(host, func(o origin) bool { return o.hostOnly && o.matches(host) }) {
		return full
	}
	return ""
}

// normalizeOrigin returns the origin without the scheme's default port, and its host. Both are
// substrings of origin.
func normalizeOrigin(origin string) (full, host string) {
	scheme, rest, ok := strings.Cut(origin, "://")
	if !ok {
		return origin, origin
	}
	authority, _, _ := strings.Cut(rest, "/")
	host = authority
	port := ""
	if i := strings.LastIndexByte(authority, ':'); i >= 0 && !strings.HasSuffix(authority, "]") {
		host = authority[:i]
		port = authority[i+1:]
	}
	end := len(scheme) + len("://") + len(authority)
	isHTTPDefault := scheme == "http" && port == "80"
	isHTTPSDefault := scheme == "https" && port == "443"
	if isHTTPDefault || isHTTPSDefault {
		end -= len(port) + 1
	}
	return origin[:end], host
}
