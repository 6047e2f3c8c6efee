package kubernetes

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// unknownMembers returns the members of a spec that the object's Go type has no field for, or nil. The specs of Services and
// Namespaces are Kubernetes's to obey, and grow with each of its releases.
func unknownMembers(kind *graph.Kind, u *unstructured.Unstructured, object metav1.Object) graph.Members {
	if kind == kinds.Service.Kind || kind == kinds.Namespace.Kind {
		return nil
	}

	found := graph.Members{}
	findUnknown(found, "spec", u.Object["spec"], fieldTypes(reflect.TypeOf(object).Elem())["spec"])
	if len(found) == 0 {
		return nil
	}
	return found
}

// findUnknown adds what is lost when a value is decoded into a type, which is nil if there is no field for it. Unlike
// Kubernetes's strict decoder, it does not stop after 100 members, which could hide one that restricts access.
func findUnknown(found graph.Members, path string, value any, into reflect.Type) {
	if into == nil {
		if !isEmpty(value) {
			found[path] = value
		}
		return
	}
	if into.Kind() == reflect.Pointer {
		into = into.Elem()
	}

	if items, isList := value.([]any); isList && into.Kind() == reflect.Slice {
		for i, item := range items {
			findUnknown(found, fmt.Sprintf("%s[%d]", path, i), item, into.Elem())
		}
	}
	if members, isObject := value.(map[string]any); isObject && into.Kind() == reflect.Struct {
		types := fieldTypes(into)
		for name, member := range members {
			findUnknown(found, path+"."+name, member, types[name])
		}
	}
}

// isEmpty reports whether a value asks for nothing, as "" and {requests: []} do.
func isEmpty(value any) bool {
	switch value := value.(type) {
	case []any:
		return len(value) == 0
	case map[string]any:
		return !slices.ContainsFunc(slices.Collect(maps.Values(value)), func(member any) bool { return !isEmpty(member) })
	}
	return value == nil || value == ""
}

// fieldTypeCache maps a reflect.Type to its fieldTypes.
var fieldTypeCache sync.Map

// fieldTypes returns the types of a struct's fields by their names in JSON.
func fieldTypes(t reflect.Type) map[string]reflect.Type {
	if cached, found := fieldTypeCache.Load(t); found {
		return cached.(map[string]reflect.Type)
	}

	types := map[string]reflect.Type{}
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" && field.Anonymous {
			maps.Copy(types, fieldTypes(field.Type))
		} else {
			types[name] = field.Type
		}
	}
	fieldTypeCache.Store(t, types)
	return types
}
