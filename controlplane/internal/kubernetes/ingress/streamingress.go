package ingress

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func translateStreamIngress(v *graph.View, kind graph.Type[kinds.StreamIngress], protocol string, object *kinds.StreamIngress) {
	served := isOurs(v, &networkingv1.Ingress{ObjectMeta: object.ObjectMeta})
	if addresses := streamAddresses(v, protocol); addresses != nil {
		kind.SetStatus(v, object, func(o *kinds.StreamIngress, _ graph.Progress) {
			setAddresses(&o.Status.LoadBalancer, addresses, served)
		})
	}

	if !served {
		return
	}

	s := streamSource{ref: kind.Ref(object), object: object, protocol: protocol, seen: map[string]bool{}}
	s.err = s.readAnnotations(v, object.Annotations)
	for _, r := range object.Spec.Rules {
		service := graph.Name{Namespace: object.Namespace, Name: r.Backend.ServiceName}
		s.add(v, r.Port, strings.ToLower(r.Host), backend.Ref{Service: service, Port: intstr.FromInt32(r.Backend.ServicePort)})
	}

	for _, entry := range object.Spec.TLS {
		for _, host := range entry.Hosts {
			allowed := checkOwner(v, s.ref, certificateKey(strings.ToLower(host)))
			if !allowed {
				continue
			}
			err := addStreamSNI.Call(v, streamSNI{host, graph.Name{Namespace: object.Namespace, Name: entry.SecretName}})
			if err != nil {
				v.Warn(s.ref, "InvalidCertificate", "host %s: %v", host, err)
			}
		}
	}
}

// streamAddresses returns the addresses of the proxy Service, or of the one that the chart adds for UDP.
func streamAddresses(v *graph.View, protocol string) []networkingv1.IngressLoadBalancerIngress {
	name := v.Config().ProxyService
	if protocol == "udp" && kinds.Service.Get(v, name.Namespace, name.Name+"-udp") != nil {
		name.Name += "-udp"
	}
	return proxyAddresses.Call(v, name)
}

func (s *streamSource) readAnnotations(v *graph.View, all map[string]string) error {
	kong.WarnUnread(v, s.ref, all)
	s.annotated = schema.Object{}
	if err := kong.ApplyRouteAnnotations(all, s.annotated); err != nil {
		return err
	}
	protocols, _ := s.annotated["protocols"].([]any)
	if slices.ContainsFunc(protocols, func(p any) bool { return !slices.Contains([]any{s.protocol, "tls", "tls_passthrough"}, p) }) {
		return errors.New("annotation konghq.com/protocols names a protocol that this kind cannot serve")
	}
	if s.annotated["methods"] != nil || s.annotated["headers"] != nil || s.annotated["hosts"] != nil {
		return errors.New("annotations cannot make a stream match methods, headers or host aliases")
	}
	var conditionErr, pluginErr error
	s.conditions, conditionErr = routing.TakeConditions(s.annotated)
	s.plugins, pluginErr = kong.Plugins(v, s.ref, all)
	return cmp.Or(conditionErr, pluginErr)
}

// streamSNI is a host of a TCPIngress, and the Secret with its certificate.
type streamSNI struct {
	host   string
	secret graph.Name
}

// addStreamSNI offers a certificate for a host, unless an Ingress has one.
var addStreamSNI = graph.NewFunc("tcpingress-sni",
	func(n streamSNI) graph.Ref { return graph.Ref{Kind: kinds.Secret.Kind, Name: n.secret} },
	func(v *graph.View, n streamSNI) error {
		id, err := backend.ServerCertificate(v, n.secret)
		switch other := chooseCertificate.Call(v, n.host).certificate; {
		case err != nil, backend.SameCertificate(v, other, id):
			return err
		case other != "":
			return errors.New("an Ingress has another certificate for it")
		}
		return backend.AddSNI(v, n.host, id)
	})
