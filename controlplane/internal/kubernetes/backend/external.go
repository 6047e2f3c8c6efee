package backend

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// externalTarget returns the target of an ExternalName Service.
func externalTarget(v *graph.View, s *corev1.Service, port int32) (string, error) {
	host := strings.ToLower(strings.TrimSuffix(s.Spec.ExternalName, "."))
	target := net.JoinHostPort(host, strconv.Itoa(int(port)))
	if _, err := schema.ParseHostPort(target); err != nil {
		return "", fmt.Errorf("externalName %q: %w", host, err)
	}
	if !v.Config().Trusts(s.Namespace) {
		if err := checkTenantHost(v, s, host); err != nil {
			return "", fmt.Errorf("externalName %q: %w, unless the namespace is in kubernetes_trusted_namespaces", host, err)
		}
	}
	return target, nil
}

// checkTenantHost refuses a host that names the data plane itself, or crosses into another namespace.
// The data planes resolve it, so it could otherwise publish the Admin API or another tenant's Service.
// It sees only the name; the data planes check what DNS returns for it.
func checkTenantHost(v *graph.View, s *corev1.Service, host string) error {
	if ip, err := netip.ParseAddr(host); err == nil {
		if !ip.Unmap().IsGlobalUnicast() {
			return errors.New("loopback and link-local addresses are not allowed")
		}
		return nil
	}

	relative, inCluster := strings.CutSuffix(host, "."+v.Config().ClusterDomain)
	labels := strings.Split(relative, ".")
	last := len(labels) - 1
	switch labels[last] {
	case "localhost", "localdomain", "pod":
		return errors.New("local and pod names are not allowed")
	case "svc":
		labels = labels[:last]
		inCluster = true
	}
	if len(labels) < 2 {
		return errors.New("a name without a domain is not allowed")
	}

	// The search path of a pod completes "service.namespace" and "pod.service.namespace".
	name := graph.Name{Namespace: labels[len(labels)-1], Name: labels[len(labels)-2]}
	other := kinds.Service.Get(v, name.Namespace, name.Name)
	if !inCluster && other == nil {
		return nil
	}
	if !kong.Granted(v, kinds.Service.Ref(s), graph.Ref{Kind: kinds.Service.Kind, Name: name}) {
		return kinds.Service.Blamef(name, "the reference to Service %s needs a ReferenceGrant", name)
	}
	if other != nil && other.Spec.Type == corev1.ServiceTypeExternalName {
		return errors.New("another ExternalName Service is not allowed")
	}
	return nil
}
