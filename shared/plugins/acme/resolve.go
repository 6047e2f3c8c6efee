package acme

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/acme/internal/dns01"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var errInvalidConfig = errors.New("decode acme config: invalid format")

func loadConfig(ctx context.Context, fleet pdk.Fleet, includeDisabled bool) (*config, error) {
	raw, err := findConfig(ctx, fleet, includeDisabled)
	if err != nil {
		return nil, err
	}
	return resolveConfig(ctx, fleet, raw)
}

// findConfig returns the plugin's config as it is stored.
func findConfig(ctx context.Context, fleet pdk.Fleet, includeDisabled bool) (json.RawMessage, error) {
	all, err := fleet.List(ctx, "plugins")
	if err != nil {
		return nil, err
	}
	for _, body := range all {
		var p struct {
			Name    string
			Enabled bool
			Config  json.RawMessage
		}
		if err := json.Unmarshal(body, &p); err != nil {
			return nil, fmt.Errorf("decode a plugin: %w", err)
		}
		if p.Name == pluginName && (p.Enabled || includeDisabled) {
			return p.Config, nil
		}
	}
	return nil, errNotConfigured
}

// resolveConfig decodes a config and resolves its vault references.
func resolveConfig(ctx context.Context, fleet pdk.Fleet, raw json.RawMessage) (*config, error) {
	c := &config{unresolved: string(raw)}
	if err := json.Unmarshal(raw, c); err != nil {
		return nil, errInvalidConfig
	}
	if !strings.Contains(c.unresolved, "{vault://") {
		return c, nil
	}

	resolved, err := fetchResolvedConfig(ctx, fleet, c.DNS)
	if err != nil {
		return nil, err
	}

	// The data plane may not have the last edit yet. Take only the fields that can hold references.
	c.AccountEmail = resolved.AccountEmail
	c.EABKID = resolved.EABKID
	c.EABHMACKey = resolved.EABHMACKey
	c.Storage = resolved.Storage // it belongs with its options
	c.StorageConfig = resolved.StorageConfig
	for i, secret := range c.DNS.Secrets() {
		if schema.IsReference(*secret) {
			*secret = *resolved.DNS.Secrets()[i]
		}
	}
	return c, nil
}

// fetchResolvedConfig gets the config with its secrets from a data plane, because only data planes can
// read vaults. It has a value for each reference in dns, which may be nil.
func fetchResolvedConfig(ctx context.Context, fleet pdk.Fleet, dns *dns01.Config) (*config, error) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()

	failure := errors.New("the config refers to secrets that only data planes can read, and no data plane responded")
	for _, reply := range fleet.Broadcast(ctx, pluginName, commandConfig, nil) {
		if reply.Err != nil || len(reply.Result) == 0 {
			continue
		}
		c := new(config)
		if err := json.Unmarshal(reply.Result, c); err != nil {
			return nil, errInvalidConfig
		}
		if resolvesAll(dns, c.DNS) {
			return c, nil
		}
		failure = errors.New("the field dns refers to secrets that only data planes can read, and no data plane has them")
	}
	return nil, failure
}

// resolvesAll reports whether a data plane has the secrets that stored refers to. One with an older config or
// version lacks them, and an empty key must not select the control plane's own AWS credentials.
func resolvesAll(stored, resolved *dns01.Config) bool {
	values := resolved.Secrets()
	for i, secret := range stored.Secrets() {
		if schema.IsReference(*secret) && (values == nil || *values[i] == "") {
			return false
		}
	}
	return true
}
