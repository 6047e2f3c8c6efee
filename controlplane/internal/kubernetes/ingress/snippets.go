package ingress

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// hostSnippet is the server-snippet that applies to all Ingresses of a host: that of the oldest one.
type hostSnippet struct {
	nginx.ServerSnippet
	// needsRoute is set if it may answer requests that no rule of the host matches.
	needsRoute bool
}

var snippetOf = graph.NewFunc("ingress-server-snippet", nil, func(v *graph.View, host string) (s hostSnippet) {
	if nginx.ForbidsSnippets(v) {
		return s
	}
	list := slices.DeleteFunc(ours(v, byHost.List(v, host)), nginx.IsCanary)
	for _, ing := range list {
		s.ServerSnippet = cmp.Or(s.ServerSnippet, nginx.ServerSnippetOf(ing))
	}
	s.needsRoute = host != "" && s.Responds() && !slices.ContainsFunc(list, func(ing *networkingv1.Ingress) bool { return servesAllPaths(ing, host) })
	return s
})

func servesAllPaths(ing *networkingv1.Ingress, host string) bool {
	if ing.Spec.DefaultBackend != nil || (nginx.HasAnnotations(ing) && slices.Contains(hostsWithoutPaths(ing), host)) {
		return true
	}
	return slices.ContainsFunc(rulesOf(ing), func(r rule) bool {
		return r.host == host && r.path == "/" && r.pathType != networkingv1.PathTypeExact
	})
}

// planServerSnippet plans the routes on which the Ingress's server-snippet sees its hosts' other requests.
func (t *translation) planServerSnippet() {
	own := nginx.ServerSnippetOf(t.ing)
	if own.Text == "" || nginx.ForbidsSnippets(t.v) {
		return
	}
	for _, host := range ruleHosts(t.ing) {
		s := snippetOf.Call(t.v, host)
		if !mayUse(t.v, t.ing.Namespace, host) {
			continue
		}
		switch {
		case s.Text != own.Text:
			t.ignore("server-snippet", describeHost(host)+" has that of the older Ingress "+s.Owner)
		case s.Owner == own.Owner && s.needsRoute && !t.hasDefaultBackend():
			t.planRule(rule{ruleKey: ruleKey{host, "/", pathTypeDefault}})
		}
	}
}

// addSnippetRoute lets the ConfigMap's snippets see the requests that match nothing, if no default backend does.
var addSnippetRoute = graph.NewFunc("ingress-nginx-unmatched", configMapRef, func(v *graph.View, _ graph.Name) struct{} {
	if nginx.GlobalPlugins(v, "") == nil || defaultService(v) != "" || v.Rejection() != nil {
		return struct{}{}
	}
	id := v.Add("", graph.Entity{Kind: "routes", Fields: lastRoute(v)})
	attachGlobalSnippets(v, "", id, "")
	notFound := placeholder(http.StatusNotFound)
	notFound.Fields["route"] = graph.Reference(id)
	v.Add("", notFound)
	return struct{}{}
})

func configMapRef(name graph.Name) graph.Ref {
	return graph.Ref{Kind: kinds.ConfigMap.Kind, Name: name}
}

// attachGlobalSnippets applies the ConfigMap's snippets to a route that stands for no Ingress path.
func attachGlobalSnippets(v *graph.View, key, routeID, host string) {
	for _, e := range nginx.GlobalPlugins(v, host) {
		e.Fields["route"] = graph.Reference(routeID)
		v.Add(key+" snippets", e)
	}
}

// withDirectives adds the snippets of a rule's Ingress and host to its plugins.
func (t *translation) withDirectives(r rule, p path, l nginx.Location, plugins []graph.Entity) []graph.Entity {
	place := nginx.Placement{Location: l, Server: snippetOf.Call(t.v, r.host).ServerSnippet}
	if t.v.Config().BindHosts && !strings.HasPrefix(place.Server.Owner, t.ing.Namespace+"/") {
		place.Server = nginx.ServerSnippet{}
	}
	if r.host == "" { // a default backend has no rule that would list its Ingress under a host
		place.Server = cmp.Or(place.Server, nginx.ServerSnippetOf(t.ing))
	}

	place.Clients = t.clientAuth(r.host, p)
	if service := r.backend.Service; service != nil {
		port := portOf(service)
		place.Service = service.Name
		place.Port = port.String()
	}

	switch p.kind {
	case exactPath:
		place.Exact = p.text
	case segmentPrefix:
		place.Exact = p.text
		place.Prefix = p.text + "/"
	case stringPrefix, anyPath:
		place.Prefix = cmp.Or(p.text, "/")
	}

	plugins, err := t.directivesFor(r).Apply(t.v, place, plugins)
	t.fail(err)
	return plugins
}

// orDefaultBackend returns the Service of the default-backend annotation while b has no endpoints.
func (t *translation) orDefaultBackend(b networkingv1.IngressBackend) networkingv1.IngressBackend {
	fallback := t.nginx.Directives.DefaultBackend
	if fallback == nil || b.Service == nil || backend.HasEndpoints(t.v, t.backendRef(b.Service)) {
		return b
	}
	return networkingv1.IngressBackend{Service: fallback}
}

// addWithoutBackend adds a route whose requests get a status, unless a directive answers them first.
func (t *translation) addWithoutBackend(r route, status int) {
	hasDirectives := slices.ContainsFunc(r.plugins, func(e graph.Entity) bool { return e.Fields["name"] == nginx.DirectivesPlugin })
	if !hasDirectives || t.plugins.Has("request-termination") {
		t.deny(r, status)
		return
	}
	r.plugins = append(slices.Clip(r.plugins), placeholder(status))
	t.addVariant(r, variant{})
}

// placeholder returns the plugin that responds for a route without a backend, unless another plugin does.
func placeholder(status int) graph.Entity {
	return graph.Entity{Kind: "plugins", Fields: schema.Object{
		"name": "request-termination", "config": schema.Object{"status_code": int64(status)}, "tags": []any{entity.PlaceholderTag},
	}}
}
