package installation

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

// keepFirewalls makes the chart's NetworkPolicies agree with those of the old pods. Policies add up: the chart's
// must not admit clients that the others keep out, and must allow the connections that only Sluice needs.
func (d *dependents) keepFirewalls(unjoined labeled) {
	clients := d.firewallsOf(d.old.proxy, ingress)
	isExempt := d.controller.pod.Spec.HostNetwork
	if len(clients) > 0 && !isExempt && !d.admitAllClients(clients) {
		for _, u := range clients {
			d.carry(d.report(u), "its limits on clients", "networkPolicy.admitClients", false)
		}
		d.kept = append(d.kept, clients...)
	}
	outgoing := d.firewallsOf(d.sluice, egress)
	if limitEgress(outgoing) || limitEgress(d.firewallsOf(unjoined, egress)) {
		for _, u := range outgoing {
			d.carry(d.report(u), "its limits on egress", "networkPolicy.dataPlaneEgress", true)
		}
		d.kept = append(d.kept, outgoing...)
	}
	// The old controller reaches the API server, and so do control planes that have the same policies.
	controlPlane := labeled{labels.Set{"app.kubernetes.io/name": "sluice-controlplane"}, d.sluice.namespace}
	general := d.firewallsOf(controlPlane, egress)
	if limitEgress(general) && (isExempt || !slices.Equal(general, outgoing)) {
		for _, u := range general {
			d.report(u).differ("set networkPolicy.apiServer, or allow it for the pods labeled app.kubernetes.io/name=sluice-controlplane",
				"it may keep Sluice's control planes from the API server")
		}
	}
}

// firewallsOf returns the policies that isolate a pod in a direction.
func (d *dependents) firewallsOf(pod labeled, towards direction) (policies []*unstructured.Unstructured) {
	for _, u := range d.o.Objects {
		if subject, ok := isolated(u, towards); ok && subject.selects(pod) {
			policies = append(policies, u)
		}
	}
	return policies
}

// openRules returns the ports of each rule that names no peers; nil stands for all ports.
func openRules(policies []*unstructured.Unstructured, towards direction) (open [][]any) {
	for _, u := range policies {
		if u.GroupVersionKind().Group != "networking.k8s.io" { // elsewhere an empty rule may allow nothing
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
