package pdk

import "strings"

// AddSessionCookie adds a Set-Cookie header that starts, renews or ends a login, and marks the response as personal.
//
// For bundled plugins.
func (r *Response) AddSessionCookie(line string) {
	r.Header.Add("Set-Cookie", line)
	r.Personal = true
}

// ForbidSharing keeps a personal response out of shared caches. For example, "public, max-age=3600" becomes
// "private, max-age=3600". The host calls it last, so that no transformer or filter can undo it.
//
// For the host.
func (x *Exchange) ForbidSharing() {
	if !x.Response.Personal {
		return
	}

	h := &x.Response.Header
	h.DelFunc(func(f *Field) bool { return overridesCacheControl(f.Name) })
	x.replaceDirectives("Cache-Control", "private", "public", "s-maxage")
	if h.Has("Surrogate-Control") { // it can also ask for ESI processing, which must stay
		x.replaceDirectives("Surrogate-Control", "no-store", "max-age")
	}
}

// overridesCacheControl reports whether a CDN or nginx obeys a header in place of Cache-Control. Most such
// names follow RFC 9213, as CDN-Cache-Control does.
func overridesCacheControl(name string) bool {
	const suffix = "-Cache-Control"
	targeted := len(name) > len(suffix) && EqualFold(name[len(name)-len(suffix):], suffix)
	return targeted || EqualFold(name, "Edge-Control") || EqualFold(name, "X-Accel-Expires")
}

// replaceDirectives starts a response header with the directive first, and removes the dropped ones.
func (x *Exchange) replaceDirectives(header, first string, dropped ...string) {
	h := &x.Response.Header
	var lines [4]string
	value := first
	for _, line := range h.Values(lines[:0], header) {
		for line != "" {
			var directive string
			directive, line = cutDirective(line)
			// private="Set-Cookie" is dropped too, because it lets a cache share the rest of the response.
			if directive != "" && !isDirective(directive, first) && !isDirective(directive, dropped...) {
				value = x.Text.Concat(value, ", ", directive)
			}
		}
	}
	h.Set(header, value)
}

// cutDirective cuts a list at its first comma outside quotes.
func cutDirective(list string) (directive, rest string) {
	quoted := false
	for i := range len(list) {
		switch {
		case list[i] == '"':
			quoted = !quoted
		case list[i] == ',' && !quoted:
			return strings.TrimSpace(list[:i]), list[i+1:]
		}
	}
	return strings.TrimSpace(list), ""
}

func isDirective(directive string, names ...string) bool {
	name, _, _ := strings.Cut(directive, "=")
	for _, n := range names {
		if EqualFold(name, n) {
			return true
		}
	}
	return false
}
