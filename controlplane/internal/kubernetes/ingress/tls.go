package ingress

import (
	"slices"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// tlsHosts returns the hosts of a TLS entry. One without hosts covers those of the rules.
func tlsHosts(ing *networkingv1.Ingress, entry networkingv1.IngressTLS) []string {
	if len(entry.Hosts) > 0 {
		return entry.Hosts
	}
	return slices.DeleteFunc(ruleHosts(ing), func(host string) bool { return host == "" })
}

var byTLSHost = hostIndex{tls: true, all: graph.NewIndex(kinds.Ingress, func(ing *networkingv1.Ingress) (hosts []string) {
	for _, entry := range ing.Spec.TLS {
		hosts = append(hosts, tlsHosts(ing, entry)...)
	}
	return hosts
})}

// serverName is a host, and the Ingress and certificate that serve it.
type serverName struct {
	host        string
	ingress     graph.Name
	certificate string
}

// chooseCertificate returns the first valid certificate that the oldest Ingress gives for a host.
var chooseCertificate = graph.NewFunc("ingress-certificate", nil, func(v *graph.View, host string) serverName {
	for _, ing := range ours(v, byTLSHost.List(v, host)) {
		for _, entry := range ing.Spec.TLS {
			if entry.SecretName == "" || !slices.Contains(tlsHosts(ing, entry), host) {
				continue
			}
			if id, err := backend.ServerCertificate(v, graph.Name{Namespace: ing.Namespace, Name: entry.SecretName}); err == nil {
				return serverName{host, graph.NameOf(ing), orDefaultCertificate(v, id, ing.Namespace, entry.SecretName, host)}
			}
		}
	}
	return serverName{}
})

// addSNI is a unit of its own, so that a name that the Admin API already uses affects no other host.
var addSNI = graph.NewFunc("ingress-sni",
	func(n serverName) graph.Ref { return graph.Ref{Kind: kinds.Ingress.Kind, Name: n.ingress} },
	func(v *graph.View, n serverName) error {
		err := backend.AddSNI(v, n.host, n.certificate)
		if v.Rejection() != nil {
			return nil // the controller reports it
		}
		return err
	})

func translateTLS(v *graph.View, ing *networkingv1.Ingress) {
	if !isOurs(v, ing) {
		return
	}

	addDefaults(v)
	addImpliedSNIs(v, ing)

	ref := kinds.Ingress.Ref(ing)
	for _, entry := range ing.Spec.TLS {
		if entry.SecretName == "" {
			continue // it asks for the default certificate
		}
		id, err := backend.ServerCertificate(v, graph.Name{Namespace: ing.Namespace, Name: entry.SecretName})
		if err != nil {
			v.Warn(ref, "InvalidCertificate", "%v", err)
			continue
		}

		hosts := tlsHosts(ing, entry)
		if len(hosts) == 0 {
			v.Warn(ref, "InvalidCertificate", "the Secret %s is not used, because the Ingress names no host", entry.SecretName)
		}
		for _, host := range hosts {
			switch chosen := chooseCertificate.Call(v, host); {
			case !mayUse(v, ing.Namespace, certificateKey(host)): // translateBindings reports it
			case !backend.SameCertificate(v, chosen.certificate, orDefaultCertificate(v, id, ing.Namespace, entry.SecretName, host)):
				v.Warn(ref, "Conflict", "host %s uses another certificate, from Ingress %s", host, chosen.ingress)
			case chosen.ingress == ref.Name:
				if err := addSNI.Call(v, chosen); err != nil {
					v.Warn(ref, "InvalidCertificate", "host %s: %v", host, err)
				}
			}
		}
	}
}
