package nginx

import (
	"cmp"
	"encoding/json"
	"regexp"

	networkingv1 "k8s.io/api/networking/v1"
)

// SessionCookie returns the name of an Ingress's affinity cookie, or "" if it has none.
func SessionCookie(ing *networkingv1.Ingress) string {
	if annotation(ing, "affinity") != "cookie" {
		return ""
	}
	return cmp.Or(annotation(ing, "session-cookie-name"), "INGRESSCOOKIE")
}

var literalSegments = regexp.MustCompile(`^((?:/[\w.~-]+)+)(?:$|\(?[/$]|\(\.\*)`)

// CookiePath returns the leading literal segments of a path or regular expression, or "" for the root.
func CookiePath(path string) string {
	if match := literalSegments.FindStringSubmatch(path); match != nil {
		return match[1]
	}
	return ""
}

// WithCookiePath gives the JSON fields of a sticky upstream a cookie path, unless they have one.
func WithCookiePath(upstream, path string) string {
	fields := map[string]string{"sticky_sessions_cookie_path": path}
	_ = json.Unmarshal([]byte(upstream), &fields) // backendOptions encoded only strings
	text, _ := json.Marshal(fields)
	return string(text)
}
