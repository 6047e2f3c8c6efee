package routing

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxMethods is the most methods that a request may have, with its overrides.
const maxMethods = 4

// appendMethods appends the request's method, and those with which frameworks such as Rails and Symfony let a header
// or the query replace it. It reports whether those are all.
func appendMethods(methods []string, x *pdk.Exchange) ([]string, bool) {
	q := &x.Request
	methods = append(methods, q.Method)
	for _, f := range q.Header.Fields() {
		if isOverrideHeader(f.Name) {
			methods = appendOverrides(methods, f.Value)
		}
	}
	for arg, rest, ok := pdk.NextArg(q.RawQuery); ok; arg, rest, ok = pdk.NextArg(rest) {
		if isOverrideArgument(&x.Text, arg.Name) {
			methods = appendOverrides(methods, pdk.Unescape(&x.Text, arg.Value))
		}
	}
	return methods, len(methods) <= maxMethods
}

// hasOtherMethods reports whether a backend could take the request for one with another method.
func hasOtherMethods(x *pdk.Exchange) bool {
	methods, _ := appendMethods(make([]string, 0, 2), x)
	return len(methods) > 1 || x.Request.Method == http.MethodHead
}

func appendOverrides(methods []string, list string) []string {
	for item := range strings.SplitSeq(list, ",") {
		method := strings.ToUpper(strings.TrimSpace(item))
		if method != "" && len(methods) <= maxMethods && !slices.Contains(methods, method) {
			methods = append(methods, method)
		}
	}
	return methods
}

// isOverrideHeader also takes underscores for hyphens, as CGI's variables do.
func isOverrideHeader(name string) bool {
	for _, known := range [...]string{"X-HTTP-Method-Override", "X-HTTP-Method", "X-Method-Override"} {
		if len(name) == len(known) && name[0]|0x20 == 'x' && pdk.EqualFold(pdk.Hyphenate(name), known) {
			return true
		}
	}
	return false
}

// isOverrideArgument reports whether an escaped name is "_method". PHP also reads ".method" as that, and skips leading spaces.
func isOverrideArgument(t *pdk.Arena, escaped string) bool {
	if len(escaped) < len("_method") {
		return false
	}
	name := strings.TrimLeft(pdk.Unescape(t, escaped), " ")
	return name == "_method" || name == ".method"
}
