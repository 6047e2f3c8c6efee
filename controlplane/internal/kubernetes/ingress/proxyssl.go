package ingress

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
)

var verifiesBackends = graph.NewFunc("ingress-verifies-backends", nil, func(v *graph.View, host string) bool {
	return slices.ContainsFunc(ours(v, byHost.List(v, host)), nginx.VerifiesBackend)
})

// warnUnverified reports where ingress-nginx would apply the proxy-ssl-* annotations of another Ingress.
func (t *translation) warnUnverified() {
	if t.nginx.Backend.Protocol != "https" || t.ing.Annotations[nginx.Prefix+"proxy-ssl-verify"] != "" {
		return
	}
	for _, host := range ruleHosts(t.ing) {
		if verifiesBackends.Call(t.v, host) {
			t.ignore("proxy-ssl-verify", "it is not inherited from the other Ingresses of "+describeHost(host)+"; set it here too")
		}
	}
}
