package oldcontroller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// inPlaceLabel is the label by which the chart selects data planes that have the old pods' labels.
const inPlaceLabel = "sluice/dataplane"

// oldPort is an item of inPlace.ports.
type oldPort struct {
	Name          string `json:"name,omitempty"`
	ContainerPort int32  `json:"containerPort"`
}

// keepServices makes the data planes listen where the old Services lead. The chart's own Service only serves
// the comparison.
func (in *Installation) keepServices(services []service) {
	in.Values.set("inPlace.enabled", true)
	in.Values.set("proxy.type", corev1.ServiceTypeClusterIP)
	for _, s := range in.streams { // the chart opens this port on the node, if any
		s.publish(cmp.Or(in.controller.declaredPort(s.ContainerPort, s.Protocol).HostPort, s.ContainerPort), 0)
	}
	if len(services) > 0 {
		in.carry(services[0].report, "its address", "inPlace.service", services[0].object.GetName())
		in.readMainPorts(services[0])
	}
	ports := in.oldPorts()
	in.carry(in.report(in.controller.object), "the container's ports", "inPlace.ports", ports)
	for _, port := range ports {
		in.allowPort(port.ContainerPort)
	}
	for _, s := range services {
		in.keepService(s, ports)
	}
}

// oldPorts returns the controller's ports for clients, by the chart's names for them.
func (in *Installation) oldPorts() map[string]oldPort {
	c := in.controller
	ports := map[string]oldPort{}
	add := func(number int32, protocol corev1.Protocol) {
		if target := in.target(number, protocol); target != "" {
			ports[target] = oldPort{Name: c.declaredPort(number, protocol).Name, ContainerPort: number}
		}
	}
	add(c.port("http-port", 80), corev1.ProtocolTCP)
	add(c.port("https-port", 443), corev1.ProtocolTCP)
	add(in.redirectPort, corev1.ProtocolTCP)
	for _, s := range in.streams {
		add(s.ContainerPort, s.Protocol)
	}
	return ports
}

// keepService reports the ports of a Service that the data planes will not serve.
func (in *Installation) keepService(s service, ports map[string]oldPort) {
	var lost []string
	for _, p := range s.spec.Ports {
		port, found := ports[in.target(in.controller.containerPort(p), p.Protocol)]
		hasOtherName := p.TargetPort.Type == intstr.String && p.TargetPort.StrVal != port.Name
		if !found || hasOtherName {
			lost = append(lost, fmt.Sprint(p.Port))
		}
	}

	if lost != nil {
		s.report.differ("remove the port before Sluice joins, unless nothing uses it; Sluice's Admin API and web UI have a Service of their own",
			"Sluice's pods do not serve its port %s", strings.Join(lost, ", "))
	}

	if len(lost) == len(s.spec.Ports) {
		return
	}

	in.kept = append(in.kept, s.object)
	s.report.Carried = append(s.report.Carried, "it stays, and will lead to Sluice")

	isDualStack := strings.HasSuffix(stringAt(s.object, "spec", "ipFamilyPolicy"), "DualStack")
	if isDualStack || slices.Contains(s.spec.IPFamilies, corev1.IPv6Protocol) {
		for field, value := range fieldsOf(s.object, "spec") {
			if isOneOf(field, "ipFamilies ipFamilyPolicy") {
				in.carry(s.report, field, "proxy."+field, value)
			}
		}
	}
}

// servicesOf returns all Services that select a workload's pods.
func (in *Installation) servicesOf(workload *unstructured.Unstructured) []*unstructured.Unstructured {
	pod, _, _ := unstructured.NestedStringMap(workload.Object, "spec", "template", "metadata", "labels")
	return slices.DeleteFunc(in.list("Service"), func(u *unstructured.Unstructured) bool {
		return namespaceOf(u) != namespaceOf(workload) || !selectsPod(u, pod)
	})
}

// copyLabels gives the data planes all labels of the old pods, so that any selector treats both alike. It holds
// back one label of each Service's selector until they join: the one that the fewest policies select. It returns
// a data plane that has not joined.
func (d *dependents) copyLabels() labeled {
	selections := d.policySelections()
	uses := func(key string) (count int) {
		without := labeled{maps.Clone(d.sluice.own), d.sluice.namespace}
		delete(without.own, key)
		for _, s := range selections {
			if s.selects(without) != s.selects(d.sluice) {
				count++
			}
		}
		return count
	}

	early := d.podOf(d.controller.object).own
	late := map[string]string{}
	for _, service := range d.servicesOf(d.controller.object) {
		if !selectsPod(service, early) {
			continue
		}
		selector, _, _ := unstructured.NestedStringMap(service.Object, "spec", "selector")
		key := slices.MinFunc(slices.Sorted(maps.Keys(selector)), func(a, b string) int { return uses(a) - uses(b) })
		late[key] = early[key]
		delete(early, key)
	}

	r := d.report(d.controller.object)
	if len(early) > 0 {
		d.carry(r, "the pod's labels", "dataPlane.podLabels", early)
	}
	if len(late) > 0 {
		d.carry(r, "the labels that its Services select", "inPlace.joinLabels", late)
		d.Takeover.set("inPlace.join", true)
	}
	return labeled{early, d.sluice.namespace}
}

// policySelection is a selector in a policy.
type policySelection struct {
	selection
	policy *unstructured.Unstructured
}

func (d *dependents) policySelections() (all []policySelection) {
	for _, u := range d.o.Objects {
		if !strings.HasSuffix(u.GetKind(), "Policy") || isOfSluice(u) {
			continue
		}
		for _, s := range selectionsOf(u, allFields(u)) {
			all = append(all, policySelection{s, u})
		}
	}
	return all
}

// reportSelectorsInPlace lists the monitors of the old controller, and the selectors that tell its pods from
// Sluice's although the labels are the same, as by the service account.
func (d *dependents) reportSelectorsInPlace(u *unstructured.Unstructured, fields []field) {
	isMonitor := strings.HasSuffix(u.GetKind(), "Monitor") || strings.HasSuffix(u.GetKind(), "Scrape")
	var distinguishing []string
	for _, s := range selectionsOf(u, fields) {
		switch {
		case isMonitor && slices.ContainsFunc(d.old.labeled, s.selects):
			d.report(u).differ(fixMetrics, "%s selects the old controller, whose metrics end when it stops", s.path)
		case s.selects(d.old.proxy) != s.selects(d.sluice):
			distinguishing = append(distinguishing, s.path)
		}
	}
	if distinguishing != nil {
		d.report(u).differ("treat the service account sluice-dataplane like the old one before Sluice joins",
			"%s treats the old controller's pods and Sluice's differently", abbreviateList(distinguishing))
	}
}

const fixMetrics = "set serviceMonitor.enabled and networkPolicy.metricsFrom to scrape Sluice"

// healthPort returns the port on which the old pods report their health.
func (in *Installation) healthPort() int32 {
	if in.product == kong {
		return 8100
	}
	return in.controller.port("healthz-port", 10254)
}

// reportNeighbors lists what acts on Sluice's pods because they are in the old namespace and Services.
func (d *dependents) reportNeighbors() {
	namespace := namespaceOf(d.controller.object)
	for _, u := range d.o.Objects {
		switch {
		case idOf(u) == newID("Namespace", "", namespace):
			d.reportInjection(u, u.GetLabels(), u.GetAnnotations())
		case namespaceOf(u) != namespace, IsInert(u.GroupVersionKind().GroupKind()):
			continue
		case u.GetKind() == "ResourceQuota":
			d.report(u).differ("raise it if necessary", "it must have room for Sluice's pods beside the old ones")
		default:
			d.reportHealthChecks(u)
		}
	}
}

// reportHealthChecks refuses a load balancer that would take all of Sluice's pods out of service.
func (d *dependents) reportHealthChecks(u *unstructured.Unstructured) {
	port := fmt.Sprint(d.healthPort())
	for _, f := range allFields(u) {
		if strings.Contains(strings.ToLower(f.path), "health") && fmt.Sprint(f.value) == port && d.podOf(u).own == nil {
			d.report(u).block("check the proxy's own port instead", "%s checks the port %s, which Sluice's pods do not serve", f.path, port)
		}
	}
}
