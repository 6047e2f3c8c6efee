package oldcontroller

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// avoidCollisions keeps the chart from rendering the classes and CRDs that exist. Helm would skip them, but
// Argo CD and helm template cannot read the cluster.
func (d *dependents) avoidCollisions() {
	if len(d.Values) == 0 {
		return
	}

	usesKongCRD := func(u *unstructured.Unstructured) bool {
		return u.GroupVersionKind().Group == kinds.KongGroup || strings.HasSuffix(u.GetName(), "."+kinds.KongGroup)
	}
	isKongFromFiles := d.o.FromFiles && d.product == kong
	if d.o.HasKongCRDs || isKongFromFiles || slices.ContainsFunc(d.o.Objects, usesKongCRD) {
		d.Values.set("controller.createCRDs", false)
	}

	owner := d.classController(d.class)
	hasNoClass := owner == "" && !isKongFromFiles // Kong's chart renders the class only for a cluster
	if owner == ChartController || hasNoClass {
		return
	}

	d.Values.set("controller.createClasses", false)
	class := d.byID[newID("GatewayClass", "", ChartClass)]
	isOfChart := class != nil && isOfSluice(class)
	if isOfChart || (class == nil && len(d.gateways) > 0) {
		d.Values.set("extraObjects", []Values{{
			"apiVersion": "gateway.networking.k8s.io/v1", "kind": "GatewayClass", "spec": Values{"controllerName": ChartController},
			"metadata": Values{"name": ChartClass, "labels": Values{"app.kubernetes.io/part-of": "sluice"}},
		}})
	}
}
