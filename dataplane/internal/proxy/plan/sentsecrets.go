package plan

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/flow"
)

// SentSecrets describes a config that puts a secret from a vault or from the node on the proxied request.
type SentSecrets struct {
	// Values are the resolved values of the config's vault references.
	Values []string
	// ToProvider means that the plugin also chooses the host and the path.
	ToProvider bool
	// derived means that the plugin may send secrets other than Values, such as a token that it obtains with one of them.
	derived bool
	// config is the JSON text without resolved references.
	config string
}

// MayInclude reports whether a value that the plugin has put on a request may be secret.
func (s *SentSecrets) MayInclude(value string) bool {
	if s.derived {
		return !strings.Contains(s.config, value)
	}
	return slices.ContainsFunc(s.Values, func(secret string) bool {
		return strings.Contains(secret, value) || strings.Contains(value, EntryValue(secret))
	})
}

// EntryValue returns the value of a secret that is a transformer's name:value, or else the whole secret.
func EntryValue(secret string) string {
	_, value, _ := strings.Cut(secret, ":")
	return cmp.Or(strings.TrimSpace(value), secret)
}

// ToolSecrets returns the secrets that the MCP tools of a workspace may put on their calls.
func (p *Plan) ToolSecrets(space string) (values []string) {
	for _, index := range p.scopesOf(space, requests) {
		bundled := p.registry.bundled.ByName(index.plugin.Name) // also for a plugin that replaces it
		if bundled == nil || !bundled.Traits.SendsSecrets.ToRoutes() {
			continue
		}
		for _, i := range index.configs.All {
			if i.Secrets != nil {
				values = append(values, i.Secrets.Values...)
			}
		}
	}
	return values
}

// sentSecretsOf returns nil for a config that sends no secret. references is nil if it has none.
func (r *registry) sentSecretsOf(e *entity.Plugin, space string, references *entityWithReferences) *SentSecrets {
	rules := flow.Rules{Plugins: r.bundled, Schema: r.configs.Schema}
	if !rules.MaySend(e.Name) {
		return nil
	}

	s := &SentSecrets{config: string(e.Config)}
	if references != nil {
		var stored struct{ Config json.RawMessage }
		_ = json.Unmarshal(references.change.Body, &stored) // it has been decoded before
		s.config = string(stored.Config)
		s.Values = references.values
	}

	config, _ := schema.DecodeObject([]byte(s.config)) // an absent config has no secrets
	o := schema.Object{"name": e.Name, "config": config}
	to := rules.DestinationOf(o, func(string) bool { return true })
	if to == flow.Nowhere {
		return nil
	}

	// Custom code sets harmless headers too. In the operators' workspace, they stay in the logs.
	likelySecret := rules.Bundled(e.Name) != nil && strings.Contains(s.config, "vault")
	s.derived = rules.Derives(o) && (space != "" || likelySecret)
	s.ToProvider = to == flow.ToProvider
	return s
}
