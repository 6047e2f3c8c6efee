package kubernetes

import (
	"encoding/json"
	"errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// item is a decoded object. It is immutable.
type item struct {
	// object is nil in a stub, which records only that an object of an OnDemand kind exists.
	object  metav1.Object
	name    graph.Name
	version string
	// unknown has the members of the spec that object lacks.
	unknown graph.Members
	// err is set if the object decoded only in part.
	err error
}

// GetObjectKind implements runtime.Object, so that a list can hold items.
func (*item) GetObjectKind() schema.ObjectKind { return schema.EmptyObjectKind }

// DeepCopyObject implements runtime.Object.
func (i *item) DeepCopyObject() runtime.Object { return i }

// decode converts an object to the Go type of its kind. It drops what no translator reads, from u too.
func decode(kind *graph.Kind, u *unstructured.Unstructured) *item {
	unstructured.RemoveNestedField(u.Object, "metadata", "managedFields")
	if kind != kinds.Ingress.Kind { // an update of an Ingress's status also stores its annotations
		unstructured.RemoveNestedField(u.Object, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	}
	modernize(kind, u)

	object := kind.New()
	err := convert(u.Object, object)
	if err != nil {
		delete(u.Object, "status") // another controller's status does not break an object
		object = kind.New()
		err = convert(u.Object, object)
	}
	if err != nil {
		_ = convert(map[string]any{"metadata": u.Object["metadata"]}, object) // the API server has validated it
		err = errors.New("decode " + kind.Name + ": " + err.Error())
	}
	return &item{object: object, name: graph.NameOf(u), version: u.GetResourceVersion(), unknown: unknownMembers(kind, u, object), err: err}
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
