package oldcontroller

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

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

// allFields returns what the author of an object wrote, other than its identity and labels.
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
				visit(field{fmt.Sprintf("%s[%d]", f.path, i), f.key, item, f.parent})
			}
			return
		}

		fields = append(fields, f)
		members, _ := f.value.(map[string]any)
		for key, value := range sorted(members) {
			visit(field{f.path + "." + key, key, value, members})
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
			visit(field{key, key, value, u.Object})
		}
	}
	return fields
}

func stringAt(u *unstructured.Unstructured, path ...string) string {
	text, _, _ := unstructured.NestedString(u.Object, path...)
	return text
}

// setFields names what an object configures, without the values.
func setFields(u *unstructured.Unstructured) string {
	var names []string
	for name := range fieldsOf(u, "spec") {
		if !strings.HasPrefix(name, "target") {
			names = append(names, name)
		}
	}
	if names == nil {
		return ""
	}
	return " (" + strings.Join(names, ", ") + ")"
}

// some names the first few of a set.
func some(names []string) string {
	const shown = 3
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// containsName reports whether a text has a name that is not part of a longer label or number.
func containsName(text, name string) bool {
	const inName = "abcdefghijklmnopqrstuvwxyz0123456789-"
	for name != "" {
		before, after, found := strings.Cut(text, name)
		if !found {
			break
		}
		if strings.TrimRight(before, inName) == before && strings.TrimLeft(after, inName) == after {
			return true
		}
		text = after
	}
	return false
}
