package oldcontroller

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

// firewall is an object with the shape of a NetworkPolicy that limits who connects to pods.
type firewall struct {
	object  *unstructured.Unstructured
	subject selection
	// admitsSluice is set if a rule admits Sluice's pods to all ports. ports lists the single ports to which other
	// rules admit them.
	admitsSluice bool
	ports        []string
}

// direction is the key of a policy's rules.
type direction string

const (
	ingress direction = "ingress"
	egress  direction = "egress"
)

func rulesOf(u *unstructured.Unstructured, towards direction) []any {
	spec, _ := u.Object["spec"].(map[string]any)
	rules, _ := spec[string(towards)].([]any)
	return rules
}

// isolated returns the pods that a network policy applies to. ok is false if u does not have the shape of a
// NetworkPolicy, or does not restrict traffic in that direction.
func isolated(u *unstructured.Unstructured, towards direction) (subject selection, ok bool) {
	if !restrictsTraffic(u, towards) {
		return subject, false
	}
	subject, found := subjectOf(u)
	return subject, found || u.GetKind() == "NetworkPolicy"
}

// restrictsTraffic reports whether a policy restricts traffic in a direction. Cilium's enableDefaultDeny takes
// precedence, then policyTypes, then the presence of rules.
func restrictsTraffic(u *unstructured.Unstructured, towards direction) bool {
	spec, _ := u.Object["spec"].(map[string]any)
	if denies, found, _ := unstructured.NestedBool(spec, "enableDefaultDeny", string(towards)); found {
		return denies
	}
	if types, _ := spec["policyTypes"].([]any); len(types) > 0 {
		return slices.ContainsFunc(types, func(t any) bool { return strings.EqualFold(fmt.Sprint(t), string(towards)) })
	}

	restrictsByDefault := u.GetKind() == "NetworkPolicy" && towards == ingress && spec["types"] == nil
	hasRules := len(rulesOf(u, towards)) > 0 || len(rulesOf(u, towards+"Deny")) > 0
	return restrictsByDefault || hasRules
}

// subjectOf returns the selector in a policy's spec. Without one, it returns all pods of the policy's namespace.
func subjectOf(u *unstructured.Unstructured) (subject selection, found bool) {
	spec, _ := u.Object["spec"].(map[string]any)
	subject, _ = selectionAt(u, field{key: "podSelector", value: map[string]any{}})
	for key, value := range sorted(spec) {
		if s, ok := selectionAt(u, field{key: key, value: value, parent: spec}); ok {
			subject = s
			found = true
		}
	}
	return subject, found
}

func (d *dependents) asFirewall(u *unstructured.Unstructured) (w firewall, ok bool) {
	w.object = u
	w.subject, ok = isolated(u, ingress)
	if !ok {
		return w, false
	}
	for _, rule := range rulesOf(u, ingress) {
		admits, ports := d.readRule(namespaceOf(u), rule)
		if admits {
			w.admitsSluice = w.admitsSluice || ports == nil
			w.ports = append(w.ports, ports...)
		}
	}
	return w, ok
}

// readRule reports whether a rule is known to admit Sluice's pods, and to which ports.
func (d *dependents) readRule(namespace string, rule any) (admits bool, ports []string) {
	u := &unstructured.Unstructured{Object: map[string]any{"rule": rule}}
	u.SetNamespace(namespace)
	var hasPeers bool
	for _, f := range allFields(u) {
		s, isSelection := selectionAt(u, f)
		selectsSluice := isSelection && s.selects(d.sluice)
		admitsWholeCluster := f.key == "fromEntities" && isOneOf(f.text(), "all cluster")
		switch {
		case f.key == "action" && f.text() != "Allow":
			return false, nil
		case f.key == "port":
			ports = append(ports, fmt.Sprint(f.value))
		case selectsSluice, admitsWholeCluster:
			admits = true
		case strings.HasPrefix(f.key, "from"), f.key == "source":
			hasPeers = true
		}
	}
	return admits || !hasPeers, ports
}

// reportIsolation reports the routes whose backend Service a network policy may block for Sluice's pods. It checks
// every policy, not only those that name the old controller.
func (d *dependents) reportIsolation() {
	if d.isInPlace() && !d.controller.pod.Spec.HostNetwork { // Sluice's pods are admitted like the old ones
		return
	}

	var firewalls []firewall
	for _, u := range d.o.Objects {
		if w, ok := d.asFirewall(u); ok {
			firewalls = append(firewalls, w)
		}
	}
	if firewalls == nil {
		return
	}

	fix := "admit the pods labeled app.kubernetes.io/name=sluice-dataplane"
	if d.isInPlace() {
		fix = "admit the pods with the label " + inPlaceLabel + ", which are outside the nodes' network until the takeover"
	}

	for _, service := range d.list("Service") {
		routes := d.affects[idOf(service)]
		if routes == nil {
			continue
		}

		var names, listed []string
		for _, w := range d.closedFirewalls(service, firewalls) {
			names = append(names, idOf(w.object).String())
			if d.Reports[w.object] != nil {
				listed = append(listed, idOf(w.object).String())
			}
		}
		if names == nil {
			continue
		}

		if listed != nil { // they name the old controller, so they are the ones to change
			names = listed
		}
		for _, route := range routes {
			d.report(route).warn(fix, "%s may keep Sluice from %s", abbreviateList(names), idOf(service))
		}
	}
}

// closedFirewalls returns the firewalls that apply to a Service's pods, unless they admit Sluice to all of its ports.
func (d *dependents) closedFirewalls(service *unstructured.Unstructured, firewalls []firewall) (closed []firewall) {
	var spec corev1.ServiceSpec
	_ = convert(service.Object["spec"], &spec) // the check reports wrong types
	if len(spec.Selector) == 0 {
		return nil
	}

	pods := []labeled{{spec.Selector, d.namespaceSets[namespaceOf(service)]}}
	for _, pod := range d.pods {
		if labels.Equals(pod.namespace, pods[0].namespace) && selectsPod(service, pod.labels) {
			pods = append(pods, pod)
		}
	}

	for _, w := range firewalls {
		if !slices.ContainsFunc(pods, w.subject.selects) {
			continue
		}

		// Policies are additive: a port is open if any of them admits Sluice to it. Remove the ports that w
		// opens, so that spec.Ports holds those that are still closed.
		spec.Ports = slices.DeleteFunc(spec.Ports, func(p corev1.ServicePort) bool {
			isNumbered := p.TargetPort.IntVal != 0
			return slices.Contains(w.ports, p.TargetPort.String()) || (!isNumbered && slices.Contains(w.ports, fmt.Sprint(p.Port)))
		})
		if w.admitsSluice || len(spec.Ports) == 0 {
			return nil
		}
		closed = append(closed, w)
	}

	return closed
}
