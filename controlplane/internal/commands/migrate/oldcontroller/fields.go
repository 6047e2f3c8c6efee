package oldcontroller

import (
	"encoding/base64"
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// field is a value at any depth of an object of any kind. The items of a list have the list's key and parent.
type field struct {
	path, key string
	value     any
	parent    map[string]any
}

// text returns the value if it is a string.
func (f field) text() string {
	text, _ := f.value.(string)
	return text
}

// member returns a string in the value, if that is a map.
func (f field) member(key string) string {
	members, _ := f.value.(map[string]any)
	text, _ := members[key].(string)
	return text
}

// embeddedValues matches the keys under which Helm values are kept as text.
var embeddedValues = regexp.MustCompile(`^values(Content|Inline)?$|values\.ya?ml$`)

// allFields flattens an object into its fields at every depth, including annotations and embedded Helm values.
// It skips apiVersion, kind, status, the annotations that tools add, and all other metadata.
func allFields(u *unstructured.Unstructured) (fields []field) {
	var visit func(f field)
	visit = func(f field) {
		if f.text() != "" && embeddedValues.MatchString(f.key) {
			var values map[string]any
			if err := yaml.Unmarshal([]byte(f.text()), &values); err == nil {
				f.value = values
			}
		}
		if items, ok := f.value.([]any); ok {
			for i, item := range items {
				visit(field{path: fmt.Sprintf("%s[%d]", f.path, i), key: f.key, value: item, parent: f.parent})
			}
			return
		}

		fields = append(fields, f)
		members, _ := f.value.(map[string]any)
		for key, value := range sorted(members) {
			visit(field{path: f.path + "." + key, key: key, value: value, parent: members})
		}
	}

	for key, value := range sorted(withoutBookkeeping(u.GetAnnotations())) {
		visit(field{path: "metadata.annotations." + key, key: key, value: value})
	}

	if u.GetKind() == "Secret" { // never parsed, so that no path quotes its content
		data, _, _ := unstructured.NestedStringMap(u.Object, "data")
		for key, encoded := range sorted(data) {
			text, _ := base64.StdEncoding.DecodeString(encoded)
			fields = append(fields, field{path: "data." + key, value: string(text)})
		}
		return fields
	}

	for key, value := range sorted(u.Object) {
		if !isOneOf(key, "apiVersion kind metadata status") {
			visit(field{path: key, key: key, value: value, parent: u.Object})
		}
	}
	return fields
}

func stringAt(u *unstructured.Unstructured, path ...string) string {
	text, _, _ := unstructured.NestedString(u.Object, path...)
	return text
}
