package entity

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// RouteFilters is the field "filters" of a route or of a route's backend. All text in it is literal.
type RouteFilters struct {
	RequestHeaders  *HeaderFilter   `json:"request_headers"`
	ResponseHeaders *HeaderFilter   `json:"response_headers"`
	Rewrite         *RewriteFilter  `json:"rewrite"`
	Redirect        *RedirectFilter `json:"redirect"`
	IngressNginx    *NginxFilter    `json:"ingress_nginx,omitempty"`
	PreservePath    bool            `json:"preserve_path,omitempty"`
	ForwardHostPort bool            `json:"forward_host_port,omitempty"`
	// RewriteRedirects maps the Location and cookie paths of a response back to the client's URL. If it is nil, only
	// a redirect to the upstream's own host is mapped.
	RewriteRedirects *bool `json:"rewrite_redirects,omitempty"`
}

// HeaderFilter removes, then sets, then adds headers.
type HeaderFilter struct {
	Set    []HeaderValue `json:"set"`
	Add    []HeaderValue `json:"add"`
	Remove []string      `json:"remove"`
}

// HeaderValue is a header with one value.
type HeaderValue struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// RewriteFilter changes the Host header and the path of the upstream request. At most one of Path,
// Prefix and Regex is set.
type RewriteFilter struct {
	Host          string `json:"host"`
	Path          string `json:"path"`
	Prefix        string `json:"prefix"`
	ReplacePrefix string `json:"replace_prefix"`
	Regex         string `json:"regex"`
	Substitution  string `json:"substitution"`
}

// RedirectFilter responds with a redirect to the request's URL, with the parts that are set replaced.
type RedirectFilter struct {
	// StatusCode is 0 for 302.
	StatusCode    int    `json:"status_code"`
	Scheme        string `json:"scheme"`
	Host          string `json:"host"`
	Port          int    `json:"port"`
	Path          string `json:"path"`
	Prefix        string `json:"prefix"`
	ReplacePrefix string `json:"replace_prefix"`
}

func routeFiltersField(description string) schema.Field {
	f := schema.RecordOf(
		extraField(headerFilterField(true).Named("request_headers"), "Changes to the headers of the upstream request."),
		extraField(headerFilterField(false).Named("response_headers"), "Changes to the headers of the response."),
		extraField(rewriteFilterField(), "Changes to the host and path of the upstream request."),
		extraField(redirectFilterField(), "Respond with a redirect. Parts that are not set are the request's."),
		nginxFilterField(),
		extraField(schema.Field{Name: "preserve_path", Type: schema.Boolean}, "Forward the path as the client sent it, with its repeated slashes and escapes."),
		extraField(schema.Field{Name: "forward_host_port", Type: schema.Boolean}, "Keep the port of the client's Host header in X-Forwarded-Host."),
		extraField(
			schema.Field{Name: "rewrite_redirects", Type: schema.Boolean},
			"Map the upstream's redirects and cookie paths back to the client's host and path prefix. Unset, only redirects to the upstream's own host are mapped.",
		),
	).Named("filters")
	f.Checks = []schema.EntityCheck{{MutuallyExclusive: []string{"rewrite", "redirect"}}}
	return extraField(f, description)
}

func headerFilterField(request bool) schema.Field {
	name := schema.Field{Type: schema.String, Visibility: schema.Public, Check: func(v any) error {
		s, _ := v.(string)
		return checkFilterHeaderName(s, request)
	}}
	headers := schema.ArrayOf(schema.RecordOf(
		name.Named("name").AsRequired().Described("Name of the header."),
		schema.Field{Name: "value", Type: schema.String, Required: true, LenMin: new(0), Check: checkFilterHeaderValue, Description: "Value of the header."},
	))
	return schema.RecordOf(
		extraField(headers.Named("set"), "Headers that replace those of the same name."),
		extraField(headers.Named("add"), "Headers that are added to those of the same name."),
		extraField(schema.ArrayOf(name).Named("remove"), "Names of the headers to remove."),
	)
}

// framingHeaders delimit messages or control the connection, so only the gateway may set them.
var framingHeaders = []string{"connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"}

func checkFilterHeaderName(name string, request bool) error {
	isInvalid := func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c) }
	switch lower := strings.ToLower(name); {
	case strings.ContainsFunc(name, isInvalid):
		return fmt.Errorf("invalid header name %q", name)
	case slices.Contains(framingHeaders, lower), request && lower == "expect":
		return fmt.Errorf("cannot change the header '%s', which controls message framing or the connection", name)
	case request && lower == "host":
		return errors.New("cannot change the header 'Host' here: use 'rewrite.host'")
	}
	return nil
}

func checkFilterHeaderValue(v any) error {
	s, _ := v.(string)
	switch {
	case strings.ContainsFunc(s, func(c rune) bool { return (c < ' ' && c != '\t') || c == 0x7f }):
		return errors.New("must not contain line breaks or other control characters")
	case strings.Trim(s, " \t") != s:
		return errors.New("must not start or end with white space")
	}
	return nil
}

// pathFilterFields returns the fields that rewrites and redirects share.
func pathFilterFields() []schema.Field {
	path := schema.Path()
	path.MatchNone = nil // empty segments are allowed
	replacement := schema.Field{Name: "replace_prefix", Type: schema.String, Visibility: schema.Public, LenMin: new(0), Check: func(v any) error {
		if s, _ := v.(string); s != "" && s[0] != '/' {
			return errors.New("should be empty or start with: /")
		}
		return path.Check(v)
	}}
	return []schema.Field{
		extraField(path.Named("path"), "Replaces the whole path."),
		extraField(path.Named("prefix"), "Leading path segments that replace_prefix replaces."),
		extraField(replacement, "Replaces prefix."),
	}
}

// requireTogether is like MutuallyRequired, but counts an empty string as set.
func requireTogether(a, b string) schema.EntityCheck {
	return schema.EntityCheck{FuncName: a, Fields: []string{a, b}, RunWithMissing: true, Func: func(o schema.Object) error {
		if (o[a] == nil) != (o[b] == nil) {
			return fmt.Errorf("all or none of these fields must be set: '%s', '%s'", a, b)
		}
		return nil
	}}
}

func rewriteFilterField() schema.Field {
	f := schema.RecordOf(slices.Concat(
		[]schema.Field{extraField(schema.HostWithOptionalPort().Named("host"), "Replaces the Host header.")},
		pathFilterFields(),
		[]schema.Field{
			extraField(schema.ValidRegex().Named("regex").As(schema.Public),
				"If this regular expression matches the path, substitution replaces the whole path."),
			extraField(schema.Field{Name: "substitution", Type: schema.String, Visibility: schema.PublicURL, Check: checkSubstitution},
				"New path, with $1 to $9 for the groups of regex. It may end with a query string, which precedes the request's."),
		},
	)...).Named("rewrite")
	f.Checks = []schema.EntityCheck{
		{MutuallyExclusive: []string{"path", "prefix", "regex"}},
		requireTogether("prefix", "replace_prefix"),
		requireTogether("regex", "substitution"),
		{FuncName: "groups", Fields: []string{"regex", "substitution"}, Func: checkGroups},
	}
	return f
}

func checkGroups(rewrite schema.Object) error {
	re, err := schema.CompileRegex(schema.GetString(rewrite, "regex"))
	if err != nil {
		return err
	}
	for n := len(re.Names()); n <= 9; n++ {
		if strings.Contains(schema.GetString(rewrite, "substitution"), fmt.Sprint("$", n)) {
			return fmt.Errorf("'substitution' uses $%d, but 'regex' has no group %[1]d", n)
		}
	}
	return nil
}

func checkSubstitution(v any) error {
	s, _ := v.(string)
	if !strings.HasPrefix(s, "/") && !strings.HasPrefix(s, "$") {
		return errors.New("should start with / or a group such as $1")
	}
	for _, rest := range strings.Split(s, "$")[1:] {
		if rest == "" || rest[0] < '1' || rest[0] > '9' {
			return errors.New("expected a group number from 1 to 9 after each $")
		}
	}
	return schema.Path().Check(strings.Replace(s, "?", "/", 1))
}

func redirectFilterField() schema.Field {
	f := schema.RecordOf(append([]schema.Field{
		extraField(schema.Field{Name: "status_code", Type: schema.Integer, OneOf: []any{301, 302, 303, 307, 308}},
			"Status of the response. The default is 302."),
		extraField(schema.OneOf("http", "https").Named("scheme"), "Replaces the scheme."),
		extraField(schema.Host().Named("host"), "Replaces the host."),
		extraField(schema.Field{Name: "port", Type: schema.Integer, Between: []float64{1, 65535}},
			"Replaces the port. If scheme is set, the default is that scheme's port."),
	}, pathFilterFields()...)...).Named("redirect")
	f.Checks = []schema.EntityCheck{
		{AtLeastOneOf: []string{"status_code", "scheme", "host", "port", "path", "prefix"}},
		{MutuallyExclusive: []string{"path", "prefix"}},
		requireTogether("prefix", "replace_prefix"),
	}
	return f
}

// httpOnlyRouteFields returns the route fields that apply to requests, and that stream routes refuse.
func httpOnlyRouteFields() []schema.Field {
	return []schema.Field{
		routeFiltersField("Changes to the route's requests and responses."),
		extraField(schema.Timeout().Named("request_timeout").Defaults(0),
			"Time limit for the whole request, including retries and the response body, in milliseconds. 0 means none."),
		extraField(schema.Timeout().Named("try_timeout").Defaults(0),
			"Time limit for one upstream try, from connecting to the end of the response, in milliseconds. 0 means none."),
	}
}

// checkPreservePath returns an error if a route would both preserve its path and strip it.
func checkPreservePath(route schema.Object) error {
	preserves, _ := schema.Get(route, "filters.preserve_path").(bool)
	strips, _ := route["strip_path"].(bool)
	if preserves && strips {
		return schema.Violate("strip_path", "must be false when 'filters.preserve_path' is true")
	}
	return nil
}

// refuseHTTPOnlyFields returns an error if a stream route has one of httpOnlyRouteFields. It is not an
// entity check, because /schemas lists those.
func refuseHTTPOnlyFields(route schema.Object) error {
	protocols := stringElements(route["protocols"])
	if !slices.ContainsFunc(protocols, func(p string) bool { return p == "tcp" || p == "udp" || strings.HasPrefix(p, "tls") }) {
		return nil
	}
	for _, name := range []string{"filters", "request_timeout", "try_timeout"} {
		if route[name] != nil {
			return schema.Violate(name, "cannot set '"+name+"' when 'protocols' is 'tcp', 'tls', 'tls_passthrough' or 'udp'")
		}
	}
	return nil
}
