package backend

import (
	"cmp"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// protocol is how the data planes talk to a backend.
type protocol struct {
	// family is the service's protocol without TLS: http, grpc, tcp or udp.
	family     string
	tls, http2 bool
}

// protocols maps the values of Options.Protocol, konghq.com/protocol and appProtocol. A WebSocket is an
// upgraded HTTP/1.1 request.
var protocols = map[string]protocol{
	"http":              {family: "http"},
	"ws":                {family: "http"},
	"kubernetes.io/ws":  {family: "http"},
	"https":             {family: "http", tls: true},
	"wss":               {family: "http", tls: true},
	"kubernetes.io/wss": {family: "http", tls: true},
	"h2c":               {family: "http", http2: true},
	"kubernetes.io/h2c": {family: "http", http2: true},
	"grpc":              {family: "grpc"},
	"grpcs":             {family: "grpc", tls: true},
	"tcp":               {family: "tcp"},
	"tls":               {family: "tcp", tls: true},
}

var withTLS = map[string]string{"http": "https", "grpc": "grpcs", "tcp": "tls"}

func chooseProtocol(s *corev1.Service, port corev1.ServicePort, o Options) (protocol, error) {
	if o.Protocol == "udp" {
		return protocol{family: "udp"}, nil
	}

	name := s.Annotations[kong.Prefix+"protocol"]
	if name == "" && port.AppProtocol != nil && !o.ignoreAppProtocol {
		// Meshes and cloud load balancers define many other values, which say nothing to a gateway.
		hint := strings.ToLower(*port.AppProtocol)
		_, known := protocols[hint]
		definedByKubernetes := strings.HasPrefix(hint, "kubernetes.io/") && hint != "kubernetes.io/raw"
		if known || definedByKubernetes {
			name = hint
		}
	}

	name = cmp.Or(name, "http")
	declared, known := protocols[name]
	if !known {
		return declared, kinds.Service.Ref(s).Blamef("port %d of Service %s: %w %q", port.Port, graph.NameOf(s), ErrUnsupportedProtocol, name)
	}

	switch {
	case o.Passthrough:
		return protocol{family: "tcp"}, nil
	case o.Protocol == "" && declared.family == "tcp":
		return protocol{family: "http", tls: declared.tls}, nil
	case o.Protocol == "":
		return declared, nil
	case o.Protocol == "grpc", o.Protocol == "tcp":
		return protocol{family: o.Protocol, tls: declared.tls}, nil
	}

	forced, known := protocols[o.Protocol]
	if !known {
		return forced, fmt.Errorf("%w %q", ErrUnsupportedProtocol, o.Protocol)
	}
	return forced, nil
}

// applyProtocol sets a service's protocol and TLS fields.
func applyProtocol(v *graph.View, s *corev1.Service, port corev1.ServicePort, o Options, p protocol, fields schema.Object) error {
	policy := tlsPolicyFor(v, graph.NameOf(s), port.Name)
	if o.Passthrough || p.family == "udp" {
		policy = nil
	}

	fields["protocol"] = p.family
	if p.http2 {
		fields["http2"] = true
	}

	if !p.tls && policy == nil {
		// The annotations cover all ports of the Service, including those without TLS.
		delete(fields, "tls_verify")
		delete(fields, "tls_verify_depth")
		return nil
	}

	fields["protocol"] = withTLS[p.family]
	if err := applyTLSAnnotations(v, s, o, fields); err != nil {
		return err
	}
	if policy == nil {
		if o.isFromIngressNginx() {
			skipVerification(v, fields)
		}
		return o.TLS.apply(v, s, fields)
	}
	if err := applyTLSPolicy(v, policy, fields); err != nil {
		return kinds.BackendTLSPolicy.Ref(policy).Blamef("BackendTLSPolicy %s: %w", policy.Name, err)
	}
	return nil
}

func applyTLSAnnotations(v *graph.View, s *corev1.Service, o Options, fields schema.Object) (err error) {
	certificate := o.ClientCertificate
	if name := s.Annotations[kong.Prefix+"client-cert"]; name != "" && certificate == "" {
		if certificate, err = Certificate(v, graph.Name{Namespace: s.Namespace, Name: name}); err != nil {
			return fmt.Errorf("annotation %sclient-cert: %w", kong.Prefix, err)
		}
	}
	if certificate != "" {
		fields["client_certificate"] = graph.Reference(certificate)
	}

	var all []string
	for _, kind := range []*graph.Kind{kinds.Secret.Kind, kinds.ConfigMap.Kind} {
		annotation := kong.Prefix + "ca-certificates-" + kind.Resource.Resource
		for _, name := range kong.Split(s.Annotations[annotation]) {
			ids, err := CACertificates(v, kind, graph.Name{Namespace: s.Namespace, Name: name})
			if err != nil {
				return fmt.Errorf("annotation %s: %w", annotation, err)
			}
			all = append(all, ids...)
		}
	}

	if len(all) > 0 {
		fields["ca_certificates"] = kong.Array(all)
	}
	return nil
}
