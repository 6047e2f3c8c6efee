package oldcontroller

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/targetref"
)

// carriesTraffic reports whether requests pass the objects of a kind on their way to a Service.
func carriesTraffic(kind string) bool {
	return isOneOf(kind, "GatewayClass Gateway ListenerSet HTTPRoute GRPCRoute TLSRoute TCPRoute UDPRoute Ingress TCPIngress UDPIngress")
}

// addServed records the classes, parents and backends that the traffic of a served object passes.
func (d *dependents) addServed(served *unstructured.Unstructured) {
	if !carriesTraffic(served.GetKind()) || served.GetKind() == "GatewayClass" {
		return
	}

	seen := map[id]bool{}
	var visit func(ref id)
	visit = func(ref id) {
		if seen[ref] {
			return
		}
		seen[ref] = true
		d.affects[ref] = append(d.affects[ref], served)

		u := d.byID[ref]
		if u == nil || !carriesTraffic(ref.kind) {
			return
		}
		for _, f := range allFields(u) {
			switch f.key {
			case "parentRef", "parentRefs":
				visit(referenceAt(u, f, "Gateway"))
			case "gatewayClassName":
				visit(newID("GatewayClass", "", f.text()))
			case "backendRef", "backendRefs", "service":
				visit(referenceAt(u, f, "Service"))
			case "serviceName":
				visit(newID("Service", ref.namespace, f.text()))
			}
		}
	}

	visit(idOf(served))
	visit(newID("Namespace", "", namespaceOf(served)))
	if served.GetKind() == "Gateway" && !d.isUnmanaged(served) {
		d.gateways = append(d.gateways, served)
	}
}

// targetsAt returns what a policy attaches to with a field. A manifest without a namespace may get any.
func (d *dependents) targetsAt(u *unstructured.Unstructured, f field) (targets []id) {
	policy := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"targetRef": f.value}}}
	policy.SetNamespace(u.GetNamespace())
	for _, target := range targetref.Of(policy) {
		for candidate := range d.affects {
			if candidate.kind == target.Kind && target.Matches(schema.GroupKind{Group: target.Group, Kind: target.Kind}, d.metadataOf(candidate)) {
				targets = append(targets, candidate)
			}
		}
	}
	if targets == nil && f.member("name") != "" {
		return []id{referenceAt(u, f, "")}
	}
	return targets
}

func (d *dependents) metadataOf(ref id) metav1.Object {
	if u := d.byID[ref]; u != nil {
		return u
	}
	return &metav1.ObjectMeta{Namespace: ref.namespace, Name: ref.name}
}

// reportTargets lists a policy and each served object that would lose it. It reports whether the object has targets.
func (d *dependents) reportTargets(u *unstructured.Unstructured, fields []field) (isPolicy bool) {
	for _, f := range fields {
		if !isOneOf(f.key, "targetRef targetRefs targetSelector targetSelectors") {
			d.reportRouteReference(u, f)
			continue
		}
		isPolicy = true
		for _, target := range d.targetsAt(u, f) {
			d.reportTarget(u, target)
		}
	}
	return isPolicy
}

func (d *dependents) reportTarget(policy *unstructured.Unstructured, target id) {
	if d.affects[target] == nil {
		if d.o.FromFiles && d.byID[target] == nil && carriesTraffic(target.kind) {
			d.report(policy).lack(fixRender, "Sluice does not enforce it%s, and its target %s is not in the manifests", specFieldsSuffix(policy), target)
		}
		return
	}
	note := (*Report).block
	fix := "replace the policy with a plugin or setting, then remove it"
	if !carriesTraffic(target.kind) && !d.old.hasDomain(policy.GroupVersionKind().Group) { // a service mesh may be what enforces it
		note = (*Report).warn
		fix = "if the old controller enforces the policy, replace it with a plugin or a KongUpstreamPolicy"
	}
	note(d.report(policy), fix, "Sluice would not enforce it%s on %s", specFieldsSuffix(policy), target)
	for _, served := range d.affects[target] {
		note(d.report(served), fix, "it would be served without %s", idOf(policy))
	}
}

// reportRouteReference lists an object that attaches to a served one in any other way.
func (d *dependents) reportRouteReference(u *unstructured.Unstructured, f field) {
	if !strings.HasSuffix(strings.TrimSuffix(f.key, "s"), "Ref") || isSolver(f) {
		return
	}
	ref := referenceAt(u, f, "")
	if isOneOf(f.key, "parentRef parentRefs gatewayRef gatewayRefs") {
		ref = referenceAt(u, f, "Gateway")
	}
	switch {
	case !carriesTraffic(ref.kind), d.affects[ref] == nil:
	case !inValues(f):
		d.report(u).warn("check that whatever reads it works with Sluice", "%s names %s, but Sluice does not read this kind", f.path, ref)
	case d.o.FromFiles:
		d.report(u).lack(fixRender, "it may create routes for %s, which were not checked", ref)
	}
}
