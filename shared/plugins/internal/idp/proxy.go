package idp

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Proxies holds the values of [ProxyFields].
type Proxies struct {
	HTTPProxy               string `json:"http_proxy"`
	HTTPProxyAuthorization  string `json:"http_proxy_authorization"`
	HTTPSProxy              string `json:"https_proxy"`
	HTTPSProxyAuthorization string `json:"https_proxy_authorization"`
	NoProxy                 string `json:"no_proxy"`
}

// ProxyFields returns the fields that configure forward proxies for calls to a provider.
func ProxyFields() []schema.Field {
	secret := schema.Field{Type: schema.String, Referenceable: true, Encrypted: true}
	return []schema.Field{
		schema.URL().Named("http_proxy").Described("Forward proxy for http endpoints."),
		secret.Named("http_proxy_authorization").Described("Proxy-Authorization value for http_proxy."),
		schema.URL().Named("https_proxy").Described("Forward proxy for https endpoints."),
		secret.Named("https_proxy_authorization").Described("Proxy-Authorization value for https_proxy."),
		{Name: "no_proxy", Type: schema.String, Visibility: schema.Public, Description: "Comma-separated hosts and domains that bypass the proxies."},
	}
}

// proxy returns the forward proxy for a request, or nil.
func (p *Provider) proxy(r *http.Request) (*url.URL, error) {
	address := p.config.HTTPProxy
	if r.URL.Scheme == "https" {
		address = p.config.HTTPSProxy
	}
	for domain := range strings.SplitSeq(strings.ToLower(p.config.NoProxy), ",") {
		domain = strings.Trim(domain, " .")
		if domain == "*" || (domain != "" && strings.HasSuffix("."+strings.ToLower(r.URL.Hostname()), "."+domain)) {
			address = ""
		}
	}
	if address == "" {
		return nil, nil
	}
	return url.Parse(address)
}
