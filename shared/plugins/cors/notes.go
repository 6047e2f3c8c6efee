package cors

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const noteNoOrigin = "headers withheld: the request has no Origin header"

// describeOrigin explains an Access-Control-Allow-Origin value, which is "" if none is sent.
func describeOrigin(x *pdk.Exchange, allowed string) string {
	requested := x.Request.Header.Get("Origin")
	switch {
	case allowed == "*":
		return "any origin is allowed"
	case requested == "" && allowed == "":
		return noteNoOrigin
	case requested == "":
		return "the request has no Origin header"
	case allowed == "":
		return "headers withheld: the Origin is not in origins"
	case allowed != requested:
		return "browsers will refuse the response: the Origin differs from the entry in origins"
	}
	return "the Origin is in origins"
}

// notePreflight notes why a browser would not send the request that a preflight request announces.
func (p *plugin) notePreflight(x *pdk.Exchange) {
	if !x.KeepsNotes() {
		return
	}
	h := &x.Request.Header
	allowed := strings.Split("GET,HEAD,POST,"+p.methods, ",") // browsers always allow the first three
	if !p.AllowRequestedMethod && !slices.Contains(allowed, h.Get("Access-Control-Request-Method")) {
		x.Note("the requested method is not in methods")
	}
	if p.headers == "" || p.headers == "*" {
		return
	}
	names := func(list string) []string { return strings.Fields(strings.ToLower(strings.ReplaceAll(list, ",", " "))) }
	allowed = names(p.headers)
	if slices.ContainsFunc(names(h.Get("Access-Control-Request-Headers")), func(name string) bool { return !slices.Contains(allowed, name) }) {
		x.Note("a requested header is not in headers")
	}
}
