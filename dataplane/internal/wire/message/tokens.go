package message

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// NextToken returns the first element of a comma-separated list, without its parameters, and the rest
// of the list. token is "" at the end of the list.
func NextToken(list string) (token, rest string) {
	for list != "" {
		token, list, _ = strings.Cut(list, ",")
		token, _, _ = strings.Cut(token, ";")
		token = trimOWS(token)
		if token != "" {
			return token, list
		}
	}
	return "", ""
}

// HasToken reports whether a comma-separated list contains token, ignoring case.
func HasToken(list, token string) bool {
	for {
		var t string
		t, list = NextToken(list)
		if t == "" {
			return false
		}
		if pdk.EqualFold(t, token) {
			return true
		}
	}
}

// HopByHop reports whether a header is always hop-by-hop, regardless of what Connection lists. It
// excludes Trailer, TE and Upgrade, which the proxy handles itself.
func HopByHop(name string) bool {
	switch len(name) {
	case 10:
		return pdk.EqualFold(name, "Connection") || pdk.EqualFold(name, "Keep-Alive")
	case 16:
		return pdk.EqualFold(name, "Proxy-Connection")
	case 17:
		return pdk.EqualFold(name, "Transfer-Encoding")
	}
	return false
}

// IsForbiddenTrailer reports whether a field is not allowed in a trailer section. That covers framing,
// routing, authentication, request modifiers, response controls and content format (RFC 9110, 6.5.1).
func IsForbiddenTrailer(name string) bool {
	name = strings.ToLower(name)
	switch name {
	case "host", "content-length", "transfer-encoding", "connection", "keep-alive", "proxy-connection", "te", "trailer",
		"upgrade", "expect", "max-forwards", "content-encoding", "content-type", "content-range", "cache-control",
		"authorization", "proxy-authorization", "proxy-authenticate", "www-authenticate", "cookie", "set-cookie",
		"range", "location", "age", "expires", "date", "vary", "retry-after", "pragma", "warning", "http2-settings":
		return true
	}
	return strings.HasPrefix(name, "if-")
}

// IsForbiddenRequestTrailer reports whether a client's trailer field must be dropped because an
// upstream could treat it as a header. That applies to names that upstreams trust, and to each spelling of
// a header that the request's headers h have, or that was removed from them.
func IsForbiddenRequestTrailer(name string, h *pdk.Header) bool {
	if IsForbiddenTrailer(name) || IsIdentityHeader(name) || pdk.SenderOf(name) != pdk.AnySender || h.IsEdited(name) {
		return true
	}
	return slices.ContainsFunc(h.Fields(), func(f pdk.Field) bool { return pdk.SameHeaderName(f.Name, name) })
}

// IsIdentityHeader reports whether gateways use the named header to describe a client to upstreams.
func IsIdentityHeader(name string) bool {
	for _, known := range identityPrefixes {
		if len(name) >= len(known) && pdk.SameHeaderName(name[:len(known)], known) {
			return true
		}
	}
	return false
}

// identityPrefixes are the name prefixes of headers that gateways and plugins use to describe a client,
// and that upstreams trust.
var identityPrefixes = []string{
	"x-forwarded", "forwarded", "x-real-ip", "via", "x-consumer", "x-credential", "x-anonymous-consumer", "x-authenticated",
	"x-kong-", "x-sluice-", "x-user", "x-client-", "x-ssl-", "x-original-", "x-rewrite-", "x-http-method", "true-client-ip", "proxy",
	"origin", "referer", "sec-", "apikey", "x-api-key",
}
