// Package targetref finds the objects that a policy attaches to. It goes by the shape of Gateway API policy
// attachment, so it needs no knowledge of the policy's kind.
package targetref

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Target selects objects of one kind. Its other fields match any object if they are empty.
type Target struct {
	Group, Kind     string
	Namespace, Name string
	Labels          labels.Selector
}

// Of returns the targets in spec.targetRef, spec.targetRefs and spec.targetSelectors. A restriction that it cannot
// evaluate, such as a sectionName or a selector of namespaces, is left out, so that no target is missed.
func Of(policy *unstructured.Unstructured) (targets []Target) {
	spec, _ := policy.Object["spec"].(map[string]any)
	for _, field := range []string{"targetRef", "targetRefs", "targetSelectors"} {
		entries, isList := spec[field].([]any)
		if !isList {
			entries = []any{spec[field]}
		}
		for _, entry := range entries {
			if fields, _ := entry.(map[string]any); text(fields, "kind") != "" {
				targets = append(targets, parse(fields, policy.GetNamespace()))
			}
		}
	}
	return targets
}

func parse(fields map[string]any, home string) Target {
	t := Target{
		Group:     text(fields, "group"),
		Kind:      text(fields, "kind"),
		Namespace: cmp.Or(text(fields, "namespace"), home),
		Name:      text(fields, "name"),
	}
	if t.Group == "core" {
		t.Group = ""
	}
	if from := text(fields, "namespaces", "from"); from != "" && from != "Same" {
		t.Namespace = ""
	}
	var selector metav1.LabelSelector
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &selector); err == nil {
		t.Labels, _ = metav1.LabelSelectorAsSelector(&selector) // nil if it is invalid
	}
	return t
}

func text(fields map[string]any, path ...string) string {
	value, _, _ := unstructured.NestedString(fields, path...)
	return value
}

// Matches reports whether the target selects an object.
func (t Target) Matches(kind schema.GroupKind, o metav1.Object) bool {
	sameKind := t.Kind == kind.Kind && (t.Group == "" || t.Group == kind.Group)
	sameNamespace := t.Namespace == "" || o.GetNamespace() == "" || t.Namespace == o.GetNamespace()
	sameName := t.Name == "" || t.Name == o.GetName()
	hasLabels := t.Labels == nil || t.Labels.Matches(labels.Set(o.GetLabels()))
	return sameKind && sameNamespace && sameName && hasLabels
}
