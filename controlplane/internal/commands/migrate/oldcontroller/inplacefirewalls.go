package oldcontroller

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

// keepFirewalls makes the chart's NetworkPolicies agree with those of the old pods. Policies add up: the chart's
// must not admit clients that the others keep out, and must allow the connections that only Sluice needs.
func (d *dependents) keepFirewalls(unjoined labeled) {
	controlPlane := labeled{labels.Set{"app.kubernetes.io/name": "sluice-controlplane"}, d.sluice.namespace}
	d.reportOrderedPolicies(d.old.proxy, unjoined, controlPlane)

	isExempt := d.controller.pod.Spec.HostNetwork
	clients := d.firewallsOf(d.old.proxy, ingress)
	if len(clients) > 0 && !isExempt && !d.admitAllClients(clients) {
		d.relyOn(clients, "its limits on clients", "networkPolicy.admitClients", false)
	}
	outgoing := d.firewallsOf(d.sluice, egress)
	early := d.firewallsOf(unjoined, egress)
	if limitEgress(outgoing) || limitEgress(early) {
		d.relyOn(slices.Concat(outgoing, early), "its limits on egress", "networkPolicy.dataPlaneEgress", true)
	}
	if isExempt && limitEgress(outgoing) {
		for _, u := range outgoing {
			d.report(u).warn("allow the pods with the label "+inPlaceLabel+" to reach the backends before they join",
				"it limits the egress of Sluice's data planes until the takeover, but not that of the old pods in the nodes' network")
		}
	}
	// The old controller reaches the API server, and so do control planes that have the same policies.
	general := d.firewallsOf(controlPlane, egress)
	if limitEgress(general) && (isExempt || !slices.Equal(general, outgoing)) {
		for _, u := range general {
			d.report(u).warn(
				"set networkPolicy.apiServer; with Cilium, allow the entity kube-apiserver for app.kubernetes.io/name=sluice-controlplane instead",
				"it may keep Sluice's control planes from the API server",
			)
		}
	}
}

// relyOn sets a value with which Sluice needs the policies.
func (d *dependents) relyOn(policies []*unstructured.Unstructured, source, path string, value bool) {
	for _, u := range policies {
		if !slices.Contains(d.report(u).Carried, source+" -> "+path) {
			d.setValue(d.report(u), source, path, value)
		}
		if !slices.Contains(d.kept, u) {
			d.kept = append(d.kept, u)
		}
	}
}

// isAdditive reports whether an object is a network policy whose rules add up with the chart's.
func isAdditive(u *unstructured.Unstructured) bool {
	return isOneOf(u.GroupVersionKind().GroupKind().String(),
		"NetworkPolicy.networking.k8s.io CiliumNetworkPolicy.cilium.io CiliumClusterwideNetworkPolicy.cilium.io")
}

// networkPolicies returns the network policies of any implementation that can apply in the old namespace, except Sluice's own.
func (d *dependents) networkPolicies() (policies []*unstructured.Unstructured) {
	for _, u := range d.o.Objects {
		isClusterWide := u.GetNamespace() == "" && !isOneOf(u.GetKind(), "NetworkPolicy CiliumNetworkPolicy")
		isNear := isClusterWide || namespaceOf(u) == namespaceOf(d.controller.object)
		if strings.HasSuffix(u.GetKind(), "NetworkPolicy") && isNear && !isOfSluice(u) {
			policies = append(policies, u)
		}
	}
	return policies
}

func isOfSluice(u *unstructured.Unstructured) bool {
	return u.GetLabels()["app.kubernetes.io/part-of"] == "sluice"
}

// reportOrderedPolicies lists the other network policies that may select one of the pods, such as Calico's. They
// can deny or pass, so what the chart's policies do beside them depends on their order.
func (d *dependents) reportOrderedPolicies(pods ...labeled) {
	for _, u := range d.networkPolicies() {
		if subject, _ := subjectOf(u); !isAdditive(u) && slices.ContainsFunc(pods, subject.selects) {
			d.report(u).warn(
				"if it limits clients, set networkPolicy.admitClients=false; if it limits egress, let Sluice's pods reach each other and the API server",
				"it may select Sluice's pods, and was not compared with the chart's NetworkPolicies, which admit all clients",
			)
		}
	}
}

// firewallsOf returns the additive policies that isolate a pod in a direction.
func (d *dependents) firewallsOf(pod labeled, towards direction) (policies []*unstructured.Unstructured) {
	isolates := func(part *unstructured.Unstructured) bool {
		subject, ok := isolated(part, towards)
		selector, _, _ := unstructured.NestedFieldNoCopy(part.Object, "spec", "endpointSelector")
		return ok && subject.selects(pod) && !strings.Contains(fmt.Sprint(selector), "reserved:") // Cilium's names for what is no pod
	}
	for _, u := range d.networkPolicies() {
		if isAdditive(u) && slices.ContainsFunc(partsOf(u), isolates) {
			policies = append(policies, u)
		}
	}
	return policies
}

// partsOf returns a policy, and a copy of it for each item of Cilium's specs.
func partsOf(u *unstructured.Unstructured) []*unstructured.Unstructured {
	parts := []*unstructured.Unstructured{u}
	specs, _ := u.Object["specs"].([]any)
	for _, spec := range specs {
		parts = append(parts, &unstructured.Unstructured{Object: map[string]any{"kind": u.GetKind(), "metadata": u.Object["metadata"], "spec": spec}})
	}
	return parts
}

// openRules returns the ports of each rule that names no peers; nil stands for all ports.
func openRules(policies []*unstructured.Unstructured, towards direction) (open [][]any) {
	for _, u := range policies {
		if u.GetKind() != "NetworkPolicy" { // an empty rule of Cilium allows nothing
			continue
		}
		for _, item := range rulesOf(u, towards) {
			rule, _ := item.(map[string]any)
			from, _ := rule["from"].([]any)
			to, _ := rule["to"].([]any)
			ports, _ := rule["ports"].([]any)
			if len(from)+len(to) == 0 {
				open = append(open, ports)
			}
		}
	}
	return open
}

func limitEgress(policies []*unstructured.Unstructured) bool {
	allowsAll := func(ports []any) bool { return len(ports) == 0 }
	return len(policies) > 0 && !slices.ContainsFunc(openRules(policies, egress), allowsAll)
}

// admitAllClients reports whether policies admit everyone to each of the controller's ports for clients.
func (d *dependents) admitAllClients(policies []*unstructured.Unstructured) bool {
	open := map[string]bool{}
	for _, ports := range openRules(policies, ingress) {
		if len(ports) == 0 {
			return true
		}
		for _, item := range ports {
			port, _ := item.(map[string]any)
			open[fmt.Sprint(port["port"])] = true
		}
	}
	for _, port := range d.oldPorts() {
		if !open[port.Name] && !open[fmt.Sprint(port.ContainerPort)] {
			return false
		}
	}
	return true
}
