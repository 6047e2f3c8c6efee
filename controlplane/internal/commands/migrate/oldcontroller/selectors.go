package oldcontroller

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

// labeled is a pod or a Service as selectors see it.
type labeled struct {
	// labels are those of the object, and namespace those of its namespace.
	labels, namespace labels.Set
}

// selection is a label selector with the namespaces that it searches.
type selection struct {
	path              string
	labels, namespace labels.Selector
}

func (s selection) selects(l labeled) bool {
	return s.labels.Matches(l.labels) && s.namespace.Matches(l.namespace)
}

// selectionAt reads a field that has the shape of a selector. It searches the namespaces that the fields
// beside it name, or else that of its object.
func selectionAt(u *unstructured.Unstructured, f field) (selection, bool) {
	if !isSelector(f.key, f.value) {
		return selection{}, false
	}

	s := selection{path: f.path, labels: labels.Everything(), namespace: labels.Everything()}
	if isNamespaceKey(f.key) {
		for key, value := range f.parent {
			if !isNamespaceKey(key) && isSelector(key, value) {
				return s, false // the namespace selector only scopes the selector beside it
			}
		}
		s.namespace = parseSelector(f.value)
		return s, true
	}

	requirements, _ := parseSelector(f.value).Requirements()
	for _, r := range requirements {
		if key, found := namespaceLabel(r.Key()); found {
			s.namespace = require(s.namespace, key, r)
		} else {
			s.labels = s.labels.Add(r)
		}
	}

	switch {
	case !s.namespace.Empty():
	case f.parent["namespaceSelector"] != nil:
		s.namespace = parseSelector(f.parent["namespaceSelector"])
	case f.parent["namespaces"] != nil:
		s.namespace = parseSelector(map[string]any{"matchNames": f.parent["namespaces"]})
	case f.parent["clientConfig"] != nil: // a webhook covers the cluster, even if its manifest has a namespace
	case u.GetNamespace() != "" && !strings.Contains(strings.ToLower(f.key), "service"):
		s.namespace = labels.SelectorFromSet(labels.Set{corev1.LabelMetadataName: u.GetNamespace()})
	}
	return s, true
}

func require(s labels.Selector, key string, like labels.Requirement) labels.Selector {
	r, err := labels.NewRequirement(key, like.Operator(), like.ValuesUnsorted())
	if err != nil {
		return s
	}
	return s.Add(*r)
}

// namespaceLabel returns the label of a namespace that Cilium's or Calico's label of a pod stands for.
func namespaceLabel(key string) (string, bool) {
	if isOneOf(key, "io.kubernetes.pod.namespace projectcalico.org/namespace") {
		return corev1.LabelMetadataName, true
	}
	return strings.CutPrefix(key, "io.cilium.k8s.namespace.labels.")
}

func isNamespaceKey(key string) bool { return strings.Contains(strings.ToLower(key), "namespace") }

// isSelector accepts an empty selector only where it means all pods or namespaces, and not "unset".
func isSelector(key string, value any) bool {
	key = strings.ToLower(key)
	members, isMap := value.(map[string]any)
	switch {
	case strings.Contains(key, "node"):
		return false
	case isMap && isOneOf(key, "podselector namespaceselector endpointselector fromendpoints toendpoints"):
		return true
	case members["matchLabels"] == nil && members["matchExpressions"] == nil && !strings.Contains(key, "selector"):
		return false
	}
	return !parseSelector(value).Empty()
}

var (
	// comparison matches a term of a selector in text form, such as app=web or app in {'a', 'b'}.
	comparison = regexp.MustCompile(`([\w./-]+)(?:\s*==?\s*(['"]?[\w.-]+)|\s+in\s*[({]([^)}]*))`)
	labelValue = regexp.MustCompile(`[\w.-]+`)
)

// parseSelector reads a LabelSelector, a map of labels, a list of names or an expression. It leaves out the
// terms that it cannot read, so the result may select more.
func parseSelector(value any) labels.Selector {
	var written struct {
		metav1.LabelSelector
		MatchNames []string
		Labels     map[string]string
	}
	_ = convert(value, &written)

	values := map[string][]string{corev1.LabelMetadataName: written.MatchNames}
	for key, text := range labels.Merge(written.MatchLabels, written.Labels) {
		values[key] = []string{text}
	}
	switch value := value.(type) {
	case string:
		for _, term := range comparison.FindAllStringSubmatch(value, -1) {
			values[term[1]] = append(values[term[1]], labelValue.FindAllString(term[2]+term[3], -1)...)
		}
	case map[string]any:
		for key, member := range value {
			if text, ok := member.(string); ok && written.MatchLabels == nil && !isOneOf(key, "group kind") {
				values[key] = []string{text}
			}
		}
	}

	terms := written.MatchExpressions
	for key, texts := range values {
		terms = append(terms, metav1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpIn, Values: texts})
	}

	selector := labels.NewSelector()
	for _, term := range terms {
		term.Key = strings.TrimPrefix(strings.TrimPrefix(term.Key, "k8s:"), "any:")
		if term.Key == "projectcalico.org/name" {
			term.Key = corev1.LabelMetadataName
		}
		if one, err := metav1.LabelSelectorAsSelector(&metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{term}}); err == nil {
			requirements, _ := one.Requirements()
			selector = selector.Add(requirements...)
		}
	}
	return selector
}

func selectionsOf(u *unstructured.Unstructured, fields []field) (selections []selection) {
	for _, f := range fields {
		if s, ok := selectionAt(u, f); ok && f.key != "targetSelectors" {
			selections = append(selections, s)
		}
	}
	return selections
}

var lastIndex = regexp.MustCompile(`\[\d+\][^\[]*$`)

// reportSelectors lists the selectors that match the old controller, unless they or another in their list
// match Sluice too.
func (d *dependents) reportSelectors(u *unstructured.Unstructured, fields []field) {
	if d.isInPlace() && d.old.podsKnown {
		d.reportSelectorsInPlace(u, fields)
		return
	}

	selections := selectionsOf(u, fields)
	var certain, likely, exempt []string
	for _, s := range selections {
		sluiceIsAdded := slices.ContainsFunc(selections, func(other selection) bool {
			inSameList := lastIndex.ReplaceAllString(other.path, "") == lastIndex.ReplaceAllString(s.path, "")
			return inSameList && other.selects(d.sluice) && !other.selects(labeled{})
		})
		selectsOld := slices.ContainsFunc(d.old.labeled, s.selects)
		switch {
		case sluiceIsAdded:
		case s.selects(d.sluice):
			if !selectsOld && d.old.labeled != nil {
				exempt = append(exempt, s.path)
			}
		case selectsOld:
			certain = append(certain, s.path)
		case d.resembles(s):
			likely = append(likely, s.path)
		}
	}

	fix := "select Sluice too: its pods have the label app.kubernetes.io/name=sluice-dataplane, and listen on 8000 and 8443, with metrics on 8007"
	if w, ok := d.asFirewall(u); ok && slices.ContainsFunc(d.old.labeled, w.subject.selects) {
		fix = "the chart's own policy admits all clients, and policies add up: to keep a ban, use a global ip-restriction plugin, " +
			"or set networkPolicy.enabled=false and write policies for Sluice's namespace"
	}

	if certain != nil {
		d.report(u).warn(fix, "%s selects the old controller's pods, Service or namespace, but not Sluice's", abbreviateList(certain))
	}
	if likely != nil {
		d.report(u).warn(fix, "%s may select the old controller, not all of whose labels were found", abbreviateList(likely))
	}
	if exempt != nil {
		d.report(u).warn("exempt Sluice too, if it needs that", "%s exempts the old controller, but not Sluice", abbreviateList(exempt))
	}
}

// resembles reports whether a selector may match the old controller by labels that were not found.
func (d *dependents) resembles(s selection) bool {
	if d.old.podsKnown {
		for _, namespace := range d.namespaceSets {
			if s.namespace.Matches(namespace) {
				return false
			}
		}
		isSuggestive := !s.labels.Empty() || d.old.isNamedIn(s.namespace.String()) || strings.Contains(s.namespace.String(), "ingress")
		return d.o.FromFiles && isSuggestive && s.labels.Matches(labels.Set(d.controller.pod.Labels))
	}
	if !s.labels.Empty() && slices.ContainsFunc(d.pods, s.selects) {
		return false
	}
	text := fmt.Sprint(s.labels, " ", s.namespace)
	return d.old.isNamedIn(text) || (len(d.gateways) > 0 && strings.Contains(text, "gateway-name"))
}
