package ingress

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// variant is one of the entities of a planned route. A canary adds variants with further conditions.
type variant struct {
	// name and condition are empty for the main variant, which ranks last.
	name, condition string
	// rank orders the others, the highest first.
	rank     int
	backends []weightedService
}

type weightedService struct {
	id     string
	weight int
}

// add adds the entities of a route.
func (t *translation) add(r route) {
	switch {
	case r.rule == nil:
		if t.err == nil {
			id := t.v.Add(r.key(), t.entity(r, variant{}))
			addPlugins(t.v, r.key(), id, r.plugins)
		}
	case t.err != nil:
		t.deny(r, http.StatusInternalServerError)
	case r.rule.backend == networkingv1.IngressBackend{}: // a host without paths or a default backend
		if service := defaultService(t.v); service != "" {
			t.addVariant(r, variant{backends: []weightedService{{id: service}}})
			return
		}

		if !redirects(r) && !t.plugins.Has("request-termination") {
			if nginx.ServerSnippetOf(t.ing).Text == "" && !t.nginx.Directives.Responds() {
				t.v.Warn(t.ref, "NoBackend",
					"spec.rules: %s has no paths and spec.defaultBackend is not set, so its requests get 404", describeHost(r.match.host))
			}
			r.plugins = append(slices.Clip(r.plugins), placeholder(http.StatusNotFound))
		}
		t.addVariant(r, variant{})
	default:
		service, err := t.resolve(t.orDefaultBackend(r.rule.backend), t.upstreamFields(*r.rule))
		if err != nil && !redirects(r) && !t.nginx.Directives.Responds() {
			t.v.Warn(t.ref, "InvalidBackend", "%s: %v", r, err)
			t.addWithoutBackend(r, http.StatusServiceUnavailable)
			return
		}
		for _, x := range t.variants(r, service) {
			t.addVariant(r, x)
		}
	}
}

// redirects reports whether an annotation redirects all of a route's requests, so that it needs no backend.
func redirects(r route) bool {
	for _, e := range r.plugins {
		if e.Fields["name"] == "redirect" {
			return true
		}
	}
	return schema.Get(r.fields, "filters.redirect") != nil
}

func (t *translation) resolve(b networkingv1.IngressBackend, upstreamFields string) (serviceID string, err error) {
	if b.Service == nil {
		return "", errors.New("backend.resource is not supported; use backend.service")
	}
	ref := t.backendRef(b.Service)
	ref.Options.Upstream.Fields = upstreamFields
	if t.class.nginx && t.isPassedThrough(b.Service) {
		ref.Options.Protocol = cmp.Or(ref.Options.Protocol, "https")
	}
	return backend.Resolve(t.v, ref)
}

// isPassedThrough reports whether a backend is the one that ssl-passthrough asks for, and so expects TLS.
func (t *translation) isPassedThrough(s *networkingv1.IngressServiceBackend) bool {
	return t.nginx.BackendExpectsTLS && slices.ContainsFunc(rulesOf(t.ing), func(r rule) bool {
		return r.path == "/" && r.backend.Service != nil && *r.backend.Service == *s
	})
}

// directivesFor returns the directives of a rule's location.
func (t *translation) directivesFor(r rule) *nginx.Directives {
	if t.class.nginx && t.orDefaultBackend(r.backend) != r.backend {
		return t.nginx.Directives.ForDefaultBackend()
	}
	return t.nginx.Directives
}

func (t *translation) backendRef(s *networkingv1.IngressServiceBackend) backend.Ref {
	return backend.Ref{Service: graph.Name{Namespace: t.ing.Namespace, Name: s.Name}, Port: portOf(s), Options: t.nginx.Backend, IngressNginx: t.class.nginx}
}

func portOf(s *networkingv1.IngressServiceBackend) intstr.IntOrString {
	if s.Port.Name != "" {
		return intstr.FromString(s.Port.Name)
	}
	return intstr.FromInt32(s.Port.Number)
}

func (t *translation) addVariant(r route, x variant) {
	key := r.key() + x.name
	e := t.entity(r, x)
	if len(x.backends) == 1 {
		e.Fields["service"] = graph.Reference(x.backends[0].id)
	}
	id := t.v.Add(key, e)
	for i, b := range x.backends {
		if len(x.backends) > 1 {
			t.v.Add(fmt.Sprint(key, i), graph.Entity{Kind: "route_backends", Fields: schema.Object{
				"route": graph.Reference(id), "service": graph.Reference(b.id), "weight": int64(b.weight),
			}})
		}
	}
	group := fmt.Sprint(r.rule.host, " ", r.rule.backend.Service) // one route in Kong's controller
	t.groups.Attach(t.v, t.plugins, group, key, id)
	addPlugins(t.v, key, id, r.plugins)
}

// addPlugins adds plugins to the route with a key and an id.
func addPlugins(v *graph.View, key, id string, plugins []graph.Entity) {
	for _, plugin := range plugins {
		plugin.Fields = schema.Clone(plugin.Fields)
		plugin.Fields["route"] = graph.Reference(id)
		v.Add(fmt.Sprint(key, " ", plugin.Fields["name"]), plugin)
	}
}

// deny adds a route that refuses its requests. Without it, a broader route would serve them unprotected.
func (t *translation) deny(r route, status int) {
	key := r.key()
	r.fields = schema.Object{}
	e := t.entity(r, variant{})
	if t.v.Validate(e) != nil { // one of the conditions is invalid
		r.match.conditions = routing.Conditions{}
		e = t.entity(r, variant{})
	}
	if t.v.Rejection() != nil {
		delete(e.Fields, "name")
	}
	id := t.v.Add(key, e)
	kong.Deny(t.v, key, id, status)
}

// entity returns a variant's route, without a service.
func (t *translation) entity(r route, x variant) graph.Entity {
	fields := schema.Clone(r.fields)
	hash := fmt.Sprintf("%.5x", sha256.Sum256([]byte(t.ref.Name.String()+" "+r.key())))

	// The name starts as in Kong's controller. The hash tells the paths of a service apart.
	name := []string{t.ing.Namespace, t.ing.Name, cmp.Or(strings.Replace(r.match.host, "*", "_", 1), "_"), hash}
	if r.rule != nil && r.rule.backend.Service != nil {
		port := portOf(r.rule.backend.Service)
		name = []string{name[0], name[1], r.rule.backend.Service.Name, name[2], port.String(), hash}
	}

	expression := r.match.expression()
	if x.name != "" {
		name = append(name, x.name)
		expression += " && " + x.condition
	}

	fields["name"] = strings.Join(name, ".")
	fields["expression"] = expression
	fields["priority"] = r.match.priority()
	fields["tie_break"] = fmt.Sprintf("%s%s %d", routing.TieBreak(t.ing), hash, 9-x.rank)

	if t.class.nginx {
		fields["tie_break"] = r.match.path.locationOrder() + schema.GetString(fields, "tie_break")
		nginx.AddClassFilters(t.v, fields)
	}
	if r.match.host == "" {
		fields["fallback"] = true // otherwise it would hide the routes of the Admin API on every host
	}
	return graph.Entity{Kind: "routes", Fields: fields}
}
