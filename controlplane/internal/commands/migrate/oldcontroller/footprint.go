package oldcontroller

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

// footprint holds everything by which another object can refer to the old controller.
type footprint struct {
	// labeled and objects hold its pods and Services. podsKnown is false if there may be more.
	labeled   []labeled
	objects   []id
	podsKnown bool
	// proxy is a pod that clients connect to.
	proxy labeled
	// mentions maps its addresses and identities to the objects that have them.
	mentions map[string]id
	// names are those of the product, and domains those of its API groups and annotations.
	names, domains []string
	gatewayClasses []string
	// parameters lists the objects that its classes and Gateways refer to.
	parameters []id
}

func (f *footprint) isNamedIn(text string) bool {
	return slices.ContainsFunc(f.names, func(name string) bool { return strings.Contains(text, name) })
}

// labelMatcher matches a label matcher in a query for logs or metrics, such as namespace=~"a|b", also inside JSON.
var labelMatcher = regexp.MustCompile(`[{,]\s*\w+\s*=~?\s*\\?"([^"\\]+)`)

// isQueriedIn reports whether a query selects the old controller by its namespace, workload, Service or product.
func (f *footprint) isQueriedIn(text string) bool {
	for _, match := range labelMatcher.FindAllStringSubmatch(text, -1) {
		for value := range strings.SplitSeq(match[1], "|") {
			name := strings.Trim(value, "()^$.*+-")
			isOwn := slices.ContainsFunc(f.objects, func(object id) bool { return name == object.name || name == object.namespace })
			if f.isNamedIn(name) || (isOwn && !isOneOf(name, "default kube-system")) {
				return true
			}
		}
	}
	return false
}

func (f *footprint) hasDomain(domain string) bool {
	return slices.ContainsFunc(f.domains, func(own string) bool { return strings.HasSuffix("."+domain, "."+own) })
}

func (d *dependents) findIngressController() {
	d.old.mentions = map[string]id{}
	d.old.podsKnown = d.controller != nil
	d.addParameters(d.byID[newID("IngressClass", "", d.class)])
	if d.product == nil {
		return
	}
	d.old.names = slices.Clone(d.product.aliases)
	if d.controller == nil {
		return
	}
	for _, u := range append(slices.Clone(d.companions), d.controller.object) {
		d.addWorkload(u)
	}
}

func (d *dependents) addParameters(u *unstructured.Unstructured) {
	if u == nil {
		return
	}
	for _, f := range allFields(u) {
		if !isOneOf(f.key, "parameters parametersRef") || f.member("name") == "" {
			continue
		}
		ref := referenceAt(u, f, "")
		d.old.parameters = append(d.old.parameters, ref)
		if d.byID[ref] == nil {
			d.Unchecked = append(d.Unchecked, Difference{Message: fmt.Sprintf("%s, which configures %s, was not found", ref, idOf(u)), Fix: fixRender})
		}
	}
}

// accountLabel is how Cilium selects pods by their service account.
const accountLabel = "io.cilium.k8s.policy.serviceaccount"

// addWorkload adds pods of the old controller, with their identity, Services and namespace.
func (d *dependents) addWorkload(u *unstructured.Unstructured) {
	pod := d.podOf(u)
	namespace := namespaceOf(u)
	account := id{"ServiceAccount", namespace, cmp.Or(stringAt(u, "spec", "template", "spec", "serviceAccountName"), "default")}
	pod.labels = labels.Merge(pod.labels, labels.Set{accountLabel: account.name})
	if d.controller != nil && u == d.controller.object {
		d.old.proxy = pod
	}

	d.old.labeled = append(d.old.labeled, pod)
	d.old.objects = append(d.old.objects, idOf(u), account)
	d.old.mentions["ns/"+namespace+"/sa/"+account.name] = account
	d.old.mentions[account.name+"."+namespace+".serviceaccount"] = account
	for _, service := range d.servicesOf(u) {
		d.addService(service)
	}

	if object := d.byID[newID("Namespace", "", namespace)]; object != nil && !d.isInPlace() {
		metadata := withoutBookkeeping(labels.Merge(object.GetLabels(), object.GetAnnotations()))
		maps.DeleteFunc(metadata, func(key, _ string) bool {
			return key == "kubernetes.io/metadata.name" || strings.HasPrefix(key, "pod-security.")
		})
		if len(metadata) > 0 {
			d.report(object).warn("give Sluice's namespace those that act on pods, such as a service mesh's",
				"the old controller's namespace has %s", strings.Join(slices.Sorted(maps.Keys(metadata)), ", "))
		}
	}
}

func selectsPod(service *unstructured.Unstructured, pod labels.Set) bool {
	selector, _, _ := unstructured.NestedStringMap(service.Object, "spec", "selector")
	return len(selector) > 0 && labels.SelectorFromSet(selector).Matches(pod)
}

func (d *dependents) addService(u *unstructured.Unstructured) {
	service := idOf(u)
	d.old.labeled = append(d.old.labeled, labeled{u.GetLabels(), d.namespaceSets[service.namespace]})
	if slices.Contains(d.kept, u) { // whatever refers to it will reach Sluice
		return
	}

	d.old.objects = append(d.old.objects, service)
	r := d.Reports[u]
	if r == nil {
		d.report(u).warn("compare it with the chart's proxy values and admin values", "it selects the old controller's pods, and is not carried over")
	} else if len(r.Carried)+len(r.Differences) == 0 {
		return // only the certificate of the controller's own webhook has its address
	}

	addresses := []string{service.name + "." + service.namespace, stringAt(u, "spec", "clusterIP")}
	balancers, _, _ := unstructured.NestedSlice(u.Object, "status", "loadBalancer", "ingress")
	for _, balancer := range balancers {
		addresses = append(addresses, field{value: balancer}.member("ip"), field{value: balancer}.member("hostname"))
	}

	for _, address := range addresses {
		if strings.ContainsAny(address, ".:") {
			d.old.mentions[address] = service
		}
	}
}

var (
	servicePath = regexp.MustCompile(`(?i)(service|backend|\bto\b)[^.]*(\.name)?$|host(name)?$|\.env\[\d+\]\.value$`)
	clusterName = regexp.MustCompile(`[a-z0-9-]+\.[a-z0-9-]+\.svc\b`)
)

// listsNamespaces ignores the namespaces that hold much else, unless they are the sources of a rule.
func listsNamespaces(f field) bool {
	isShared := isOneOf(f.text(), "default kube-system")
	return strings.HasSuffix(strings.ToLower(f.key), "namespaces") && (!isShared || strings.Contains(f.path, ".from["))
}

// refersTo reports whether the field's text names an object. beside is the field's parent, read as a reference.
func (f field) refersTo(object, beside id) bool {
	text := f.text()
	isLocal := beside.namespace == object.namespace
	switch {
	case f.key == "name" && beside == object:
		return true
	case isLocal && text == object.name && strings.HasSuffix(f.path, "scaleTargetRef.name"):
		return true
	case object.kind != "Service":
		return false
	case text == object.namespace+"/"+object.name && servicePath.MatchString(f.path):
		return true
	case !isLocal:
		return false
	case text == object.name && servicePath.MatchString(f.path):
		return true
	case containsName(strings.ReplaceAll(text, ".", "-"), "//"+object.name): // the host of a URL
		return true
	}
	return f.key != "image" && strings.HasPrefix(text, object.name+":") // host:port
}

// referent describes the part of the old controller that a field refers to, or returns "".
func (d *dependents) referent(u *unstructured.Unstructured, f field) string {
	text := f.text()
	if text == "" || strings.Contains(f.path, ".clientConfig.") { // its admission webhook is removed with it
		return ""
	}

	beside := referenceAt(u, field{value: f.parent}, "")
	for _, object := range d.old.objects {
		if f.refersTo(object, beside) {
			return object.String()
		}
		if text == object.namespace && listsNamespaces(f) && !d.isInPlace() {
			return "namespace"
		}
	}

	for mention, object := range sorted(d.old.mentions) {
		if containsName(text, mention) {
			return object.String()
		}
	}

	if d.product == ingressNginx && strings.Contains(text, "nginx_ingress_controller_") {
		return "metrics"
	}
	if d.old.isQueriedIn(text) {
		return "logs or metrics"
	}
	if !d.old.podsKnown && d.old.isNamedIn(text) && slices.ContainsFunc(clusterName.FindAllString(text, -1), d.old.isNamedIn) {
		return "Service, judging by the name"
	}
	return ""
}

// reportReferences prints paths and never values, which may be secrets.
func (d *dependents) reportReferences(u *unstructured.Unstructured, fields []field) {
	paths := map[string][]string{}
	for _, f := range fields {
		if referent := d.referent(u, f); referent != "" {
			paths[referent] = append(paths[referent], f.path)
		}
	}
	fix := "point it at Sluice when you switch"
	if d.isInPlace() {
		fix = "if it allows or protects traffic, add Sluice before it joins; otherwise point it at Sluice once the old controller has stopped"
	}
	for referent, at := range sorted(paths) {
		d.report(u).warn(fix, "%s refers to the old controller's %s", abbreviateList(at), referent)
	}
}
