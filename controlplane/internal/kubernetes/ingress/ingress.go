// Package ingress translates Ingresses to expression routes on proxy_listen, and their TLS sections to
// SNIs. It obeys the annotations of Kong and, through package nginx, those of ingress-nginx.
package ingress

import (
	"slices"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// Translators holds the translators of Ingresses. They are separate so that a new certificate or
// address does not rerun routes.
var Translators = []*graph.Translator{
	graph.NewTranslator("ingress", kinds.Ingress, translateRoutes),
	graph.NewTranslator("ingress-tls", kinds.Ingress, translateTLS),
	graph.NewTranslator("ingress-bindings", kinds.Ingress, translateBindings),
	graph.NewTranslator("ingress-status", kinds.Ingress, translateStatus),
	graph.NewTranslator("ingress-class-parameters", kinds.IngressClass, warnIgnoredInClass),
	graph.NewTranslator("ingress-class-events", kinds.IngressClass, warnClass),
	graph.NewTranslator("ingress-class-defaults", kinds.IngressClass, translateClassDefaults),
}

// controllers lists the values of an IngressClass's spec.controller that Sluice serves, besides ingress-nginx's.
var controllers = []string{"sluice-gateway.github.io/controller", "ingress-controllers.konghq.com/kong"}

// class describes the IngressClass that the ingress_class setting names.
type class struct {
	// foreign is set if it belongs to another controller.
	foreign   bool
	isDefault bool
	// nginx selects the defaults of ingress-nginx.
	nginx bool
}

// configuredClass describes the class to serve. The class is served even if its IngressClass does not exist,
// because uninstalling the chart of the previous controller deletes that object.
var configuredClass = graph.NewFunc("ingress-class", nil, func(v *graph.View, _ struct{}) class {
	name := v.Config().IngressClass
	c := kinds.IngressClass.Get(v, "", name)
	if c == nil {
		return class{nginx: name == "nginx" || nginx.HasConfigMap(v)}
	}
	replacesNginx := isNginxController(c.Spec.Controller) || nginx.HasConfigMap(v)
	return class{
		foreign:   !replacesNginx && !slices.Contains(controllers, c.Spec.Controller),
		isDefault: c.Annotations[networkingv1.AnnotationIsDefaultIngressClass] == "true",
		nginx:     replacesNginx || name == "nginx",
	}
})

func classOf(v *graph.View) class { return configuredClass.Call(v, struct{}{}) }

// isOurs reports whether an Ingress selects the configured class. The legacy annotation takes precedence.
func isOurs(v *graph.View, ing *networkingv1.Ingress) bool {
	name := ing.Annotations["kubernetes.io/ingress.class"]
	if name == "" && ing.Spec.IngressClassName != nil {
		name = *ing.Spec.IngressClassName
	}
	c := classOf(v)
	config := v.Config()
	switch {
	case c.foreign:
		return false
	case name == "":
		return c.isDefault || config.WithoutClass
	}
	return name == config.IngressClass || slices.Contains(config.ClassAliases, name)
}

// ours returns those of the Ingresses that select the configured class, the oldest first.
func ours(v *graph.View, list []*networkingv1.Ingress) []*networkingv1.Ingress {
	list = slices.DeleteFunc(list, func(ing *networkingv1.Ingress) bool { return !isOurs(v, ing) })
	slices.SortFunc(list, func(a, b *networkingv1.Ingress) int { return graph.CompareAge(a, b) })
	return list
}
