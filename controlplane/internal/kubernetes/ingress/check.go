package ingress

import (
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// RecordClass returns a translator that records which Ingresses select the configured class. Their
// entities do not tell, because a canary has none.
func RecordClass(selected map[graph.Ref]bool) *graph.Translator {
	return graph.NewTranslator("check-class", kinds.Ingress, func(v *graph.View, ing *networkingv1.Ingress) {
		selected[kinds.Ingress.Ref(ing)] = isOurs(v, ing)
	})
}
