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

// keepServices sets the Helm values for a takeover in place: the old controller's Services stay, and the data planes
// listen on their target ports. The chart's own Service is only for comparing responses before the switch.
func (in *Installation) keepServices(services []service) {
	in.Values.set("inPlace.enabled", true)
	in.Values.set("proxy.type", corev1.ServiceTypeClusterIP)

	// With dataPlane.hostPorts, the chart opens a stream's port on the node, so it must equal the old hostPort.
	for _, s := range in.streams {
		declared := in.controller.declaredPort(s.ContainerPort, s.Protocol)
		port := cmp.Or(declared.HostPort, s.ContainerPort)
		s.publish(port, 0)
	}

	if len(services) > 0 {
		published := services[0]
		in.setValue(published.report, "its address", "inPlace.service", published.object.GetName())
		in.readMainPorts(published)
	}

	ports := in.oldPorts()
	in.setValue(in.report(in.controller.object), "the container's ports", "inPlace.ports", ports)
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
		s.report.warn("remove the port before Sluice joins, unless nothing uses it; Sluice's Admin API and web UI have a Service of their own",
			"Sluice's pods do not serve its port %s", strings.Join(lost, ", "))
	}

	if len(lost) == len(s.spec.Ports) {
		return
	}

	in.kept = append(in.kept, s.object)
	s.report.Carried = append(s.report.Carried, "the Service is kept and will send traffic to Sluice's pods")

	isDualStack := strings.HasSuffix(stringAt(s.object, "spec", "ipFamilyPolicy"), "DualStack")
	if isDualStack || slices.Contains(s.spec.IPFamilies, corev1.IPv6Protocol) {
		for field, value := range fieldsOf(s.object, "spec") {
			if isOneOf(field, "ipFamilies ipFamilyPolicy") {
				in.setValue(s.report, field, "proxy."+field, value)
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

// copyLabels gives the data planes all labels of the old pods, so that selectors treat both alike.
//
// The old Services must not send traffic to the data planes until the user sets inPlace.join. One label of each
// Service's selector therefore goes into inPlace.joinLabels instead of dataPlane.podLabels. copyLabels returns
// the labels of a data plane before inPlace.join is set.
func (d *dependents) copyLabels() labeled {
	selections := d.policySelections()
	podLabels := d.podOf(d.controller.object).labels
	joinLabels := map[string]string{}
	for _, service := range d.servicesOf(d.controller.object) {
		if !selectsPod(service, podLabels) { // one of its labels is already in joinLabels
			continue
		}
		selector, _, _ := unstructured.NestedStringMap(service.Object, "spec", "selector")
		key := d.leastUsedLabel(selector, selections)
		joinLabels[key] = podLabels[key]
		delete(podLabels, key)
	}

	r := d.report(d.controller.object)
	if len(podLabels) > 0 {
		d.setValue(r, "the pod's labels", "dataPlane.podLabels", podLabels)
	}
	if len(joinLabels) > 0 {
		d.setValue(r, "the labels that its Services select", "inPlace.joinLabels", joinLabels)
		d.Takeover.set("inPlace.join", true)
	}
	return labeled{labels: podLabels, namespace: d.sluice.namespace}
}

// leastUsedLabel returns the key of a Service's selector on which the fewest policy selectors depend. Of equals, it
// returns the first in alphabetical order.
func (d *dependents) leastUsedLabel(selector map[string]string, selections []policySelection) string {
	keys := slices.Sorted(maps.Keys(selector))
	return slices.MinFunc(keys, func(a, b string) int {
		return cmp.Compare(d.countLabelUses(a, selections), d.countLabelUses(b, selections))
	})
}

// countLabelUses counts the policy selectors whose result for a data plane changes if it lacks a label.
func (d *dependents) countLabelUses(key string, selections []policySelection) (count int) {
	without := labeled{labels: maps.Clone(d.sluice.labels), namespace: d.sluice.namespace}
	delete(without.labels, key)

	for _, s := range selections {
		if s.selects(without) != s.selects(d.sluice) {
			count++
		}
	}
	return count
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

// reportSelectorsInPlace reports the selectors of an object that need attention although the labels are copied:
//
//   - those of a monitor that scrapes the old controller, whose metrics end when it stops;
//   - those that match only the old pods or only Sluice's, for example by service account.
func (d *dependents) reportSelectorsInPlace(u *unstructured.Unstructured, fields []field) {
	isMonitor := strings.HasSuffix(u.GetKind(), "Monitor") || strings.HasSuffix(u.GetKind(), "Scrape")
	var distinguishing []string
	for _, s := range selectionsOf(u, fields) {
		switch {
		case isMonitor && slices.ContainsFunc(d.old.labeled, s.selects):
			d.report(u).warn(fixMetrics, "%s selects the old controller, whose metrics end when it stops", s.path)
		case s.selects(d.old.proxy) != s.selects(d.sluice):
			distinguishing = append(distinguishing, s.path)
		}
	}
	if distinguishing != nil {
		d.report(u).warn("treat the service account sluice-dataplane like the old one before Sluice joins",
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
			d.report(u).warn("raise it if necessary", "it must have room for Sluice's pods beside the old ones")
		default:
			d.reportHealthChecks(u)
		}
	}
}

// reportHealthChecks refuses a load balancer that would take all of Sluice's pods out of service.
func (d *dependents) reportHealthChecks(u *unstructured.Unstructured) {
	isWorkload := d.podOf(u).labels != nil
	if isWorkload { // its probes check its own pods
		return
	}

	port := fmt.Sprint(d.healthPort())
	for _, f := range allFields(u) {
		isHealthCheck := strings.Contains(strings.ToLower(f.path), "health")
		if isHealthCheck && fmt.Sprint(f.value) == port {
			d.report(u).block("check the proxy's own port instead", "%s checks the port %s, which Sluice's pods do not serve", f.path, port)
		}
	}
}
