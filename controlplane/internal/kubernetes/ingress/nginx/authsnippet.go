package nginx

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// authHeaders holds the headers that forward-auth always sends, by their value.
var authHeaders = map[string][]string{
	"$request_method":             {"x-forwarded-method", "x-original-method"},
	"$scheme":                     {"x-forwarded-proto"},
	"$host":                       {"x-forwarded-host"},
	"$request_uri":                {"x-forwarded-uri", "x-original-uri"},
	"$remote_addr":                {"x-forwarded-for", "x-real-ip"},
	"$scheme://$host$request_uri": {"x-original-url", "x-auth-request-redirect"},
	"":                            {"content-length"},
}

var authSynonyms = strings.NewReplacer("$http_host", "$host", "$best_http_host", "$host", "$pass_access_scheme", "$scheme")

// isSentToAuth reports whether the auth server gets a header with this value anyway.
func isSentToAuth(name, value string) bool {
	name = strings.ToLower(name)
	if name == "authorization" || name == "cookie" {
		return value == "$http_"+name
	}
	return slices.Contains(authHeaders[authSynonyms.Replace(strings.TrimSpace(value))], name)
}

// authSnippet passes the headers of auth-snippet to addHeader.
func (r *reader) authSnippet(addHeader func(annotation, name, value string)) {
	for _, d := range r.snippet("auth-snippet") {
		switch {
		case d.Name == "proxy_set_header" && len(d.Args) == 2:
			addHeader("auth-snippet", d.Args[0], d.Args[1])
		case d.Name == "proxy_pass_request_body" && slices.Equal(d.Args, []string{"off"}):
		default:
			r.refuse("auth-snippet", "directive %s: is not supported", d.Name)
		}
	}
}

// copyAuthHeaders makes forward-auth copy the headers that auth_request_set reads, which also removes those
// that a client has forged. It passes cookies on by itself.
func (r *reader) copyAuthHeaders(list []directive) {
	for i, d := range list {
		if d.Name != "auth_request_set" || len(d.Args) != 2 {
			continue
		}
		name, isHeader := strings.CutPrefix(d.Args[1], "$upstream_http_")
		name = pdk.Hyphenate(name)
		isName := func(other string) bool { return strings.EqualFold(name, other) }
		switch {
		case annotation(r.ing, "auth-url") == "", isName("Set-Cookie"):
			list[i] = withoutAuth(d)
		case isHeader && !slices.ContainsFunc(r.list("auth-response-headers", ""), isName):
			r.override("auth-response-headers", strings.Join(append(r.list("auth-response-headers", ""), name), ","))
		}
	}
}

// withoutAuth makes the variable of an auth_request_set empty.
func withoutAuth(d directive) directive {
	if d.Name == "auth_request_set" && len(d.Args) == 2 {
		return newDirective("set", d.Args[0], "")
	}
	return d
}
