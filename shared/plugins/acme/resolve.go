package acme

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	errInvalidConfig = errors.New("decode acme config: invalid format")
	errNoDataPlane   = errors.New("no data plane responded")
)

// pluginEntity is the plugin as it is stored.
type pluginEntity struct {
	ID        string          `json:"id"`
	Name      string          `json:"name"`
	Enabled   bool            `json:"enabled"`
	CreatedAt int64           `json:"created_at"`
	Config    json.RawMessage `json:"config"`
}

// isSame reports whether other is a version of p, and not a plugin that was created in its place.
func (p pluginEntity) isSame(other pluginEntity) bool {
	return p.ID == other.ID && p.CreatedAt == other.CreatedAt
}

func loadConfig(ctx context.Context, fleet pdk.Fleet, includeDisabled bool) (*config, error) {
	p, err := findPlugin(ctx, fleet, includeDisabled)
	if err != nil {
		return nil, err
	}
	return resolveConfig(ctx, fleet, p.Config)
}

func findPlugin(ctx context.Context, fleet pdk.Fleet, includeDisabled bool) (pluginEntity, error) {
	all, err := fleet.List(ctx, "plugins")
	if err != nil {
		return pluginEntity{}, err
	}

	for _, body := range all {
		var p pluginEntity
		if err := json.Unmarshal(body, &p); err != nil {
			return pluginEntity{}, fmt.Errorf("decode a plugin: %w", err)
		}
		if p.Name == pluginName && (p.Enabled || includeDisabled) {
			return p, nil
		}
	}
	return pluginEntity{}, errNotConfigured
}

// secrets returns the fields that may be vault references. A field has the same index for every config.
// The fields that c does not use are nil.
func (c *config) secrets() []*string {
	var all []*string
	add := func(used bool, fields ...*string) {
		if !used {
			clear(fields)
		}
		all = append(all, fields...)
	}

	o := &c.StorageConfig
	cloud := &o.Redis.Cloud
	inRedis := c.Storage == storageRedis
	logsInAt := func(provider string) bool {
		return inRedis && (cloud.Provider == provider || isUnresolved(&cloud.Provider))
	}

	add(true, &c.AccountEmail, &c.EABKID, &c.EABHMACKey)
	add(c.Storage == storageConsul, &o.Consul.Token)
	add(c.Storage == storageVault, &o.Vault.Token)
	add(inRedis, &o.Redis.Username, &o.Redis.Password, &cloud.Provider)
	add(logsInAt("aws"), &cloud.AWSCacheName, &cloud.AWSRegion, cloud.AWSAccessKeyID, cloud.AWSSecretAccessKey, cloud.AWSRole, &cloud.AWSRoleSession)
	add(logsInAt("azure"), &cloud.AzureClientID, &cloud.AzureClientSecret, &cloud.AzureTenantID)
	add(logsInAt("gcp"), cloud.GCPServiceAccount)
	return append(all, c.DNS.UsedSecrets()...)
}

func isUnresolved(secret *string) bool { return secret != nil && schema.IsReference(*secret) }

// resolveConfig decodes a config and resolves its vault references. It tries the control plane's own environment and
// files, then the data planes, and last the control plane's access to a vault server. A login there could use up a
// credential that is meant for a data plane.
func resolveConfig(ctx context.Context, fleet pdk.Fleet, raw json.RawMessage) (*config, error) {
	c := &config{unresolved: string(raw)}
	if err := json.Unmarshal(raw, c); err != nil {
		return nil, errInvalidConfig
	}
	if c.Storage == storageShm || c.Storage == "" {
		c.Storage = storageKong
	}

	ownErr := c.readSecrets(ctx, fleet, pdk.SecretReader.LocalSecret)
	if ownErr == nil {
		return c, nil
	}

	others, err := fetchNodeConfigs(ctx, fleet)
	if err != nil {
		return nil, fmt.Errorf("the control plane cannot read %w, and %w", ownErr, err)
	}
	for _, other := range others {
		c.copySecrets(other)
	}

	if err := c.readSecrets(ctx, fleet, pdk.SecretReader.Secret); err != nil {
		return nil, fmt.Errorf("neither the control plane nor a data plane can read %w", err)
	}
	return c, nil
}

// readSecrets resolves as many references as it can, and returns the first error.
func (c *config) readSecrets(ctx context.Context, fleet pdk.Fleet, read func(pdk.SecretReader, context.Context, string) (string, error)) (first error) {
	for _, secret := range c.secrets() {
		if !isUnresolved(secret) {
			continue
		}

		var value string
		err := errors.ErrUnsupported
		if reader, ok := fleet.(pdk.SecretReader); ok {
			value, err = read(reader, ctx, *secret)
		}

		if err == nil {
			*secret = value
		} else if first == nil {
			first = fmt.Errorf("%s (%w)", *secret, err)
		}
	}
	return first
}

// copySecrets resolves references with a data plane's values. It skips empty values, which a data plane with an older
// config or version may send, because an empty key would select the control plane's own AWS credentials.
func (c *config) copySecrets(node *config) {
	node.Storage = c.Storage // the data plane may not have the last edit yet
	if node.DNS != nil && c.DNS != nil {
		node.DNS.Provider = c.DNS.Provider
	}

	values := node.secrets()
	for i, secret := range c.secrets() {
		known := i < len(values) && values[i] != nil && *values[i] != ""
		if known && isUnresolved(secret) {
			*secret = *values[i]
		}
	}
}

// fetchNodeConfigs returns the configs of the data planes that run the plugin. It fails if there is none.
func fetchNodeConfigs(ctx context.Context, fleet pdk.Fleet) (configs []*config, err error) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()

	for _, reply := range fleet.Broadcast(ctx, pluginName, commandConfig, nil) {
		if reply.Err != nil || len(reply.Result) == 0 {
			continue
		}

		c := new(config)
		if err := json.Unmarshal(reply.Result, c); err != nil {
			return nil, errInvalidConfig
		}
		configs = append(configs, c)
	}

	if len(configs) == 0 {
		return nil, errNoDataPlane
	}
	return configs, nil
}
