package backend

import (
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Translators write the status of BackendTLSPolicies and KongUpstreamPolicies.
var Translators = []*graph.Translator{
	graph.NewTranslator("backend-tls-policy", kinds.BackendTLSPolicy, translateTLSPolicy),
	graph.NewTranslator("upstream-policy", kinds.KongUpstreamPolicy, translateUpstreamPolicy),
}

const (
	controllerName = "sluice-gateway.github.io/controller"
	// maxAncestors is the limit in the CRDs.
	maxAncestors = 16
)

func ancestorRef(kind *graph.Kind, name graph.Name) gatewayv1.ParentReference {
	return gatewayv1.ParentReference{
		Group:     new(gatewayv1.Group(kind.Resource.Group)),
		Kind:      new(gatewayv1.Kind(kind.Name)),
		Namespace: new(gatewayv1.Namespace(name.Namespace)),
		Name:      gatewayv1.ObjectName(name.Name),
	}
}

func falseCondition(conditionType string, reason gatewayv1.PolicyConditionReason, err error) metav1.Condition {
	return metav1.Condition{Type: conditionType, Status: metav1.ConditionFalse, Reason: string(reason), Message: graph.OneLine(schema.Shorten(err.Error()))}
}

// setAncestors gives each ancestor the conditions, and removes this controller's other entries.
func setAncestors(status *gatewayv1.PolicyStatus, ancestors []gatewayv1.ParentReference, generation int64, conditions ...metav1.Condition) {
	status.Ancestors = slices.DeleteFunc(status.Ancestors, func(a gatewayv1.PolicyAncestorStatus) bool {
		return a.ControllerName == controllerName && !slices.ContainsFunc(ancestors, func(ref gatewayv1.ParentReference) bool { return isEntryFor(a, ref) })
	})
	for _, ref := range ancestors {
		i := slices.IndexFunc(status.Ancestors, func(a gatewayv1.PolicyAncestorStatus) bool { return isEntryFor(a, ref) })
		if i < 0 {
			i = len(status.Ancestors)
			if i >= maxAncestors {
				continue
			}
			status.Ancestors = append(status.Ancestors, gatewayv1.PolicyAncestorStatus{AncestorRef: ref, ControllerName: controllerName})
		}
		for _, c := range conditions {
			c.ObservedGeneration = generation
			meta.SetStatusCondition(&status.Ancestors[i].Conditions, c)
		}
	}
}

func isEntryFor(a gatewayv1.PolicyAncestorStatus, ref gatewayv1.ParentReference) bool {
	return a.ControllerName == controllerName && reflect.DeepEqual(a.AncestorRef, ref)
}
