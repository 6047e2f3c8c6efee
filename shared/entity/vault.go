package entity

import (
	"encoding/json"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Vault is a typed vaults entity: the backend that resolves {vault://prefix/...} references.
type Vault struct {
	ID          string          `json:"id"`
	Prefix      string          `json:"prefix"`
	Name        string          `json:"name"`
	Description string          `json:"description"`
	Config      json.RawMessage `json:"config"`
	Tags        []string        `json:"tags"`
	CreatedAt   int64           `json:"created_at"`
	UpdatedAt   int64           `json:"updated_at"`
}

// Vaults is the kind "vaults".
var Vaults = &Def{
	New: func() any { return new(Vault) },
	Schema: schema.Describe(vaultsDescriptions, &schema.Schema{
		Name:          "vaults",
		PrimaryKey:    []string{"id"},
		EndpointKey:   "prefix",
		CacheKey:      []string{"prefix"},
		Workspaceable: true,
		Fields: []schema.Field{
			schema.ID(),
			uniqueAcrossWorkspaces(schema.Field{
				Name:       "prefix",
				Type:       schema.String,
				Visibility: schema.Public,
				Required:   true,
				Match:      `^[a-z][a-z%d-]-[a-z%d]+$`,
				NotOneOf:   []any{"env"},
			}),
			{Name: "name", Type: schema.String, Visibility: schema.Public, Required: true},
			{Name: "description", Type: schema.String, Visibility: schema.Public},
			{Name: "config", Type: schema.Record, Abstract: true},
			schema.CreatedAt(),
			schema.UpdatedAt(),
			schema.Tags(),
		},
		SubschemaKey:   "name",
		Subschema:      VaultSchema,
		SubschemaError: "vault '%s' is not installed",
	}),
	Traits: trait.Entity{Additive: true},
}

// VaultSchema returns the config schema of a vault backend, as served at /schemas/vaults/{name}.
func VaultSchema(name string) (*schema.Schema, bool) {
	for _, s := range vaultSchemas {
		if s.Name == name {
			return s, true
		}
	}
	return nil, false
}

var vaultSchemas = []*schema.Schema{envVault, fileVault, hcvVault, awsVault, fsVault, gcpVault, azureVault, conjurVault}

// VaultNames returns the names of the vault backends.
func VaultNames() (names []string) {
	for _, s := range vaultSchemas {
		names = append(names, s.Name)
	}
	return names
}

// VaultConfig is the typed config of a vault of any kind. Times are in seconds.
type VaultConfig struct {
	// Prefix is prepended to environment variable names. For an fs vault, it is the directory.
	Prefix string `json:"prefix"`
	// Path is the directory of a file vault; "" means the vault_file_path setting.
	Path string `json:"path"`
	// TTL is how long a secret is used before it is read again; nil means a minute.
	TTL *float64 `json:"ttl"`
	// NegTTL is how long a failed lookup is cached; nil means a minute.
	NegTTL *float64 `json:"neg_ttl"`
	// ResurrectTTL is how long an expired secret stays in use while it cannot be read; nil means
	// forever.
	ResurrectTTL *float64 `json:"resurrect_ttl"`
	Base64Decode bool     `json:"base64_decode"`
}

// secretFields appends the caching and decoding fields that the env and file vaults share.
func secretFields(fields ...schema.Field) []schema.Field {
	seconds := func(name, description string) schema.Field {
		return schema.Field{Name: name, Type: schema.Number, Gt: new(0.0), Extra: true, Description: description}
	}
	return append(fields,
		seconds("ttl", "Seconds until a secret is read again."),
		seconds("neg_ttl", "Seconds until a failed read is retried."),
		seconds("resurrect_ttl", "Seconds for which an expired secret stays in use while it cannot be read."),
		schema.Field{Name: "base64_decode", Type: schema.Boolean, Extra: true, Description: "Decode secrets from base64."},
	)
}

// fileVault reads secrets from files of the node.
var fileVault = &schema.Schema{
	Name: "file",
	Fields: []schema.Field{
		schema.PluginConfig(secretFields(schema.Field{
			Name:        "path",
			Type:        schema.String,
			Visibility:  schema.Public,
			Match:       "^/",
			Description: "Directory of the secrets on each data plane. Defaults to the vault_file_path setting.",
		})...),
	},
}

// fsVault is fileVault under Kong's name and with Kong's fields, whose times may be 0.
var fsVault = &schema.Schema{
	Name: "fs",
	Fields: []schema.Field{schema.PluginConfig(
		schema.Field{
			Name:        "prefix",
			Type:        schema.String,
			Visibility:  schema.Public,
			Match:       "^/",
			Description: "Directory of the secrets on each data plane. Defaults to the vault_file_path setting.",
		},
		vaultSecondsField("ttl", "Seconds after which a secret is read again. Unset or 0 means 60."),
		vaultSecondsField("neg_ttl", "Seconds after which a failed read is tried again. Defaults to 60."),
		vaultSecondsField("resurrect_ttl", "Seconds for which an expired secret stays in use while it cannot be read. Unset means no limit."),
		schema.Field{Name: "base64_decode", Type: schema.Boolean, Description: "Whether secrets are decoded from Base64."},
	).Reaching(schema.ReachFiles)},
}

// envVault reads secrets from environment variables.
var envVault = &schema.Schema{
	Name: "env",
	Fields: []schema.Field{
		schema.PluginConfig(secretFields(schema.Field{
			Name:        "prefix",
			Type:        schema.String,
			Visibility:  schema.Public,
			Match:       `^[%a_-][%a%d_-]*$`,
			Description: "Prefix of the variable names.",
		})...),
	},
}
