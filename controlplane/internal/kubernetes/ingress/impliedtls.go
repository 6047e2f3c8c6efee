package ingress

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// hostsByName maps an Ingress's hosts, aliases and www redirects to the hosts that they stand for.
func hostsByName(ing *networkingv1.Ingress) map[string][]string {
	hosts := map[string][]string{}
	redirects, _ := strconv.ParseBool(strings.TrimSpace(ing.Annotations[nginx.Prefix+"from-to-www-redirect"]))
	for _, host := range ruleHosts(ing) {
		names := append(nginx.Aliases(ing), host)
		if redirects {
			names = append(names, toggleWWW(host))
		}
		for _, name := range names {
			if host != "" && isHost(name) {
				hosts[name] = append(hosts[name], host)
			}
		}
	}
	return hosts
}

func servedNames(ing *networkingv1.Ingress) []string {
	return slices.Sorted(maps.Keys(hostsByName(ing)))
}

var byServedName = graph.NewIndex(kinds.Ingress, servedNames)

// impliedCertificate chooses a certificate for a name that spec.tls does not list. It searches the Ingresses of the
// host that the name stands for, and takes a certificate that is valid for the name.
var impliedCertificate = graph.NewFunc("ingress-implied-certificate", nil, func(v *graph.View, name string) serverName {
	_, parent, _ := strings.Cut(name, ".")
	if chooseCertificate.Call(v, name).host != "" || chooseCertificate.Call(v, "*."+parent).host != "" {
		return serverName{}
	}
	seen := map[string]bool{name: !classOf(v).nginx}
	for _, ing := range ours(v, byServedName.List(v, name)) {
		for _, host := range hostsByName(ing)[name] {
			if seen[host] || !mayUse(v, ing.Namespace, certificateKey(name)) {
				continue
			}
			if host != name && isTaken.Call(v, name) { // a name with its own Ingress is no alias or redirect
				continue
			}
			seen[host] = true
			if id := certificateFor(v, host, name); id != "" {
				return serverName{name, graph.NameOf(ing), id}
			}
		}
	}
	return serverName{}
})

func certificateFor(v *graph.View, host, name string) string {
	for _, ing := range ours(v, byHost.List(v, host)) {
		for _, entry := range ing.Spec.TLS {
			secret := graph.Name{Namespace: ing.Namespace, Name: entry.SecretName}
			if secret.Name == "" || !backend.CertificateCovers(v, secret, name) {
				continue
			}
			if id, err := backend.ServerCertificate(v, secret); err == nil {
				return id
			}
		}
	}
	return ""
}

func addImpliedSNIs(v *graph.View, ing *networkingv1.Ingress) {
	if len(ing.Spec.TLS) == 0 && !nginx.HasAnnotations(ing) {
		return
	}
	for _, name := range servedNames(ing) {
		chosen := impliedCertificate.Call(v, name)
		if chosen.host == "" {
			continue
		}
		err := addSNI.Call(v, chosen)
		if err != nil {
			v.Warn(kinds.Ingress.Ref(ing), "InvalidCertificate", "host %s: %v", name, err)
		}
	}
}
