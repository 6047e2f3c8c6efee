package ingress

import (
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// binding gives a name to a namespace under kubernetes_bind_hosts. The name is a host, or a result of
// certificateName.
type binding struct{ name, namespace string }

// bindingEntity is the kind that records a binding. An empty key set has no effect on traffic.
const bindingEntity = "key_sets"

var bindingKind = &graph.Kind{Name: "HostBinding"}

// record stores a binding. Age alone cannot tell who was first, because a host can be added to an old Ingress.
var record = graph.NewFunc("ingress-host-binding",
	func(b binding) graph.Ref {
		return graph.Ref{Kind: bindingKind, Name: graph.Name{Namespace: b.namespace, Name: b.name}}
	},
	func(v *graph.View, _ binding) struct{} {
		if v.Rejection() == nil {
			v.Add("", graph.Entity{Kind: bindingEntity, Fields: schema.Object{}})
		}
		return struct{}{}
	})

// certificateName returns the name whose owner chooses a host's certificate. Many namespaces may list one
// wildcard certificate, so such a certificate has a name of its own and binds none of the hosts that it covers.
func certificateName(host string) string {
	if strings.HasPrefix(host, "*") {
		return "tls:" + host
	}
	return host
}

// boundNames returns the names that an Ingress asks for.
func boundNames(ing *networkingv1.Ingress) (names []string) {
	if nginx.IsCanary(ing) {
		return nil
	}

	hosts := slices.Concat(ruleHosts(ing), nginx.Aliases(ing), kong.Split(strings.ToLower(ing.Annotations[kong.Prefix+"host-aliases"])))
	for _, host := range ruleHosts(ing) {
		if isExactHost(host) && nginx.RedirectsWWW(ing) {
			hosts = append(hosts, toggleWWW(host))
		}
	}

	for _, host := range hosts {
		if isHost(host) {
			names = append(names, host, certificateName(host))
		}
	}

	for _, entry := range ing.Spec.TLS {
		for _, host := range entry.Hosts {
			names = append(names, certificateName(host))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func toggleWWW(host string) string {
	if bare, found := strings.CutPrefix(host, "www."); found {
		return bare
	}
	return "www." + host
}

var byBoundName = graph.NewIndex(kinds.Ingress, boundNames)

// firstUser returns the namespace that the first of the names is recorded for, or else that of the oldest
// Ingress that has one of them, or else "".
func firstUser(v *graph.View, names ...string) string {
	var oldest *networkingv1.Ingress
	for _, name := range names {
		for _, ing := range ours(v, byBoundName.List(v, name)) {
			if record.IsStored(v, binding{name, ing.Namespace}, bindingEntity, "") {
				return ing.Namespace
			}
			if oldest == nil || graph.CompareAge(ing, oldest) < 0 {
				oldest = ing
			}
		}
	}
	if oldest == nil {
		return ""
	}
	return oldest.Namespace
}

// ownerOf returns the namespace of a name, or "" if it is free. A wildcard uses the hosts that it matches.
var ownerOf = graph.NewFunc("ingress-host-owner", nil, func(v *graph.View, name string) string {
	if strings.Contains(name, "*") {
		return firstUser(v, name)
	}
	_, parent, _ := strings.Cut(name, ".")
	return firstUser(v, name, "*."+parent)
})

// mayUse reports whether a namespace may configure a name.
func mayUse(v *graph.View, namespace, name string) bool {
	if !v.Config().BindHosts || name == "" {
		return true
	}
	owner := ownerOf.Call(v, name)
	return owner == "" || owner == namespace
}

// checkOwner is mayUse with an Event for a refusal.
func checkOwner(v *graph.View, ref graph.Ref, name string) bool {
	if mayUse(v, ref.Name.Namespace, name) {
		return true
	}
	if wildcard, isCertificate := strings.CutPrefix(name, "tls:"); isCertificate {
		v.Warn(ref, "Conflict", "namespace %s chooses the certificate of %s (kubernetes_bind_hosts)", ownerOf.Call(v, name), wildcard)
	} else {
		v.Warn(ref, "HostConflict", "host %s belongs to namespace %s (kubernetes_bind_hosts)", name, ownerOf.Call(v, name))
	}
	return false
}

func translateBindings(v *graph.View, ing *networkingv1.Ingress) {
	if !v.Config().BindHosts || !isOurs(v, ing) {
		return
	}
	for _, name := range boundNames(ing) {
		allowed := checkOwner(v, kinds.Ingress.Ref(ing), name)
		if allowed {
			record.Call(v, binding{name, ing.Namespace})
		}
	}
}

// hostIndex finds the Ingresses that may configure a host or, with tls, its certificate.
type hostIndex struct {
	all *graph.Index[networkingv1.Ingress, string]
	tls bool
}

// List leaves out the Ingresses of other namespaces than the owner.
func (x hostIndex) List(v *graph.View, host string) []*networkingv1.Ingress {
	name := host
	if x.tls {
		name = certificateName(host)
	}
	return slices.DeleteFunc(x.all.List(v, host), func(ing *networkingv1.Ingress) bool { return !mayUse(v, ing.Namespace, name) })
}

// dropForeignHosts removes the routes for the hosts of other namespaces, and for aliases of those.
func (t *translation) dropForeignHosts() {
	t.routes = slices.DeleteFunc(t.routes, func(r route) bool {
		if r.rule != nil && !mayUse(t.v, t.ing.Namespace, r.rule.host) {
			return true
		}
		return !mayUse(t.v, t.ing.Namespace, r.match.host)
	})
}

// byBroadRule finds the Ingresses that serve a wildcard or, under "", any host, outside ingress-nginx's class.
var byBroadRule = graph.NewIndex(kinds.Ingress, func(ing *networkingv1.Ingress) []string {
	names := slices.DeleteFunc(boundNames(ing), isExactHost)
	if slices.ContainsFunc(rulesOf(ing), func(r rule) bool { return r.host == "" }) {
		names = append(names, "")
	}
	return names
})

// othersServe reports whether another namespace serves a wildcard or, for "", any host.
var othersServe = graph.NewFunc("ingress-others-serve", nil, func(v *graph.View, b binding) bool {
	list := ours(v, hostIndex{all: byBroadRule}.List(v, b.name))
	return slices.ContainsFunc(list, func(ing *networkingv1.Ingress) bool { return ing.Namespace != b.namespace })
})

// mustNotReach reports whether the unmatched requests of a host must be kept from the rules of a broader one.
func (t *translation) mustNotReach(broadHost string) bool {
	if t.class.nginx && broadHost == "" && t.v.Config().HealthPath != "" {
		return true
	}
	if t.class.nginx && servesBroadHost.Call(t.v, broadHost) {
		return true
	}
	return t.v.Config().BindHosts && othersServe.Call(t.v, binding{broadHost, t.ing.Namespace})
}
