// Package airequesttransformer implements the ai-request-transformer plugin, which has a language model
// rewrite the request body according to a prompt before it is proxied.
package airequesttransformer

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the ai-request-transformer plugin.
var Plugin = &pdk.Plugin{
	Name:         "ai-request-transformer",
	Priority:     777,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Partial:      entity.PartialSlot{Type: entity.PartialModel, Path: "config.llm"},
	Traits:       trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, Offers: trait.OffersModels("config.llm"), CallsServer: true},
}

var pluginSchema = &schema.Schema{
	Name: "ai-request-transformer",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.NoConsumer(),
		schema.PluginConfig(slices.Concat([]schema.Field{
			schema.Field{Name: "prompt", Type: schema.String}.AsRequired().Described("Instruction that tells the model how to transform the body."),
			schema.Field{Name: "transformation_extract_pattern", Type: schema.String}.AsRegex().AsOptional().
				Described("Regular expression that extracts the new body from the model's response. The request fails if it does not match."),
		}, llm.ClientFields())...).With(schema.Public, "transformation_extract_pattern"),
	},
	Checks: llm.ClientChecks(),
}

type config struct{ llm.AskConfig }

type plugin struct{ *llm.Client }

func build(env pdk.Env, c config) (pdk.Phases, error) {
	a, err := llm.NewClient(env, "ai-request-transformer", c.AskConfig)
	if err != nil {
		return pdk.Phases{}, err
	}
	return pdk.Phases{Access: plugin{a}.access}, nil
}

func (p plugin) access(x *pdk.Exchange) error {
	if x.Request.OpensTunnel() {
		return llm.RefuseWebSocket(x, llm.OpenAI)
	}
	body, err := llm.ReadBody(x, p.MaxRequestBodySize)
	if err != nil {
		return llm.RefuseRequest(x, llm.OpenAI, err)
	}

	expectsBody := slices.Contains([]string{"POST", "PUT", "PATCH"}, x.Upstream.Method)
	if len(body) == 0 && !expectsBody {
		return nil // the model would invent one
	}
	if output, ok := p.Ask(x, body, body); ok {
		x.SetBody([]byte(output))
	}
	return nil
}
