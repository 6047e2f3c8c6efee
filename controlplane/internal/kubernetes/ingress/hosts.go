package ingress

import (
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// rule is one path of an Ingress, or its default backend.
type rule struct {
	ruleKey
	backend networkingv1.IngressBackend
}

// ruleKey is what a canary's rule has in common with that of its main Ingress.
type ruleKey struct {
	host, path string
	pathType   networkingv1.PathType
}

// pathTypeDefault marks the rule of a default backend.
const pathTypeDefault networkingv1.PathType = "Default"

// rulesOf returns the paths of an Ingress, followed by its default backend.
func rulesOf(ing *networkingv1.Ingress) (rules []rule) {
	for _, r := range ing.Spec.Rules {
		if r.HTTP == nil {
			continue
		}

		for _, p := range r.HTTP.Paths {
			key := ruleKey{r.Host, p.Path, networkingv1.PathTypeImplementationSpecific}
			if p.Path == "" {
				key.path = "/"
			}
			if p.PathType != nil {
				key.pathType = *p.PathType
			}
			rules = append(rules, rule{key, p.Backend})
		}
	}

	if b := ing.Spec.DefaultBackend; b != nil {
		rules = append(rules, rule{ruleKey{"", "/", pathTypeDefault}, *b})
	}
	return rules
}

// ruleHosts returns the distinct hosts of an Ingress's rules, with "" for a rule without one.
func ruleHosts(ing *networkingv1.Ingress) (hosts []string) {
	for _, r := range ing.Spec.Rules {
		hosts = append(hosts, r.Host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// hostsWithoutPaths returns the hosts that only rules without paths name.
func hostsWithoutPaths(ing *networkingv1.Ingress) []string {
	return slices.DeleteFunc(ruleHosts(ing), func(host string) bool {
		return slices.ContainsFunc(ing.Spec.Rules, func(r networkingv1.IngressRule) bool {
			return r.Host == host && r.HTTP != nil && len(r.HTTP.Paths) > 0
		})
	})
}

func describeHost(host string) string {
	if host == "" {
		return "any host"
	}
	return "host " + host
}

var byHost = hostIndex{all: graph.NewIndex(kinds.Ingress, ruleHosts)}

// server holds what all Ingresses of a host share, as in a server block of nginx.
type server struct {
	// tls is set if one of them enables TLS for the host.
	tls bool
	// regex and aliases come from the annotations of ingress-nginx.
	regex   bool
	aliases []string
}

// serverOf is memoized, so that a change of one Ingress reruns the others only if it changes the server.
var serverOf = graph.NewFunc("ingress-server", nil, func(v *graph.View, host string) (s server) {
	_, parent, _ := strings.Cut(host, ".")
	for _, ing := range slices.DeleteFunc(ours(v, byHost.List(v, host)), nginx.IsCanary) {
		s.tls = s.tls || slices.ContainsFunc(ing.Spec.TLS, func(entry networkingv1.IngressTLS) bool {
			hosts := tlsHosts(ing, entry)
			return slices.Contains(hosts, host) || slices.Contains(hosts, "*."+parent)
		})
		s.tls = s.tls || (len(ing.Spec.TLS) > 0 && impliedCertificate.Call(v, host).host != "")
		s.regex = s.regex || slices.ContainsFunc(rulesOf(ing), func(r rule) bool {
			return r.host == host && r.pathType != pathTypeDefault && nginx.UsesRegex(ing, r.path)
		})
		for _, alias := range nginx.Aliases(ing) {
			if host != "" && isHost(alias) && mayUse(v, ing.Namespace, alias) && !slices.Contains(s.aliases, alias) && !isTaken.Call(v, alias) {
				s.aliases = append(s.aliases, alias)
			}
		}
	}
	return s
})

// hasNginxCertificate reports whether ingress-nginx would find a certificate for a name, and so redirect it to HTTPS.
// Every host of an Ingress with spec.tls has at least the default certificate, and a name falls back to its wildcard.
var hasNginxCertificate = graph.NewFunc("ingress-nginx-certificate", nil, func(v *graph.View, name string) bool {
	_, parent, _ := strings.Cut(name, ".")
	list := ours(v, slices.Concat(byHost.List(v, name), byHost.List(v, "*."+parent)))
	return name != "" && slices.ContainsFunc(list, func(ing *networkingv1.Ingress) bool { return len(ing.Spec.TLS) > 0 && !nginx.IsCanary(ing) })
})

// isTaken reports whether a host has an Ingress of its own, so that it cannot be an alias or redirect.
// An ACME solver's Ingress does not count: the host must keep working while its certificate is renewed.
var isTaken = graph.NewFunc("ingress-host-taken", nil, func(v *graph.View, host string) bool {
	return slices.ContainsFunc(ours(v, byHost.List(v, host)), func(ing *networkingv1.Ingress) bool {
		rules := rulesOf(ing)
		return !nginx.IsCanary(ing) && (len(rules) == 0 || slices.ContainsFunc(rules, func(r rule) bool { return !nginx.IsChallenge(r.path) }))
	})
})

// isHost reports whether a name could be the host of a rule.
func isHost(name string) bool {
	return len(validation.IsDNS1123Subdomain(strings.TrimPrefix(name, "*."))) == 0
}
