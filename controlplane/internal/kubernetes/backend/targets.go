package backend

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var slicesByService = graph.NewIndex(kinds.EndpointSlice, func(s *discoveryv1.EndpointSlice) []graph.Name {
	return []graph.Name{{Namespace: s.Namespace, Name: s.Labels[discoveryv1.LabelServiceName]}}
})

type targetsKey struct {
	port
	upstreamID string
}

// String names the unit. The IDs of stored targets depend on this format.
func (k targetsKey) String() string {
	return fmt.Sprintf("{{{%s %s} %d} %s}", k.service.Namespace, k.service.Name, k.number, k.upstreamID)
}

// targets adds the targets of an upstream. It is the only unit that reads EndpointSlices, and has no
// result, so an endpoint change reruns nothing else. Removing a target lets its requests finish.
var targets = graph.NewFunc("targets", targetsKey.source, func(v *graph.View, k targetsKey) struct{} {
	if s, p, err := k.get(v); err == nil {
		addresses := endpoints(v, s, p)
		if len(addresses) == 0 {
			emptyUpstreams.Publish(v, k.upstreamID, struct{}{})
		}
		for _, address := range addresses {
			addTarget(v, k.upstreamID, address.String())
		}
	}
	return struct{}{}
})

// emptyUpstreams is keyed by the IDs of the upstreams whose Service has no usable endpoint.
var emptyUpstreams graph.Fact[string, struct{}]

// HasEndpoints reports whether a Service port has a usable endpoint or is reached by name. The caller
// reruns only when the result changes.
func HasEndpoints(v *graph.View, ref Ref) bool { return hasEndpoints.Call(v, ref) }

var hasEndpoints = graph.NewFunc("has-endpoints", nil, func(v *graph.View, ref Ref) bool {
	p, err := ref.find(v)
	if err != nil {
		return false
	}
	u := upstream.Call(v, upstreamKey{p, ref.Options.Upstream})
	return u.err == nil && len(emptyUpstreams.Values(v, u.upstreamID)) == 0
})

func addTarget(v *graph.View, upstreamID, address string, tags ...any) {
	fields := schema.Object{"upstream": graph.Reference(upstreamID), "target": address}
	if len(tags) > 0 {
		fields["tags"] = tags
	}
	v.Add(address, graph.Entity{Kind: "targets", Fields: fields})
}

// endpoints returns the addresses that should get new requests. It takes the first of these groups that
// is not empty: ready in the Service's primary IP family, ready in the other family, and then the same
// for terminating endpoints that still serve. One family is used, because a dual-stack pod is in both.
func endpoints(v *graph.View, s *corev1.Service, servicePort corev1.ServicePort) []netip.AddrPort {
	primaryIsIPv6 := len(s.Spec.IPFamilies) > 0 && s.Spec.IPFamilies[0] == corev1.IPv6Protocol
	var groups [2][2][]netip.AddrPort // by terminating, then by secondary family
	list := slicesByService.List(v, graph.NameOf(s))
	hasName := slices.ContainsFunc(list, func(slice *discoveryv1.EndpointSlice) bool { return slicePort(slice, servicePort) != 0 })
	for _, slice := range list {
		if slice.AddressType == discoveryv1.AddressTypeFQDN {
			v.Warn(kinds.Service.Ref(s), "IgnoredEndpoints", "EndpointSlice %s: addressType FQDN is not supported; use an ExternalName Service", slice.Name)
			continue
		}

		port := slicePort(slice, servicePort)
		if !hasName && len(s.Spec.Selector) == 0 {
			port = misnamedPort(slice, servicePort)
			if port == 0 {
				v.Warn(kinds.Service.Ref(s), "IgnoredEndpoints",
					"EndpointSlice %s has no port with the name %q or the number of its targetPort", slice.Name, servicePort.Name)
			}
		}

		for _, e := range slice.Endpoints {
			if port == 0 || len(e.Addresses) == 0 || !usable(e.Conditions) {
				continue
			}
			// Further addresses belong to the same endpoint.
			if ip, err := netip.ParseAddr(e.Addresses[0]); err == nil {
				terminating := valueOr(e.Conditions.Terminating, false)
				secondaryFamily := ip.Is6() != primaryIsIPv6
				group := &groups[index(terminating)][index(secondaryFamily)]
				*group = append(*group, netip.AddrPortFrom(ip, port))
			}
		}
	}

	for _, group := range slices.Concat(groups[0][:], groups[1][:]) {
		if len(group) > 0 {
			slices.SortFunc(group, netip.AddrPort.Compare)
			return slices.Compact(group)
		}
	}
	return nil
}

func usable(c discoveryv1.EndpointConditions) bool {
	ready := valueOr(c.Ready, true)
	if valueOr(c.Terminating, false) {
		return valueOr(c.Serving, ready)
	}
	return ready
}

// slicePort returns the number that a slice has for a port of its Service, or 0.
func slicePort(slice *discoveryv1.EndpointSlice, want corev1.ServicePort) uint16 {
	for _, p := range slice.Ports {
		if valueOr(p.Name, "") == want.Name && valueOr(p.Protocol, corev1.ProtocolTCP) == cmp.Or(want.Protocol, corev1.ProtocolTCP) {
			return uint16(valueOr(p.Port, 0))
		}
	}
	return 0
}

// misnamedPort is slicePort for a hand-written slice with other names, which ingress-nginx tolerates.
func misnamedPort(slice *discoveryv1.EndpointSlice, want corev1.ServicePort) uint16 {
	for _, p := range slice.Ports {
		isOnlyPort := want.Name == "" && len(slice.Ports) == 1
		isTarget := valueOr(p.Port, 0) == cmp.Or(want.TargetPort.IntVal, want.Port)
		if (isOnlyPort || isTarget) && valueOr(p.Protocol, corev1.ProtocolTCP) == cmp.Or(want.Protocol, corev1.ProtocolTCP) {
			return uint16(valueOr(p.Port, 0))
		}
	}
	return 0
}

func valueOr[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}

func index(b bool) int {
	if b {
		return 1
	}
	return 0
}
