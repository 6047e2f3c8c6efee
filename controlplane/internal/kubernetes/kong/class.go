package kong

import (
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// classCondition names the class in which a global plugin without a class applies. Unlike the store, the status
// outlasts a control plane that has no disk.
const classCondition = "DefaultClass"

func className(o metav1.Object) string { return o.GetAnnotations()["kubernetes.io/ingress.class"] }

// inClass reports whether an object has the controller's class annotation, or has none while the
// controller's IngressClass is the cluster's default. A global plugin that has applied stays in the class
// when that is no longer the default. Otherwise routes that name the class would be served without the plugin.
func inClass(v *graph.View, o metav1.Object) bool {
	if class := className(o); class != "" {
		return class == v.Config().IngressClass
	}
	if hasDefaultClass(v) {
		return true
	}
	p, isPlugin := o.(*kinds.Plugin)
	return isPlugin && isGlobal(p) && appliedBefore(v, p)
}

func appliedBefore(v *graph.View, p *kinds.Plugin) bool {
	if c := meta.FindStatusCondition(p.Status.Conditions, classCondition); c != nil && c.Message == v.Config().IngressClass {
		return true
	}
	return v.IsStoredFor(globalTranslator, graph.NameOf(p), "plugins", "plugin")
}

func isDefault(class *networkingv1.IngressClass) bool {
	return class != nil && class.Annotations[networkingv1.AnnotationIsDefaultIngressClass] == "true"
}

// hasDefaultClass reports whether the controller's IngressClass is the cluster's default.
func hasDefaultClass(v *graph.View) bool {
	return isDefault(kinds.IngressClass.Get(v, "", v.Config().IngressClass))
}

// reportClasslessGlobal records whether a global plugin without a class applies.
func reportClasslessGlobal(v *graph.View, p *kinds.Plugin) {
	if !isGlobal(p) || p.Disabled || className(p) != "" {
		return
	}

	const advice = "set the annotation kubernetes.io/ingress.class"
	ref := kinds.KongClusterPlugin.Ref(p)
	class := v.Config().IngressClass
	if !inClass(v, p) {
		if !slices.ContainsFunc(kinds.IngressClass.List(v), isDefault) {
			cause := kinds.IngressClass.Blamef(graph.Name{Name: class},
				"it names no class, and does not apply because IngressClass %s is not the default; %s", class, advice)
			v.Warn(ref, "NoClass", "%v", cause)
		}
		return
	}

	if !hasDefaultClass(v) {
		cause := kinds.IngressClass.Blamef(graph.Name{Name: class},
			"it names no class, and applies only because IngressClass %s was the default; %s", class, advice)
		v.Warn(ref, "NoClass", "%v", cause)
	}

	v.KeepStatusIf(IsTrial(v))
	kinds.KongClusterPlugin.SetStatus(v, p, func(o *kinds.Plugin, _ graph.Progress) {
		meta.SetStatusCondition(&o.Status.Conditions, metav1.Condition{Type: classCondition, Status: metav1.ConditionTrue, Reason: "Applied", Message: class})
	})
}

// oldestInClass returns the object that wins a conflict, or nil if none has the controller's class.
func oldestInClass[T metav1.Object](v *graph.View, objects []T) (oldest T) {
	objects = slices.DeleteFunc(objects, func(o T) bool { return !inClass(v, o) })
	if len(objects) == 0 {
		return oldest
	}
	return slices.MinFunc(objects, func(a, b T) int { return graph.CompareAge(a, b) })
}
