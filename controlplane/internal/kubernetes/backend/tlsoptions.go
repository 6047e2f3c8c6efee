package backend

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// TLSOptions holds what a route sets for a backend that uses TLS and has no BackendTLSPolicy.
type TLSOptions struct {
	// ServerName is the name to send and to verify; "" means that of the Host header.
	ServerName string
	// CASecret turns verification on, with at most VerifyDepth intermediate CAs.
	CASecret    graph.Name
	VerifyDepth int
	// AltName is a name that the certificate may have instead, or "".
	AltName string
}

func (o TLSOptions) apply(v *graph.View, s *corev1.Service, fields schema.Object) error {
	if o.CASecret.Name != "" {
		cas, err := CACertificates(v, kinds.Secret.Kind, o.CASecret)
		if err != nil {
			return err
		}
		fields["ca_certificates"] = kong.Array(cas)
		fields["tls_verify"] = true
		fields["tls_verify_depth"] = int64(o.VerifyDepth)
	}

	var names []string
	if o.AltName != "" {
		names = []string{o.AltName}
	}
	switch {
	case o.ServerName != "":
		fields["tls_server_name"] = o.ServerName
	case fields["tls_verify"] != false:
		names = append(names, serviceNames(v, s, fields["ca_certificates"] != nil)...)
	}
	if len(names) > 0 {
		fields["tls_sans"] = schema.Object{"dnsnames": kong.Array(names)}
	}
	return nil
}

// serviceNames returns the DNS names of a Service that identify its pods. The short ones need the Service's own
// CAs, because a stranger can get a public certificate for a name such as "shop.dev".
func serviceNames(v *graph.View, s *corev1.Service, hasOwnCAs bool) []string {
	if s.Spec.Type == corev1.ServiceTypeExternalName { // the external name identifies it
		return nil
	}
	short := s.Name + "." + s.Namespace
	names := []string{short + ".svc", short + ".svc." + v.Config().ClusterDomain}
	if hasOwnCAs {
		names = append(names, short, s.Name)
	}
	return names
}
