package gateway

import (
	"cmp"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// serveUnmanaged offers a listener's certificate on the ports that the data planes already have.
func serveUnmanaged(v *graph.View, owner graph.Ref, l *listener, proxy *corev1.Service) {
	// A TCP or UDP listener has no certificate. Its port is not checked either, because a Service other than
	// the proxy Service may expose it.
	if isPlainStream(l.protocol) {
		return
	}

	if proxy != nil && !serviceHasPort(proxy, l.port) {
		cause := kinds.Service.Ref(proxy).Blamef("listener %s: Service %s has no port %d; routes are served on the ports that it has",
			l.name, graph.NameOf(proxy), l.port)
		v.Warn(owner, string(gatewayv1.ListenerReasonPortUnavailable), "%v", cause)
	}

	if len(l.certificates) == 0 {
		return
	}
	if hasDifferentCertificates(v, l.certificates) {
		v.Warn(owner, "IgnoredCertificate", "listener %s: an unmanaged Gateway uses only the first certificate", l.name)
	}

	isListenerSet := owner.Kind == kinds.ListenerSet.Kind
	offerCertificate.Call(v, serverName{
		owner:       parentKey{name: owner.Name, listenerSet: isListenerSet},
		hostname:    cmp.Or(l.hostname, "*"),
		certificate: l.certificates[0],
	})
}

func serviceHasPort(service *corev1.Service, port int32) bool {
	return slices.ContainsFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == port })
}

// hasDifferentCertificates reports whether any of the certificates is neither the first one nor a copy of it.
func hasDifferentCertificates(v *graph.View, ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return !backend.SameCertificate(v, id, ids[0]) })
}

// retractUnmanaged marks an unmanaged Gateway as not accepted after its GatewayClass was deleted. Without the
// class, the Gateway might belong to any controller, so it is changed only if its status lists the addresses
// of this installation's proxy Service.
func retractUnmanaged(v *graph.View, object *gatewayv1.Gateway) {
	proxy := proxyService(v)
	if proxy == nil {
		return
	}

	addresses := exposureOf(proxy, nil).addresses
	missing := missingClass(object)

	wasServed := func(o *gatewayv1.Gateway) bool {
		return len(addresses) > 0 && reflect.DeepEqual(o.Status.Addresses, addresses)
	}
	if wasServed(object) {
		missing.warn(v, kinds.Gateway.Ref(object))
	}

	kinds.Gateway.SetStatus(v, object, func(o *gatewayv1.Gateway, _ graph.Progress) {
		if wasServed(o) {
			setConditions(&o.Status.Conditions, object.Generation, condition(accepted, missing), condition(programmed, missing))
			o.Status.Listeners = nil
		}
	})
}

// serverName is a hostname for which an unmanaged Gateway has a certificate.
type serverName struct {
	owner                 parentKey
	hostname, certificate string
}

func (n serverName) source() graph.Ref {
	if n.owner.listenerSet {
		return graph.Ref{Kind: kinds.ListenerSet.Kind, Name: n.owner.name}
	}
	return graph.Ref{Kind: kinds.Gateway.Kind, Name: n.owner.name}
}

// offerCertificate adds the SNI entity for a hostname. If an Ingress or another Gateway already has an SNI for that
// hostname, the catalog rejects the unit that adds the second one. A separate graph unit limits that rejection to
// the SNI, so the rest of the Gateway is still served.
var offerCertificate = graph.NewFunc("gateway-sni", serverName.source, func(v *graph.View, n serverName) struct{} {
	if err := backend.AddSNI(v, n.hostname, n.certificate); err != nil && v.Rejection() == nil { // the controller reports a rejection
		v.Warn(n.source(), "Rejected", "%v", err)
	}
	return struct{}{}
})
