package oldcontroller

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// The GatewayClass that the chart creates.
const (
	ChartClass      = "sluice"
	ChartController = "sluice-gateway.github.io/controller"
)

func gatewayClassOf(u *unstructured.Unstructured) string {
	return stringAt(u, "spec", "gatewayClassName")
}

func (d *dependents) isUnmanaged(gateway *unstructured.Unstructured) bool {
	class := d.byID[newID("GatewayClass", "", gatewayClassOf(gateway))]
	return class != nil && class.GetName() != d.o.GatewayClass && class.GetAnnotations()["konghq.com/gatewayclass-unmanaged"] == "true"
}

// findGatewayControllers adds the implementations that the served Gateways come from: those of the classes that
// served objects still pass, or else of the classes that no Gateway has any more.
func (d *dependents) findGatewayControllers() {
	if len(d.gateways) == 0 {
		return
	}

	var passed, abandoned []*unstructured.Unstructured
	gateways := d.list("Gateway")
	for _, class := range d.list("GatewayClass") {
		switch {
		case stringAt(class, "spec", "controllerName") == ChartController:
			d.addParameters(class)
		case d.affects[idOf(class)] != nil:
			passed = append(passed, class)
		case !slices.ContainsFunc(gateways, func(u *unstructured.Unstructured) bool { return gatewayClassOf(u) == class.GetName() }):
			abandoned = append(abandoned, class)
		}
	}

	if passed == nil && d.o.GatewayClass == "" {
		passed = abandoned
	}
	for _, class := range passed {
		d.addGatewayClass(class)
	}
	if passed == nil && len(gateways) == len(d.gateways) {
		d.addGatewayGroups()
	}

	if d.o.GatewayClass != "" {
		d.old.gatewayClasses = append(d.old.gatewayClasses, d.o.GatewayClass)
	}
	if d.o.GatewayClass != "" && passed == nil { // a class that a controller creates is named after that controller
		d.old.addDomain(d.o.GatewayClass + ".io")
	}
	for _, gateway := range d.gateways {
		d.addParameters(gateway)
	}

	if len(d.old.domains)+len(d.old.gatewayClasses) == 0 {
		d.Warnings = append(d.Warnings,
			"found no other implementation of the Gateways; if they come from one, check the unchanged objects with --gateway-class")
		return
	}

	d.old.podsKnown = false
	d.Values.set("controller.enabled", true)
	d.copySettings()
	d.Unchecked = append(d.Unchecked, Difference{
		Message: "the Gateways' old controller has its own flags, configuration file and defaults, such as timeouts, which were not read",
		Fix:     "compare them with the chart's values",
	})

	for _, u := range d.workloads() {
		if d.runsGateway(u) && d.Reports[u] == nil {
			d.report(u).warn("compare it with the chart's dataPlane values", "it seems to run the old controller or its proxies, and is not carried over")
			d.addWorkload(u)
		}
	}
}

func (d *dependents) addGatewayClass(class *unstructured.Unstructured) {
	d.old.gatewayClasses = append(d.old.gatewayClasses, class.GetName())
	d.addParameters(class)
	domain, _, _ := strings.Cut(stringAt(class, "spec", "controllerName"), "/")
	d.old.addDomain(domain)
	if d.affects[idOf(class)] != nil {
		return
	}
	for _, gateway := range d.gateways {
		d.affects[idOf(class)] = append(d.affects[idOf(class)], d.affects[idOf(gateway)]...)
	}
}

// addGatewayGroups recognizes an implementation whose class is gone by the customary name of its API group.
func (d *dependents) addGatewayGroups() {
	for _, u := range d.o.Objects {
		group := u.GroupVersionKind().Group
		if strings.HasPrefix(group, "gateway.") && !strings.HasPrefix(group, "gateway.networking.") && !d.old.hasDomain(group) {
			d.old.addDomain(group)
		}
	}
}

// productInDomain finds envoy in gateway.envoyproxy.io, and contour in projectcontour.io.
var productInDomain = regexp.MustCompile(`(?:^|\.)(?:project)?([a-z]{4,}?)(?:proxy|hq)?\.[a-z]+$`)

func (f *footprint) addDomain(domain string) {
	if domain != "" {
		f.domains = append(f.domains, domain)
	}
	if match := productInDomain.FindStringSubmatch(domain); match != nil {
		f.names = append(f.names, match[1])
	}
}

// runsGateway reports whether a workload's pods are labeled with an old class, or with a Gateway that is replaced,
// or run the product's image under a service account with its name.
func (d *dependents) runsGateway(u *unstructured.Unstructured) bool {
	c := newController(u, func(container corev1.Container) bool { return d.old.isNamedIn(container.Image) })
	if c != nil && c.container.Name == c.pod.Spec.Containers[0].Name && d.old.isNamedIn(c.pod.Spec.ServiceAccountName) {
		return true
	}
	pod := d.podOf(u).labels
	for key, value := range pod {
		prefix, namesGateway := strings.CutSuffix(key, "gateway-name")
		gateway := id{"Gateway", cmp.Or(pod[prefix+"gateway-namespace"], namespaceOf(u)), value}
		if namesGateway && d.affects[gateway] != nil {
			return true
		}
		if strings.HasSuffix(key, "gatewayclass") && slices.Contains(d.old.gatewayClasses, value) {
			return true
		}
	}
	return false
}

// reportConfiguration lists the parameters of the old classes, and the other objects of the old controller's API groups.
func (d *dependents) reportConfiguration(u *unstructured.Unstructured) {
	isParameters := slices.Contains(d.old.parameters, idOf(u))
	if isParameters || d.old.hasDomain(u.GroupVersionKind().Group) {
		d.report(u).warn(fixByHand, "it configures the old controller%s, and Sluice does not read it", specFieldsSuffix(u))
	}
	if !isParameters {
		return
	}
	for _, gateway := range d.gateways {
		d.report(gateway).warn("compare the old parameters with the chart's values",
			"it gets its own Service and address, to which the old controller's parameters do not apply")
	}
}

// independentAnnotation matches the annotations that are read by Sluice, or by a tool that works with every implementation.
var independentAnnotation = regexp.MustCompile(`^external-dns\.|(cert-manager\.io|konghq\.com|sluice-gateway\.github\.io)/`)

// reportAnnotations lists the annotations that the old implementation may read: any annotation on a Gateway, and
// its own annotations on other objects.
func (d *dependents) reportAnnotations(u *unstructured.Unstructured) {
	if len(d.gateways) == 0 || d.affects[idOf(u)] == nil || isOneOf(u.GetKind(), "Ingress Namespace") {
		return
	}
	for key := range sorted(withoutBookkeeping(u.GetAnnotations())) {
		domain, _, _ := strings.Cut(key, "/")
		mayBeRead := slices.Contains(d.gateways, u) || d.old.hasDomain(domain) || d.old.isNamedIn(domain)
		if mayBeRead && !independentAnnotation.MatchString(key) {
			d.report(u).warn(fixByHand, "annotation %s is ignored", key)
		}
	}
}

// reportAddresses lists the Gateways that rely on sharing an address, because each gets its own.
func (d *dependents) reportAddresses() {
	if len(d.gateways) < 2 {
		return
	}

	d.Warnings = append(d.Warnings,
		fmt.Sprintf("the %d Gateways get a Service each, which by default means as many load balancers and addresses", len(d.gateways)))
	users := map[string][]*unstructured.Unstructured{}
	for _, u := range d.gateways {
		for _, name := range d.namesOfGateway(u) {
			users[name] = append(users[name], u)
		}
	}

	shared := map[*unstructured.Unstructured][]string{}
	for name, gateways := range users {
		if name == "" || len(gateways) == 1 {
			continue
		}
		for _, u := range gateways {
			shared[u] = append(shared[u], name)
		}
	}

	for u, names := range shared {
		d.report(u).warn("if clients need one address, move the listeners to one Gateway or its ListenerSets",
			"it shares %s with another Gateway, but gets an address of its own", abbreviateList(names))
	}
}

// namesOfGateway returns the addresses and host names under which clients reach a Gateway.
func (d *dependents) namesOfGateway(u *unstructured.Unstructured) (names []string) {
	var gateway gatewayv1.Gateway
	_ = convert(u.Object, &gateway) // the check reports wrong types
	for _, address := range gateway.Status.Addresses {
		names = append(names, address.Value)
	}
	for _, address := range gateway.Spec.Addresses {
		names = append(names, address.Value)
	}
	for _, served := range d.affects[idOf(u)] {
		for _, f := range allFields(served) {
			if f.key == "hostnames" || (f.key == "hostname" && strings.HasPrefix(f.path, "spec.listeners")) {
				names = append(names, f.text())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
