package kubernetes

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// tryVersions calls request with each version of a kind, the newest first, until the result is not 404.
func tryVersions(kind *graph.Kind, request func(schema.GroupVersionResource) error) error {
	err := request(kind.Resource)
	for _, version := range kind.OlderVersions {
		if apierrors.IsNotFound(err) {
			err = request(kind.Resource.GroupResource().WithVersion(version))
		}
	}
	return err
}

// resourceOf returns a kind's resource in the version in which an object was read.
func resourceOf(kind *graph.Kind, object metav1.Object) schema.GroupVersionResource {
	resource := kind.Resource
	if typed, ok := object.(interface {
		GroupVersionKind() schema.GroupVersionKind
	}); ok && typed.GroupVersionKind().Version != "" {
		resource.Version = typed.GroupVersionKind().Version
	}
	return resource
}

// modernize rewrites the spec of a Gateway API object to the form that translators read.
func modernize(kind *graph.Kind, u *unstructured.Unstructured) {
	if kind.Resource.Group != gatewayv1.GroupName {
		return
	}
	spec, _ := u.Object["spec"].(map[string]any)
	if tls, ok := spec["tls"].(map[string]any); ok && kind == kinds.BackendTLSPolicy.Kind { // v1alpha2
		spec["targetRefs"] = []any{spec["targetRef"]}
		spec["validation"] = map[string]any{
			"hostname":                tls["hostname"],
			"caCertificateRefs":       tls["caCertRefs"],
			"wellKnownCACertificates": tls["wellKnownCACerts"],
		}
		delete(spec, "targetRef")
		delete(spec, "tls")
	}
	replaceCoreGroup(spec)
}

// replaceCoreGroup replaces "core" in references, which Kong's controller accepts for the unnamed API group.
func replaceCoreGroup(value any) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			replaceCoreGroup(element)
		}
	case map[string]any:
		if value["group"] == "core" {
			value["group"] = ""
		}
		for key, member := range value {
			if key != "matchLabels" && key != "labels" && key != "annotations" {
				replaceCoreGroup(member)
			}
		}
	}
}
