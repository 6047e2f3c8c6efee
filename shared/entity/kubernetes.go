package entity

import (
	"slices"
	"strings"
)

const (
	// ControllerTag is on every entity of the Kubernetes controller.
	ControllerTag = "managed-by-sluice-controller"
	// NamespaceTagPrefix starts the tag that names the namespace of such an entity's source object.
	NamespaceTagPrefix = "k8s-namespace:"
	// PlaceholderTag is on the request-termination that the controller gives to a route without a backend.
	PlaceholderTag = "sluice-placeholder"
	// IngressNginxBackend is the name that ingress-nginx expects in a backend's certificate by default.
	IngressNginxBackend = "upstream_balancer"
)

// KubernetesNamespace returns the namespace that an entity with these tags was translated from, or "".
func KubernetesNamespace(tags []string) string {
	if !slices.Contains(tags, ControllerTag) {
		return ""
	}
	for _, tag := range tags {
		if namespace, ok := strings.CutPrefix(tag, NamespaceTagPrefix); ok {
			return namespace
		}
	}
	return ""
}
