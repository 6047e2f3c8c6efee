package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// ServerNames are the names that a TLS call goes by. UpstreamTLS.identity decides which of them identify the server.
type ServerNames struct {
	// Sent is the server name (SNI), and Origin says who chose it.
	Sent   string
	Origin NameOrigin
	// Target is the name that is sent unless the route or a plugin sets the Host header.
	Target string
	// Host is the service's host, unless a plugin has sent the call to another.
	Host string
}

// NameOrigin says who chose a server name.
type NameOrigin uint8

const (
	// Configured means an operator, or a plugin's code.
	Configured NameOrigin = iota
	// ListedHost means the client, among the hosts of the route.
	ListedHost
	// OpenHost means the client, freely. See pdk.Upstream.OpenHost.
	OpenHost
)

// WithNames returns u for a call with these names.
func (u *UpstreamTLS) WithNames(names ServerNames) *UpstreamTLS {
	if u == nil || !u.verify {
		return u
	}
	out := *u
	out.names = ServerNames{Origin: names.Origin, Target: strings.Clone(names.Target), Host: strings.Clone(names.Host)}
	out.ID = fmt.Sprintf("%s for %q %d", u.ID, u.identity(names).Names, names.Origin)
	return &out
}

// identity returns what identifies the server of a call, with the current CAs.
func (u *UpstreamTLS) identity(names ServerNames) tlsclient.Identity {
	id := tlsclient.Identity{Alt: u.sans, Roots: u.roots, Depth: u.depth}
	if id.Roots == nil && u.defaultRoots != nil {
		id.Roots = u.defaultRoots()
	}

	switch {
	case u.serverName != "" && u.sans.IsEmpty():
		id.Names = []string{u.serverName}
		return id
	case u.serverName != "":
		return id
	}

	if names.Origin != OpenHost || u.roots != nil { // the service's own CAs issue nothing to strangers
		id.Names = []string{names.Sent}
	}
	switch {
	case u.sans.IsEmpty():
		id.Names = append(id.Names, names.Target, names.Host)
	case names.Origin != Configured:
		id.Names = append(id.Names, names.Target)
	}
	id.Names = slices.Compact(id.Names)
	return id
}

// verification returns the advice for a refused certificate, and whether any is accepted.
func (u *UpstreamTLS) verification() tlsclient.Verification {
	v := u.advice
	v.Skip = !u.verify
	if u.names.Origin == OpenHost && u.roots == nil && v.NameField == serviceAdvice.NameField {
		v.NameField += " or the route's hosts"
	}
	if u.alwaysVerify {
		v.Field = ""
	}
	return v
}

var (
	serviceAdvice = tlsclient.Verification{Field: "tls_verify", NameField: "tls_server_name", CAs: "ca_certificates"}
	// plainServiceAdvice is for a service whose protocol has no TLS, so that it cannot have TLS fields.
	plainServiceAdvice = tlsclient.Verification{Field: "the service's protocol to https and tls_verify"}
)

// adviceFor names the fields of a service, or what the Kubernetes controller has translated them from.
func adviceFor(s *entity.Service) tlsclient.Verification {
	switch {
	case !slices.Contains(s.Tags, entity.ControllerTag):
		return serviceAdvice
	case s.TLSServerName != "":
		return tlsclient.Verification{
			NameField: "the BackendTLSPolicy or the annotation proxy-ssl-name",
			CAs:       "the BackendTLSPolicy or the annotation proxy-ssl-secret",
		}
	case s.TLSSANs != nil && slices.Contains(s.TLSSANs.DNSNames, entity.IngressNginxBackend):
		return tlsclient.Verification{NameField: "the annotation proxy-ssl-name", CAs: "the annotation proxy-ssl-secret"}
	}
	return tlsclient.Verification{
		Field:     "konghq.com/tls-verify",
		Off:       `"false"`,
		NameField: "a BackendTLSPolicy or the annotation konghq.com/host-header",
		CAs:       "the annotation konghq.com/ca-certificates-secrets",
	}
}
