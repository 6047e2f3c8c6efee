package backend

import (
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

func (o TLSOptions) apply(v *graph.View, fields schema.Object) error {
	if o.ServerName != "" {
		fields["tls_server_name"] = o.ServerName
	}
	if o.AltName != "" {
		fields["tls_sans"] = schema.Object{"dnsnames": []any{o.AltName}}
	}
	if o.CASecret.Name == "" {
		return nil
	}
	cas, err := CACertificates(v, kinds.Secret.Kind, o.CASecret)
	fields["ca_certificates"] = kong.Array(cas)
	fields["tls_verify"] = true
	fields["tls_verify_depth"] = int64(o.VerifyDepth)
	return err
}
