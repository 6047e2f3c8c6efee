package oldcontroller

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// IsInert reports whether a kind is known not to configure traffic: it records what other objects cause, or
// concerns only the API server.
func IsInert(kind schema.GroupKind) bool {
	switch kind.Group {
	case "", "apps":
		return isOneOf(kind.Kind, "Pod ReplicaSet ControllerRevision Endpoints Event Node ComponentStatus")
	case "networking.k8s.io":
		return kind.Kind == "IPAddress"
	case "events.k8s.io", "discovery.k8s.io", "coordination.k8s.io", "rbac.authorization.k8s.io", "apiextensions.k8s.io", "flowcontrol.apiserver.k8s.io":
		return true
	}
	return strings.HasSuffix(kind.Group, "metrics.k8s.io") || strings.HasSuffix(kind.Kind, "Report")
}

// isTranslated reports whether Sluice's controller reads an object's kind.
func isTranslated(u *unstructured.Unstructured) bool {
	for _, kind := range kinds.All {
		if kind.Name == u.GetKind() && kind.Resource.Group == u.GroupVersionKind().Group {
			return true
		}
	}
	return false
}

// id identifies an object as references do.
type id struct{ kind, namespace, name string }

func newID(kind, namespace, name string) id {
	if isOneOf(kind, "GatewayClass IngressClass Namespace") {
		namespace = ""
	}
	return id{kind, namespace, name}
}

func idOf(u *unstructured.Unstructured) id { return newID(u.GetKind(), namespaceOf(u), u.GetName()) }

func (i id) String() string { return i.kind + " " + strings.TrimPrefix(i.namespace+"/"+i.name, "/") }

// referenceAt reads a field as a reference, whose kind has a default.
func referenceAt(u *unstructured.Unstructured, f field, kind string) id {
	return newID(cmp.Or(f.member("kind"), kind), cmp.Or(f.member("namespace"), namespaceOf(u)), f.member("name"))
}

// dependents finds the objects that depend on the old controller. It goes by their shape, and not their kind.
type dependents struct {
	*Installation
	byID          map[id]*unstructured.Unstructured
	namespaceSets map[string]labels.Set
	// affects maps an object to the served ones whose traffic passes it, including itself.
	affects map[id][]*unstructured.Unstructured
	// gateways lists the served Gateways that get a Service of their own.
	gateways []*unstructured.Unstructured
	old      footprint
	// pods has one pod for each workload. sluice is a pod of Sluice's data plane, which is in the namespace sluice
	// unless it runs in place.
	pods   []labeled
	sluice labeled
}

// ReportDependents lists whatever selects the old controller's pods, refers to it, names its class,
// configures it or targets what Sluice would serve, unless Read has translated it.
func (in *Installation) ReportDependents(served []*unstructured.Unstructured) {
	if len(served) == 0 && in.controller == nil {
		return
	}

	d := newDependents(in)
	for _, u := range served {
		d.addServed(u)
	}
	d.findIngressController()
	d.findGatewayControllers()

	understood := map[id]bool{}
	for u := range in.Reports {
		understood[idOf(u)] = true
	}

	var unrendered []string
	for _, u := range in.o.Objects {
		if understood[idOf(u)] || IsInert(u.GroupVersionKind().GroupKind()) {
			continue
		}
		if in.isInPlace() && isOfSluice(u) {
			continue
		}
		fields := allFields(u)
		d.reportObject(u, fields)
		if in.o.FromFiles && isRelease(fields) {
			unrendered = append(unrendered, idOf(u).String())
		}
	}
	if unrendered != nil {
		in.Unchecked = append(in.Unchecked, Difference{
			Message: "what these install or patch was checked only if you rendered it: " + abbreviateList(unrendered),
			Fix:     fixRender,
		})
	}

	d.reportIsolation()
	d.reportAddresses()
	d.avoidCollisions()
	if d.isInPlace() {
		d.planInPlace()
	}
}

func (in *Installation) isInPlace() bool { return in.o.InPlace && in.controller != nil }

func newDependents(in *Installation) *dependents {
	d := &dependents{
		Installation:  in,
		namespaceSets: in.namespaceLabels(),
		byID:          map[id]*unstructured.Unstructured{},
		affects:       map[id][]*unstructured.Unstructured{},
	}

	for _, u := range in.o.Objects {
		if d.byID[idOf(u)] == nil || isTranslated(u) { // other groups have a Gateway and a Service too
			d.byID[idOf(u)] = u
		}
		if pod := d.podOf(u); pod.labels != nil {
			d.pods = append(d.pods, pod)
		}
	}

	if in.isInPlace() {
		d.sluice = d.podOf(in.controller.object)
		d.sluice.labels = labels.Merge(d.sluice.labels, labels.Set{inPlaceLabel: "sluice", accountLabel: "sluice-dataplane"})
		return d
	}

	carried, _ := in.Values.get("dataPlane.podLabels").(map[string]string)
	d.sluice.labels = labels.Merge(carried, labels.Set{"app.kubernetes.io/name": "sluice-dataplane"})
	d.sluice.namespace = labels.Merge(d.namespaceSets["sluice"], labels.Set{corev1.LabelMetadataName: "sluice"})
	return d
}

func (d *dependents) podOf(workload *unstructured.Unstructured) labeled {
	own, _, _ := unstructured.NestedStringMap(workload.Object, "spec", "template", "metadata", "labels")
	return labeled{own, d.namespaceSets[namespaceOf(workload)]}
}

func (d *dependents) reportObject(u *unstructured.Unstructured, fields []field) {
	if isTranslated(u) && u.GetKind() != "ConfigMap" {
		d.reportReferences(u, fields)
		d.reportAnnotations(u)
		if u.GetKind() == "Service" && !d.old.podsKnown {
			d.reportSelectors(u, fields)
		}
		if d.affects[idOf(u)] != nil && isOneOf(u.GetKind(), "Ingress Service") {
			d.compareAnnotations(u)
			d.compareServerName(u)
			d.compareProtocols(u)
		}
		return
	}

	isPolicy := d.reportTargets(u, fields)
	isOfPod := slices.ContainsFunc(u.GetOwnerReferences(), func(owner metav1.OwnerReference) bool { return isOneOf(owner.Kind, "Pod ReplicaSet Node") })
	if isOfPod {
		return
	}
	if reported := d.reportRelease(u, fields); reported {
		return
	}

	d.reportSelectors(u, fields)
	d.reportReferences(u, fields)
	d.reportClassNames(u, fields)
	if !isPolicy {
		d.reportConfiguration(u)
	}
}
