package ingress

import (
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// translateClassDefaults adds the default certificate, the default backend and the health path. Each Ingress
// adds them too, because the IngressClass object may not exist.
func translateClassDefaults(v *graph.View, c *networkingv1.IngressClass) {
	if c.Name == v.Config().IngressClass && !classOf(v).foreign {
		addDefaults(v)
	}
}

func addDefaults(v *graph.View) {
	if secret := v.Config().DefaultCertificate; secret.Name != "" {
		addDefaultSNI.Call(v, secret)
	}
	if service := v.Config().DefaultBackend; service.Name != "" {
		addDefaultRoute.Call(v, service)
	}
	if nginx.HasConfigMap(v) {
		addSnippetRoute.Call(v, v.Config().NginxConfigMap)
	}
	if v.Config().HealthPath != "" {
		addHealthRoute.Call(v, v.Config().IngressClass)
	}
}

var addDefaultSNI = graph.NewFunc("ingress-default-certificate", secretRef, func(v *graph.View, secret graph.Name) struct{} {
	id, err := backend.ServerCertificate(v, secret)
	if err != nil {
		v.Warn(settingsRef(v), "InvalidCertificate", "kubernetes_default_certificate: %v", err)
		return struct{}{}
	}
	_ = backend.AddSNI(v, "*", id) // the name is valid, and the controller reports a rejection
	return struct{}{}
})

// orDefaultCertificate returns id, the certificate of a Secret, unless only the default one is valid for the host.
func orDefaultCertificate(v *graph.View, id, namespace, secret, host string) string {
	fallback := v.Config().DefaultCertificate
	if fallback.Name == "" || backend.CertificateCovers(v, graph.Name{Namespace: namespace, Name: secret}, host) {
		return id
	}
	fallbackID, err := backend.ServerCertificate(v, fallback)
	if err != nil || !backend.CertificateCovers(v, fallback, host) {
		return id
	}
	return fallbackID
}

func secretRef(name graph.Name) graph.Ref { return graph.Ref{Kind: kinds.Secret.Kind, Name: name} }

func serviceRef(name graph.Name) graph.Ref { return graph.Ref{Kind: kinds.Service.Kind, Name: name} }

// settingsRef returns the object that gets the Events about the settings of the class.
func settingsRef(v *graph.View) graph.Ref {
	return classRef(v.Config().IngressClass)
}

// defaultService returns the ID of the service of kubernetes_default_backend, or "" if there is none.
func defaultService(v *graph.View) string {
	if v.Config().DefaultBackend.Name == "" {
		return ""
	}
	id, _ := resolveFirstPort(v, v.Config().DefaultBackend) // addDefaultRoute reports the error
	return id
}

func resolveFirstPort(v *graph.View, name graph.Name) (id string, err error) {
	service := kinds.Service.Get(v, name.Namespace, name.Name)
	if service == nil || len(service.Spec.Ports) == 0 {
		return "", kinds.Service.Blamef(name, "the Service %s is missing or has no port", name)
	}
	return backend.Resolve(v, backend.Ref{Service: name, Port: intstr.FromInt32(service.Spec.Ports[0].Port)})
}

// ownerOfRest returns the Ingress whose annotations protect the default backend on a host, or zero. As in
// ingress-nginx, that is the oldest.
var ownerOfRest = graph.NewFunc("ingress-host-rest", nil, func(v *graph.View, host string) graph.Name {
	list := slices.DeleteFunc(ours(v, byHost.List(v, host)), func(ing *networkingv1.Ingress) bool {
		rules := rulesOf(ing)
		return nginx.IsCanary(ing) || (len(rules) == 1 && nginx.IsChallenge(rules[0].path))
	})
	if len(list) == 0 || slices.ContainsFunc(list, func(ing *networkingv1.Ingress) bool { return servesAllPaths(ing, host) }) {
		return graph.Name{}
	}
	return graph.NameOf(list[0])
})

func (t *translation) hasDefaultBackend() bool {
	return t.class.nginx && defaultService(t.v) != ""
}

// planDefaultBackend plans the routes to the default backend for the other paths of the Ingress's hosts.
func (t *translation) planDefaultBackend() {
	if !t.hasDefaultBackend() {
		return
	}
	for _, host := range ruleHosts(t.ing) {
		if host != "" && ownerOfRest.Call(t.v, host) == t.ref.Name {
			t.planRule(rule{ruleKey: ruleKey{host, "/", pathTypeDefault}})
		}
	}
}

// addDefaultRoute adds the route that yields to all others.
var addDefaultRoute = graph.NewFunc("ingress-default-backend", serviceRef, func(v *graph.View, name graph.Name) struct{} {
	service, err := resolveFirstPort(v, name)
	if err != nil {
		v.Warn(settingsRef(v), "InvalidBackend", "kubernetes_default_backend: %v", err)
	}
	if err != nil || v.Rejection() != nil || nginx.RefusesAll(v) {
		return struct{}{}
	}
	fields := lastRoute(v)
	sendTo(service, fields)
	id := v.Add("", graph.Entity{Kind: "routes", Fields: fields})
	attachGlobalSnippets(v, "", id, "")
	addPlugins(v, "", id, nginx.GlobalFirewall(v))
	return struct{}{}
})

func lastRoute(v *graph.View) schema.Object {
	all := match{path: path{kind: anyPath}}
	fields := schema.Object{"expression": all.expression(), "priority": all.priority(), "tie_break": "~~", "fallback": true}
	if classOf(v).nginx {
		nginx.AddClassFilters(v, fields)
	}
	return fields
}

// sendTo makes a route pass its requests to a service unchanged.
func sendTo(service string, route schema.Object) {
	route["service"] = graph.Reference(service)
	route["strip_path"] = false
	route["preserve_host"] = true
}
