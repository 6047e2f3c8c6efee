// Package kong translates Kong's custom resources and annotations: plugins, consumers, credentials and
// consumer groups. Other translators use it to attach plugins, and to refuse requests when they cannot.
package kong

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// grantKey identifies the references from one namespace to another by one kind.
type grantKey struct{ toNamespace, fromNamespace, fromGroup, fromKind string }

var grants = graph.NewIndex(kinds.ReferenceGrant, func(g *gatewayv1.ReferenceGrant) (keys []grantKey) {
	for _, from := range g.Spec.From {
		keys = append(keys, grantKey{g.Namespace, string(from.Namespace), string(from.Group), string(from.Kind)})
	}
	return keys
})

// Granted reports whether one object may refer to another: they share a namespace, one of them is
// cluster-scoped, or a ReferenceGrant allows it.
func Granted(v *graph.View, from, to graph.Ref) bool {
	if from.Name.Namespace == to.Name.Namespace || from.Kind.ClusterScoped || to.Kind.ClusterScoped {
		return true
	}
	for _, grant := range grants.List(v, grantKey{to.Name.Namespace, from.Name.Namespace, from.Kind.Resource.Group, from.Kind.Name}) {
		if slices.ContainsFunc(grant.Spec.To, func(t gatewayv1.ReferenceGrantTo) bool {
			sameKind := string(t.Group) == to.Kind.Resource.Group && string(t.Kind) == to.Kind.Name
			coversName := t.Name == nil || string(*t.Name) == to.Name.Name
			return sameKind && coversName
		}) {
			WarnUnread(v, kinds.ReferenceGrant.Ref(grant), grant.Annotations)
			return true
		}
	}
	return false
}
