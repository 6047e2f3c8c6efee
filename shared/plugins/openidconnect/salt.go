package openidconnect

import "github.com/sluice-gateway/sluice/shared/schema"

// decK refuses a config without cache_tokens_salt, so reads and dumps show defaultSalt in place of none. It is
// the same on every gateway, so a dump from one changes nothing on another.
const (
	saltField   = "cache_tokens_salt"
	defaultSalt = "sluice"
)

// omitDefaultSalt keeps the default salt out of the store, because configs stored by 0.7.0 have no salt. If an older
// control plane has stored the default from a dump, the salt is kept. In both cases, applying an equivalent file
// does not rewrite the stored config.
func omitDefaultSalt(o schema.Object, _ schema.Op, stored schema.Object) error {
	config, _ := o["config"].(schema.Object)
	if config == nil || (config[saltField] != nil && config[saltField] != defaultSalt) {
		return nil
	}
	if schema.Get(stored, "config."+saltField) == defaultSalt {
		config[saltField] = defaultSalt
	} else {
		delete(config, saltField)
	}
	return nil
}
