package oldcontroller

import (
	"cmp"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

const classAnnotation = "kubernetes.io/ingress.class"

// classController returns spec.controller of an IngressClass, or "" if it does not exist.
func (in *Installation) classController(class string) (name string) {
	for _, u := range in.classes {
		if u.GetName() == class {
			name, _, _ = unstructured.NestedString(u.Object, "spec", "controller")
		}
	}
	return name
}

// servesClass reports whether a controller serves a value of spec.ingressClassName.
func (in *Installation) servesClass(c *controller, class string) bool {
	name := in.classController(class)
	if name == "" {
		return in.o.FromFiles && class == c.annotationClass()
	}
	byName := isTrue(c.flags["ingress-class-by-name"]) && class == c.annotationClass()
	return byName || name == cmp.Or(c.flags["controller-class"], "k8s.io/ingress-nginx")
}

func (in *Installation) classesOf(c *controller) (names []string) {
	for _, u := range in.classes {
		if in.servesClass(c, u.GetName()) {
			names = append(names, u.GetName())
		}
	}
	return names
}

// readAliases carries over the further classes that the controller serves, except for the classes that another
// controller has as its --ingress-class.
func (in *Installation) readAliases(r *Report) {
	aliases := in.classesOf(in.controller)
	annotated := in.controller.annotationClass()
	isUsed := slices.ContainsFunc(in.list("Ingress"), func(u *unstructured.Unstructured) bool { return u.GetAnnotations()[classAnnotation] == annotated })
	if isUsed && in.classController(annotated) == "" {
		aliases = append(aliases, annotated)
	}
	aliases = slices.DeleteFunc(aliases, func(name string) bool {
		return name == in.class || slices.ContainsFunc(in.others, func(c *controller) bool { return c.annotationClass() == name })
	})
	if len(aliases) > 0 {
		in.derive(r, "its other classes", "kubernetes_class_aliases", strings.Join(aliases, ","))
	}
}

// readScope carries over the namespaces that the controller watches.
func (in *Installation) readScope(r *Report) {
	flags := in.controller.flags
	source := "--watch-namespace"
	switch {
	case flags["watch-namespace"] != "":
		in.namespaces = []string{flags["watch-namespace"]}
	case flags["watch-namespace-selector"] != "":
		source = "--watch-namespace-selector"
		selector, err := labels.Parse(flags["watch-namespace-selector"])
		if err != nil {
			selector = labels.Nothing()
		}
		in.namespaces = []string{}
		for name, set := range sorted(in.namespaceLabels()) {
			if selector.Matches(set) {
				in.namespaces = append(in.namespaces, name)
			}
		}
		r.warn("add new namespaces to controller.namespaces", "%s becomes a list of the %d namespaces that it selects now", source, len(in.namespaces))
	default:
		return
	}

	watched := append(slices.Clone(in.namespaces), namespaceOf(in.controller.object))
	for _, setting := range objectFlags {
		if namespace, _, found := strings.Cut(in.Settings.String(setting), "/"); found {
			watched = append(watched, namespace)
		}
	}
	slices.Sort(watched)
	in.derive(r, source, "kubernetes_namespaces", strings.Join(slices.Compact(watched), ","))
}

// whyIgnored returns why ingress-nginx does not serve an Ingress, or "" if it does.
func (in *Installation) whyIgnored(ing *networkingv1.Ingress) string {
	c := in.controller
	class, annotated := ing.Annotations[classAnnotation]
	var selected bool
	switch {
	case in.namespaces != nil && !slices.Contains(in.namespaces, ing.Namespace):
		return "its namespace"
	case isTrue(c.flags["disable-catch-all"]) && ing.Spec.DefaultBackend != nil:
		return "--disable-catch-all"
	case ing.Spec.IngressClassName != nil:
		selected = in.servesClass(c, *ing.Spec.IngressClassName)
	case annotated:
		selected = class == c.annotationClass()
	default:
		selected = isTrue(c.flags["watch-ingress-without-class"]) || in.getsDefaultClass()
	}

	if !selected {
		return "its class"
	}
	return ""
}

// getsDefaultClass reports whether an API server will give a class of the controller to Ingresses without one.
func (in *Installation) getsDefaultClass() bool {
	return in.o.FromFiles && slices.ContainsFunc(in.classes, func(u *unstructured.Unstructured) bool {
		return u.GetAnnotations()[networkingv1.AnnotationIsDefaultIngressClass] == "true" && in.servesClass(in.controller, u.GetName())
	})
}

// Compare reports an Ingress that the controller's flags treat differently than Sluice does.
func (in *Installation) Compare(u *unstructured.Unstructured, servedBySluice bool) {
	if in.controller == nil || in.product != ingressNginx {
		return
	}
	var ing networkingv1.Ingress
	if err := convert(u.Object, &ing); err != nil {
		return
	}
	switch reason := in.whyIgnored(&ing); {
	case servedBySluice && reason != "":
		in.report(u).warn("delete it or change its class, unless it should be reachable",
			"Sluice would serve it, but ingress-nginx ignores it because of %s", reason)
	case !servedBySluice && reason == "":
		in.report(u).warn("give it the class "+in.class+" and watch its namespace, if it should be reachable",
			"ingress-nginx serves it, but Sluice would not")
	case servedBySluice:
		in.compareGated(u)
	}
}

// compareServerName reports a TLS backend to which ingress-nginx sends no SNI.
func (in *Installation) compareServerName(u *unstructured.Unstructured) {
	annotations := u.GetAnnotations()
	usesTLS := isOneOf(strings.ToUpper(annotations[annotationPrefix+"/backend-protocol"]), "HTTPS GRPCS")
	if in.product == ingressNginx && usesTLS && annotations[annotationPrefix+"/proxy-ssl-server-name"] == "" {
		in.report(u).warn("if the backend chooses by SNI, set proxy-ssl-name, and proxy-ssl-server-name to on",
			"Sluice sends the backend an SNI, and ingress-nginx by default does not")
	}
}

// compareProtocols reports an Ingress for plain HTTP that Kong serves over TLS too. Only its expressions router matches by protocol.
func (in *Installation) compareProtocols(u *unstructured.Unstructured) {
	if in.product != kong || in.controller == nil || in.controller.variables("KONG_")["router_flavor"] == "expressions" {
		return
	}
	protocols := strings.ReplaceAll(u.GetAnnotations()["konghq.com/protocols"], ",", " ")
	isPlain := isOneOf("http", protocols) || isOneOf("grpc", protocols)
	hasTLS := isOneOf("https", protocols) || isOneOf("grpcs", protocols)
	if isPlain && !hasTLS && in.controller.flags["https-port"] != "" {
		in.report(u).warn("add https or grpcs to konghq.com/protocols, if clients reach it over TLS",
			"Kong's traditional router also serves it over TLS; in Sluice those requests go to another route, or get 404")
	}
}

// compareAnnotations reports the other product's annotations, which the old controller ignores and Sluice would obey.
func (in *Installation) compareAnnotations(u *unstructured.Unstructured) {
	if in.product == nil || in.Settings.IsSet("kubernetes_annotations") {
		return
	}
	for key := range sorted(u.GetAnnotations()) {
		if strings.HasPrefix(key, in.product.ignoredPrefix) {
			in.report(u).warn("remove it, or set controller.annotations="+in.product.annotations+", unless you want it to apply",
				"Sluice would read annotation %s, which %s ignores", key, in.product.name)
		}
	}
}
