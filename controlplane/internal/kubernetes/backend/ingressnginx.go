package backend

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// nginxPort returns the first TCP port whose number, name or targetPort is the wanted one.
func (r Ref) nginxPort(v *graph.View) intstr.IntOrString {
	s := kinds.Service.Get(v, r.Service.Namespace, r.Service.Name)
	if s == nil || s.Spec.Type == corev1.ServiceTypeExternalName {
		return r.Port
	}
	for _, p := range s.Spec.Ports {
		number := intstr.FromInt32(p.Port)
		matches := r.Port == number || r.Port == intstr.FromString(p.Name) || r.Port == p.TargetPort
		if matches && cmp.Or(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP {
			return number
		}
	}
	return r.Port
}

// appProtocolMatters reports whether a port's appProtocol changes its protocol. If not, ignoring it needs
// no service of its own.
func appProtocolMatters(v *graph.View, p port, o Options) bool {
	s, servicePort, err := p.get(v)
	if err != nil {
		return false
	}
	with, _ := chooseProtocol(s, servicePort, o) // an error comes with the zero protocol
	o.ignoreAppProtocol = true
	without, _ := chooseProtocol(s, servicePort, o)
	return with != without
}

// isFromIngressNginx reports whether an annotation of ingress-nginx asks for TLS. No other source forces these protocols.
func (o Options) isFromIngressNginx() bool { return o.Protocol == "https" || o.Protocol == "grpcs" }

// skipVerification turns off a service's verification, as ingress-nginx does, unless the Service's annotation decides
// or the setting tls_certificate_verify forbids it.
func skipVerification(v *graph.View, fields schema.Object) {
	unverified := schema.Object{"protocol": "https", "host": "validation", "tls_verify": false}
	if fields["tls_verify"] == nil && v.Validate(graph.Entity{Kind: "services", Fields: unverified}) == nil {
		fields["tls_verify"] = false
	}
}
