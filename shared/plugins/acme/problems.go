package acme

import (
	"encoding/json"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// certificateOf tells the control plane's problem list what an acme_storage entity holds. Data planes serve
// these entities whatever the storage.
func certificateOf(o schema.Object) trait.Certificate {
	key, _ := o["key"].(string)
	value, _ := o["value"].(string)
	if host, ok := strings.CutPrefix(key, pairPrefix); ok {
		if p, err := decodePair(value); err == nil {
			return trait.Certificate{Host: host, Chain: p.Cert}
		}
	}
	var f failure
	host, ok := strings.CutPrefix(key, failurePrefix)
	if !ok || json.Unmarshal([]byte(value), &f) != nil || !f.Lasting {
		return trait.Certificate{}
	}
	if host == "" {
		return trait.Certificate{Failure: "it cannot get any certificate: " + f.Cause}
	}
	return trait.Certificate{Host: host, Failure: "it cannot get a certificate for " + host + ": " + f.Cause}
}

// configOf decodes the config of a plugin entity, without resolving its secrets.
func configOf(plugin schema.Object) *config {
	c := new(config)
	if body, err := schema.EncodeJSON(plugin["config"]); err == nil {
		c.unresolved = string(body)
		_ = json.Unmarshal(body, c) // the config is valid
	}
	return c
}

func certificatePolicy(plugin schema.Object) trait.CertificatePolicy {
	c := configOf(plugin)
	return trait.CertificatePolicy{Serves: c.keepsCertificate, RenewBefore: c.renewBefore}
}
