package kubernetes

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// maxConfigMapData is the size in bytes up to which a ConfigMap's data is kept. Translators read lists of
// headers from small ones, and only CAs and stream ports from the others.
const maxConfigMapData = 4 << 10

// namedConfigMaps returns the ConfigMaps that settings name.
func namedConfigMaps(c graph.Config) []graph.Name {
	return []graph.Name{c.NginxConfigMap, c.TCPServices, c.UDPServices}
}

// item is a decoded object. It is immutable.
type item struct {
	object metav1.Object
	// err is set if the object decoded only in part.
	err error
}

// GetObjectKind implements runtime.Object, so that a list can hold items.
func (*item) GetObjectKind() schema.ObjectKind { return schema.EmptyObjectKind }

// DeepCopyObject implements runtime.Object.
func (i *item) DeepCopyObject() runtime.Object { return i }

// decode converts an object to the Go type of its kind. It drops what no translator reads, from u too.
// The ConfigMaps in whole keep their data, whatever its size.
func decode(kind *graph.Kind, u *unstructured.Unstructured, whole ...graph.Name) *item {
	unstructured.RemoveNestedField(u.Object, "metadata", "managedFields")
	if kind != kinds.Ingress.Kind { // an update of an Ingress's status also stores its annotations
		unstructured.RemoveNestedField(u.Object, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	}
	if kind == kinds.ConfigMap.Kind && !slices.Contains(whole, graph.NameOf(u)) {
		if u.GetLabels()["konghq.com/ca-cert"] != "true" { // a labeled CA has a class annotation
			unstructured.RemoveNestedField(u.Object, "metadata", "annotations")
		}
		for _, field := range []string{"data", "binaryData"} {
			data, _ := u.Object[field].(map[string]any)
			if text, _ := json.Marshal(data); len(text) > maxConfigMapData {
				maps.DeleteFunc(data, func(key string, _ any) bool {
					isPort := strings.Trim(key, "0123456789") == ""
					return !isPort && key != "ca.crt" && key != "cert" && key != "id"
				})
			}
		}
	}
	modernize(kind, u)
	object := kind.New()
	if convert(u.Object, object) == nil {
		return &item{object: object}
	}
	delete(u.Object, "status") // another controller's status does not break an object
	object = kind.New()
	err := convert(u.Object, object)
	if err != nil {
		_ = convert(map[string]any{"metadata": u.Object["metadata"]}, object) // the API server has validated it
		err = errors.New("decode " + kind.Name + ": " + err.Error())
	}
	return &item{object, err}
}

// convert copies a value to another type through JSON.
func convert(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return utiljson.Unmarshal(text, to)
}

// encode converts an object for the dynamic client.
func encode(kind *graph.Kind, object metav1.Object) (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	if err := convert(object, &u.Object); err != nil {
		return nil, err
	}
	u.SetGroupVersionKind(resourceOf(kind, object).GroupVersion().WithKind(kind.Name))
	return u, nil
}
