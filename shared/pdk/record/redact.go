package record

import (
	"math"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Redacted stands for a secret in logs; see [pdk.Secrets]. The functions that put it there return their input, and do
// not allocate, if that has no secret.
//
// For bundled plugins.
const Redacted = "REDACTED"

// MinEmbeddedSecret is the length, in bytes, from which a secret value is also found inside a longer text.
//
// For bundled plugins.
const MinEmbeddedSecret = 8

const (
	// minAuthorizationCode tells an OAuth code, which must resist guessing, from other arguments named "code", such as a country's.
	minAuthorizationCode = 16
	// maxNestedURLs is how many URLs inside one another's arguments are searched.
	maxNestedURLs = 3
)

// RedactHeader returns the value of a request or response header as logs may show it.
//
// For bundled plugins.
func RedactHeader(x *pdk.Exchange, name, value string) string {
	if x.Secrets.IsHeader(name) {
		return Redacted
	}
	return RedactValues(x, RedactURL(x, value))
}

// RedactValues masks the exchange's secret values in a text.
//
// For bundled plugins.
func RedactValues(x *pdk.Exchange, text string) string {
	for _, secret := range x.Secrets.Values() {
		switch {
		case len(text) < len(secret):
		case text == secret:
			return Redacted
		case len(secret) >= MinEmbeddedSecret && strings.Contains(text, secret):
			text = strings.ReplaceAll(text, secret, Redacted)
		}
	}
	return text
}

// shortestSecret returns the length below which RedactValues changes no text.
func shortestSecret(x *pdk.Exchange) int {
	shortest := math.MaxInt
	for _, secret := range x.Secrets.Values() {
		shortest = min(shortest, len(secret))
	}
	return shortest
}

// RedactUpstreamPath masks the secrets that plugins have put into the path of the upstream request.
//
// For bundled plugins.
func RedactUpstreamPath(x *pdk.Exchange) string {
	path := RedactURL(x, x.Upstream.Path) // Lua can append a query
	if len(path) < shortestSecret(x) || strings.HasSuffix(x.Request.RawPath, path) {
		return path
	}
	return redactParts(x, path, "/", func(segment string) string { return redactEscaped(x, segment) })
}

// RedactURL masks the secret arguments in the query and the fragment of a URL, or of a text that ends with one.
//
// For bundled plugins.
func RedactURL(x *pdk.Exchange, text string) string {
	if strings.IndexByte(text, '=') < 0 {
		return text
	}
	return redactURL(x, text, 0)
}

func redactURL(x *pdk.Exchange, text string, depth int) string {
	if strings.IndexByte(text, '?') < 0 && strings.IndexByte(text, '#') < 0 { // faster than IndexAny
		return text
	}
	start := strings.IndexAny(text, "?#") + 1
	masked := redactQuery(x, text[start:], depth)
	if masked == text[start:] {
		return text
	}
	return x.Text.Concat(text[:start], masked)
}

// RedactQuery masks the secret arguments of a query string.
//
// For bundled plugins.
func RedactQuery(x *pdk.Exchange, query string) string {
	if query == "" {
		return ""
	}
	return redactQuery(x, query, 0)
}

func redactQuery(x *pdk.Exchange, query string, depth int) string {
	if x.Secrets.IsEmpty() {
		return query
	}

	// The client's own query is masked only by names. Otherwise it could hide any argument, by also sending that as its key.
	byValue := x.Secrets.Inherited || query != x.Request.RawQuery
	return redactParts(x, query, "&", func(arg string) string {
		name, value, _ := strings.Cut(arg, "=")
		masked := value
		switch {
		case value == "":
		case isSecretArgument(x, name, value), hasSecretURL(x, value, depth):
			masked = Redacted
		case byValue:
			masked = redactEscaped(x, value)
		}
		if masked == value {
			return arg
		}
		return x.Text.Concat(name, "=", masked)
	})
}

func isSecretArgument(x *pdk.Exchange, name, value string) bool {
	start := len(name)
	for start > 0 && name[start-1] != '?' && name[start-1] != '#' { // as in #/page?key=
		start--
	}
	name = name[start:]
	name = pdk.Unescape(&x.Text, name)
	return x.Secrets.IsArgument(name) && !isOrdinaryCode(name, value)
}

func isOrdinaryCode(name, value string) bool {
	return name == "code" && len(value) < minAuthorizationCode
}

// hasSecretURL reports whether an argument's value is a URL with a secret, as in the redirect to a login page.
func hasSecretURL(x *pdk.Exchange, value string, depth int) bool {
	mayHaveArguments := strings.IndexByte(value, '=') >= 0 || strings.IndexByte(value, '%') >= 0
	if !mayHaveArguments || depth == maxNestedURLs {
		return false
	}
	url := pdk.Unescape(&x.Text, value)
	return redactURL(x, url, depth+1) != url
}

// redactEscaped is RedactValues for a part of a URL, which may have a secret in any escaping.
func redactEscaped(x *pdk.Exchange, part string) string {
	if len(part) < shortestSecret(x) {
		return part
	}
	part = RedactValues(x, part)
	plain := pdk.Unescape(&x.Text, part)
	if plain != part && RedactValues(x, plain) != plain {
		return Redacted
	}
	return part
}

// redactParts applies redact to each part of a text, and builds a new text only if that changes one.
func redactParts(x *pdk.Exchange, text, separator string, redact func(part string) string) string {
	b := make([]byte, 0, 256)
	copied := 0
	start := 0
	for part := range strings.SplitSeq(text, separator) {
		if masked := redact(part); masked != part {
			b = append(b, text[copied:start]...)
			b = append(b, masked...)
			copied = start + len(part)
		}
		start += len(part) + len(separator)
	}
	if copied == 0 {
		return text
	}
	return x.Text.CopyBytes(append(b, text[copied:]...))
}
