// Package dns01 does the DNS work of ACME's DNS-01 challenge (RFC 8555, section 8.4). It finds where a
// challenge's TXT record belongs, adds and removes single values there, and waits for the zone's name
// servers. It knows nothing of orders or storage.
package dns01

import (
	"context"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/libdns/libdns"
)

// Values of Config.Provider.
const (
	Cloudflare = "cloudflare"
	Route53    = "route53"
	RFC2136    = "rfc2136"
)

// recordTTL is the shortest TTL that every provider accepts.
const recordTTL = time.Minute

// Config is the field dns of the plugin's config.
type Config struct {
	Provider   string           `json:"provider"`
	Cloudflare CloudflareConfig `json:"cloudflare"`
	Route53    Route53Config    `json:"route53"`
	RFC2136    RFC2136Config    `json:"rfc2136"`

	Resolvers          []string `json:"resolvers"`
	PropagationServers []string `json:"propagation_servers"`
	// PropagationTimeout and PropagationDelay are in seconds.
	PropagationTimeout int `json:"propagation_timeout"`
	PropagationDelay   int `json:"propagation_delay"`
}

// Secrets returns the fields that are secret, and may be vault references. c may be nil.
func (c *Config) Secrets() []*string {
	if c == nil {
		return nil
	}
	return []*string{&c.Cloudflare.APIToken, &c.Route53.AccessKeyID, &c.Route53.SecretAccessKey, &c.RFC2136.TSIGSecret}
}

// UsedSecrets is like Secrets, but has nil for the fields of the other providers.
func (c *Config) UsedSecrets() []*string {
	fields := c.Secrets()
	for i, provider := range []string{Cloudflare, Route53, Route53, RFC2136}[:len(fields)] {
		if c.Provider != provider {
			fields[i] = nil
		}
	}
	return fields
}

// Record is one value of a TXT record. Zone and Name are in lower case, and end with a dot.
type Record struct {
	Zone  string `json:"zone"`
	Name  string `json:"name"`
	Value string `json:"value"`
}

func (r Record) libdns() []libdns.Record {
	return []libdns.Record{libdns.TXT{Name: libdns.RelativeName(r.Name, r.Zone), TTL: recordTTL, Text: r.Value}}
}

// Provider edits a zone. Both methods leave the name's other values alone, but may read and rewrite them, so
// calls for one name must not overlap. Errors may contain the config's secrets.
type Provider interface {
	Add(ctx context.Context, r Record) error
	// Remove succeeds if the value does not exist.
	Remove(ctx context.Context, r Record) error
}

// Delayed is a Provider whose changes reach its name servers some time after Add has returned.
type Delayed interface {
	// AwaitChanges waits until all name servers have the added records. It returns an error if it cannot confirm that.
	AwaitChanges(ctx context.Context) error
}

// NewProvider returns the provider of a config whose vault references are resolved. Nil roots means the system CAs.
func NewProvider(c *Config, roots *x509.CertPool) (Provider, error) {
	switch c.Provider {
	case Cloudflare:
		return cloudflareProvider{c.Cloudflare, roots}, nil
	case Route53:
		return newRoute53(c.Route53)
	case RFC2136:
		return rfc2136Provider{c.RFC2136}, nil
	}
	return nil, fmt.Errorf("dns.provider %q is not available", c.Provider)
}
