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

// Host ownership (kubernetes_bind_hosts): a host belongs to the first namespace whose Ingresses use it, and Ingresses
// in other namespaces cannot add routes or certificates for it. Ownership is tracked by key, which is one of:
//
//   - a host, such as "a.example.com" or "*.example.com";
//   - "tls:" and a wildcard host, for the right to choose that wildcard's certificate (see certificateKey);
//   - "", for rules without a host. No namespace owns it.
//
// bindingKeys lists the keys that an Ingress claims, ownerOf decides between the claims, translateBindings stores
// the result, and mayUse enforces it.

// binding assigns a key to a namespace. Its fields, in this order, are part of the ID of the stored entity.
type binding struct{ key, namespace string }

// bindingEntity is the kind that records a binding. An empty key set has no effect on traffic.
const bindingEntity = "key_sets"

var bindingKind = &graph.Kind{Name: "HostBinding"}

// storeBinding stores a binding. Age alone cannot tell who was first, because a host can be added to an old Ingress.
var storeBinding = graph.NewFunc("ingress-host-binding",
	func(b binding) graph.Ref {
		return graph.Ref{Kind: bindingKind, Name: graph.Name{Namespace: b.namespace, Name: b.key}}
	},
	func(v *graph.View, _ binding) struct{} {
		if v.Rejection() == nil {
			v.Add("", graph.Entity{Kind: bindingEntity, Fields: schema.Object{}})
		}
		return struct{}{}
	})

// certificateKey returns the key that a namespace must own to choose a host's certificate. For an exact host, that
// is the host itself. A wildcard gets a separate "tls:" key, because many namespaces may list the same wildcard
// in tls.hosts, and listing it must not give one of them all hosts under it.
func certificateKey(host string) string {
	if strings.HasPrefix(host, "*") {
		return "tls:" + host
	}
	return host
}

// bindingKeys returns the keys that an Ingress claims. A canary Ingress claims none.
func bindingKeys(ing *networkingv1.Ingress) (keys []string) {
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
			keys = append(keys, host, certificateKey(host))
		}
	}

	for _, entry := range ing.Spec.TLS {
		for _, host := range entry.Hosts {
			keys = append(keys, certificateKey(host))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func toggleWWW(host string) string {
	if bare, found := strings.CutPrefix(host, "www."); found {
		return bare
	}
	return "www." + host
}

var byBindingKey = graph.NewIndex(kinds.Ingress, bindingKeys)

// findOwner returns the namespace that owns one of the keys, or "" if no Ingress claims any. A stored binding wins,
// and the keys are tried in order. If none is stored, the oldest Ingress that claims any of the keys wins.
func findOwner(v *graph.View, keys ...string) string {
	var oldest *networkingv1.Ingress
	for _, key := range keys {
		for _, ing := range ours(v, byBindingKey.List(v, key)) {
			if storeBinding.IsStored(v, binding{key, ing.Namespace}, bindingEntity, "") {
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

// ownerOf returns the namespace that owns a key, or "" if none does. A claim on *.example.com also counts as a
// claim on a.example.com.
var ownerOf = graph.NewFunc("ingress-host-owner", nil, func(v *graph.View, key string) string {
	if strings.Contains(key, "*") {
		return findOwner(v, key)
	}
	_, parent, _ := strings.Cut(key, ".")
	return findOwner(v, key, "*."+parent)
})

// mayUse reports whether a namespace may configure the host or certificate that a key stands for.
func mayUse(v *graph.View, namespace, key string) bool {
	if !v.Config().BindHosts || key == "" {
		return true
	}
	owner := ownerOf.Call(v, key)
	return owner == "" || owner == namespace
}

// checkOwner is mayUse with an Event for a refusal.
func checkOwner(v *graph.View, ref graph.Ref, key string) bool {
	if mayUse(v, ref.Name.Namespace, key) {
		return true
	}
	if wildcard, isCertificate := strings.CutPrefix(key, "tls:"); isCertificate {
		v.Warn(ref, "Conflict", "namespace %s chooses the certificate of %s (kubernetes_bind_hosts)", ownerOf.Call(v, key), wildcard)
	} else {
		v.Warn(ref, "HostConflict", "host %s belongs to namespace %s (kubernetes_bind_hosts)", key, ownerOf.Call(v, key))
	}
	return false
}

func translateBindings(v *graph.View, ing *networkingv1.Ingress) {
	if !v.Config().BindHosts || !isOurs(v, ing) {
		return
	}
	for _, key := range bindingKeys(ing) {
		allowed := checkOwner(v, kinds.Ingress.Ref(ing), key)
		if allowed {
			storeBinding.Call(v, binding{key, ing.Namespace})
		}
	}
}

// hostIndex finds the Ingresses that may configure a host or, with tls, its certificate.
type hostIndex struct {
	all *graph.Index[networkingv1.Ingress, string]
	tls bool
}

// List returns the Ingresses that are indexed under a host. If the host or its certificate has an owner, it returns
// only those in the owner's namespace.
func (x hostIndex) List(v *graph.View, host string) []*networkingv1.Ingress {
	key := host
	if x.tls {
		key = certificateKey(host)
	}
	return slices.DeleteFunc(x.all.List(v, host), func(ing *networkingv1.Ingress) bool { return !mayUse(v, ing.Namespace, key) })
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
	keys := slices.DeleteFunc(bindingKeys(ing), isExactHost)
	if slices.ContainsFunc(rulesOf(ing), func(r rule) bool { return r.host == "" }) {
		keys = append(keys, "")
	}
	return keys
})

// servedByOtherNamespace reports whether a namespace other than b.namespace serves b.key, which is a wildcard host,
// or "" for rules without a host.
var servedByOtherNamespace = graph.NewFunc("ingress-others-serve", nil, func(v *graph.View, b binding) bool {
	list := ours(v, hostIndex{all: byBroadRule}.List(v, b.key))
	return slices.ContainsFunc(list, func(ing *networkingv1.Ingress) bool { return ing.Namespace != b.namespace })
})

// mustBlockFallthrough reports whether a request that matches no path of its own host must be stopped before it
// reaches the routes of broadHost, which is a wildcard host, or "" for the routes without a host.
func (t *translation) mustBlockFallthrough(broadHost string) bool {
	// The health route has no host, but ingress-nginx serves the health path only on its catch-all server.
	if t.class.nginx && broadHost == "" && t.v.Config().HealthPath != "" {
		return true
	}

	// nginx selects one server by host, and never tries the locations of another.
	if t.class.nginx && servesBroadHost.Call(t.v, broadHost) {
		return true
	}

	// Requests for an owned host must not reach the backends of another namespace.
	return t.v.Config().BindHosts && servedByOtherNamespace.Call(t.v, binding{key: broadHost, namespace: t.ing.Namespace})
}
