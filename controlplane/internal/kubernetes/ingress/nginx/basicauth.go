package nginx

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// shareCredentials lets the auth server see the Authorization header of basic authentication. The backend
// still does not get it.
func (r *reader) shareCredentials(s *Settings, basic, external graph.Entity) {
	if r.ing.Annotations[kong.Prefix+"rewrite"] != "" { // it cannot be combined with a filter
		return
	}
	basic.Fields["config"].(schema.Object)["hide_credentials"] = false
	copied, _ := schema.Get(external.Fields, "config.upstream_headers").([]any)
	byServer := slices.ContainsFunc(copied, func(name any) bool { return strings.EqualFold(name.(string), "Authorization") })
	bySnippet := slices.ContainsFunc(s.Directives.location, func(d directive) bool {
		return d.Name == "proxy_set_header" && len(d.Args) == 2 && strings.EqualFold(d.Args[0], "Authorization")
	})
	if !byServer && !bySnippet { // either replaces the header
		r.changeHeader(s.filters, "auth-type", "request_headers", "Authorization", "")
	}
}
