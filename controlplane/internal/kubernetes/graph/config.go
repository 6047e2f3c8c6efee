package graph

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Config holds the settings that translators depend on. It does not change while the controller runs.
type Config struct {
	// IngressClass is the class of the Ingresses and Kong resources to serve.
	IngressClass string
	// ClassAliases lists further classes of Ingresses to serve.
	ClassAliases []string
	// WithoutClass also serves the Ingresses that name no class.
	WithoutClass bool
	// DefaultCertificate is the TLS Secret for hosts without a certificate, or zero.
	DefaultCertificate Name
	// DefaultBackend is the Service whose first port gets the requests that match no Ingress, or zero.
	DefaultBackend Name
	// StatusAddresses replace the addresses of ProxyService in the status of Ingresses.
	StatusAddresses []string
	// ProxyService is the data planes' Service. Its addresses go into the status of Ingresses, and it is
	// the template for the Service of each Gateway. It is zero if the operator named none.
	ProxyService Name
	// NginxConfigMap is the ConfigMap of ingress-nginx's controller. It is zero if the operator named none.
	NginxConfigMap Name
	// NginxRealIP is the value of kubernetes_nginx_real_ip; "" means auto.
	NginxRealIP string
	// ModSecurity translates ingress-nginx's annotations and keys for ModSecurity into the firewall plugin.
	ModSecurity bool
	// GeoIP means that the operator has set geoip_database, so snippets may use the client's country. The data planes have the file.
	GeoIP bool
	// IgnoreSSLPassthrough terminates TLS for the Ingresses with the annotation ssl-passthrough.
	IgnoreSSLPassthrough bool
	// HealthPath is the path prefix that gets 200 on hosts without an Ingress, or "".
	HealthPath string
	// IgnoredAnnotations lists prefixes of annotations; see Kind.FiltersAnnotations.
	IgnoredAnnotations []string
	// TCPServices and UDPServices are ingress-nginx's ConfigMaps of streams, or zero.
	TCPServices, UDPServices Name
	// FirstGatewayPort and LastGatewayPort bound the ports that data planes open for Gateways.
	FirstGatewayPort, LastGatewayPort int
	// ClusterDomain is the DNS suffix of Services, such as "cluster.local".
	ClusterDomain string
	// TrustedNamespaces lists the namespaces for which Entity.Tenant has no effect; "*" means all.
	TrustedNamespaces []string
	// BindHosts gives each host of an Ingress to the first namespace that uses it.
	BindHosts bool
	// PluginRole returns the role of the named plugin.
	PluginRole func(name string) pdk.Role
}

// Trusts reports whether a namespace is free of the limits on tenants.
func (c *Config) Trusts(namespace string) bool {
	return slices.Contains(c.TrustedNamespaces, "*") || slices.Contains(c.TrustedNamespaces, namespace)
}
