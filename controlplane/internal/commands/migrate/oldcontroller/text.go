package oldcontroller

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// specFieldsSuffix formats the names of the non-empty fields of an object's spec for a message, as " (a, b)". It
// omits the target fields, such as targetRefs, and returns "" if none are left.
func specFieldsSuffix(u *unstructured.Unstructured) string {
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

// abbreviateList formats the distinct names in sorted order, as "a, b, c and 2 more".
func abbreviateList(names []string) string {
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
