package ingress

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// asLocations adjusts the planned routes to the locations that ingress-nginx makes of them.
func (t *translation) asLocations() {
	if !t.class.nginx {
		return
	}
	for i := range t.routes {
		p := &t.routes[i].match.path
		if p.kind != nginxRegex && strings.Contains(p.text, "%") {
			p.text = urlpath.Decode(p.text)
			p.length = len(p.text)
		}
		// The Prefix /a is the locations /a and /a/, so it outranks other paths of its length.
		if p.kind == segmentPrefix {
			p.length++
		}
	}
}

// locationOrder starts a tie_break. Of regular expressions with one length, ingress-nginx tries the last in
// the alphabet first.
func (p path) locationOrder() string {
	if p.kind != nginxRegex {
		return ""
	}
	inverted := []byte(strings.TrimPrefix(p.text, "(?i)^(?:"))
	for i := range inverted {
		inverted[i] = ^inverted[i]
	}
	return fmt.Sprintf("%.200x ", inverted)
}

// byBroadHost finds the Ingresses that serve a wildcard or, under "", any host.
var byBroadHost = graph.NewIndex(kinds.Ingress, func(ing *networkingv1.Ingress) []string {
	if len(ing.Spec.Rules) == 0 {
		return []string{""}
	}
	return slices.DeleteFunc(append(ruleHosts(ing), nginx.Aliases(ing)...), isExactHost)
})

var servesBroadHost = graph.NewFunc("ingress-broad-host", nil, func(v *graph.View, host string) bool {
	return len(ours(v, byBroadHost.List(v, host))) > 0
})

// addImplicitLocations adds what nginx does with the requests that match no path of a host. A bound host is
// closed in every class.
func (t *translation) addImplicitLocations() {
	if !t.class.nginx && !t.v.Config().BindHosts {
		return
	}

	closed := map[string]bool{"": true}
	for _, r := range t.routes {
		m := r.match
		if len(m.conditions.Terms) > 0 {
			continue
		}
		switch {
		case m.path.kind == anyPath, m.path == literalPath(stringPrefix, "/"):
			closed[m.host] = true
		case t.class.nginx && m.path.kind == stringPrefix && strings.HasSuffix(m.path.text, "/"):
			t.addSlashRedirect(m)
		}
	}

	for _, r := range t.routes {
		if host := r.match.host; !closed[host] && !r.match.path.solver {
			closed[host] = true
			t.closeHost(host)
		}
	}
}

// addSlashRedirect redirects /a to the location /a/, unless a rule for /a exists.
func (t *translation) addSlashRedirect(to match) {
	from := match{host: to.host, path: literalPath(exactPath, strings.TrimSuffix(to.path.text, "/"))}
	redirect := schema.Object{"status_code": int64(http.StatusMovedPermanently), "path": urlpath.Escape(to.path.text)}
	e := t.implicitRoute(from, schema.Object{"filters": schema.Object{"redirect": redirect}})
	from.path.kind = stringPrefix
	e.Fields["priority"] = from.priority()
	if t.v.Validate(e) == nil {
		t.v.Add("slash "+to.expression(), e)
	}
}

// closeHost responds with 404, or from the default backend, where the rules for a wildcard or for any host
// would otherwise serve a host.
func (t *translation) closeHost(host string) {
	_, parent, _ := strings.Cut(host, ".")
	underWildcard := isExactHost(host) && t.mustBlockFallthrough("*."+parent)
	if !underWildcard && !t.mustBlockFallthrough("") {
		return
	}

	e := t.implicitRoute(match{host: host, path: path{kind: anyPath}}, schema.Object{})
	e.Fields["fallback"] = !underWildcard // if possible, it leaves the routes of the Admin API reachable
	key := "rest " + host
	if service := defaultService(t.v); service != "" && t.err == nil && !t.class.nginx { // see planDefaultBackend
		sendTo(service, e.Fields)
		id := t.v.Add(key, e)
		attachGlobalSnippets(t.v, key, id, host)
		return
	}

	id := t.v.Add(key, e)
	if t.err == nil {
		attachGlobalSnippets(t.v, key, id, host)
	}

	notFound := placeholder(http.StatusNotFound)
	notFound.Fields["route"] = graph.Reference(id)
	t.v.Add(key, notFound)
}

// implicitRoute returns a route that yields to every rule of the same priority.
func (t *translation) implicitRoute(m match, fields schema.Object) graph.Entity {
	e := t.entity(route{match: m, fields: fields}, variant{})
	delete(e.Fields, "name")
	e.Fields["tie_break"] = "~"
	return e
}
