package airatelimitingadvanced

import (
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Enforces token and cost budgets for LLM calls.",
	Category: layout.AI,
	First:    layout.Paths("llm_providers tokens_count_strategy identifier header_name path strategy sync_rate redis"),
	Groups: []schema.FieldGroup{
		layout.Group("Policies", "policies"),
		layout.Group("Responses", "error_* hide_client_headers retry_after_jitter_max"),
	},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("header_name", "identifier", "header"),
		layout.OnlyIf("path", "identifier", "path"),
		layout.OnlyIf("redis decrease_by_fractions_in_redis", "strategy", "redis"),
		layout.OnlyIf("sync_rate", "strategy", "redis", "cluster"),
	},
	Rules: []schema.Rule{
		layout.ForgeableCounter("identifier"),
		layout.LocalQuota("strategy").IfAtLeast("llm_providers.window_size policies.limits.window_size", layout.Month),
		layout.ClusterQuota("strategy").IfAtLeast("llm_providers.window_size policies.limits.window_size", layout.Day),
		schema.Matches(schema.NamePath, "path"),
	},
	OtherDefaults: map[string][]any{"sync_rate": {-1, 0}},
}

// matchHints are the hints of one condition of a policy.
var matchHints = schema.Hints{
	First: layout.Paths("type key values partition_by"),
	Rules: []schema.Rule{
		schema.RefersTo("values", "consumers.id").If("type", "consumer").Unless("key", "username", "custom_id"),
		schema.RefersTo("values", "consumers.username").If("type", "consumer").If("key", "username"),
		schema.RefersTo("values", "consumers.custom_id").If("type", "consumer").If("key", "custom_id"),
		schema.RefersTo("values", "consumer_groups.id").If("type", "consumer_group").Unless("key", "name"),
		schema.RefersTo("values", "consumer_groups.name").If("type", "consumer_group").If("key", "name"),
		schema.DeniesBy("values", "consumers.username").If("type", "consumer").If("key", "username"),
		schema.DeniesBy("values", "consumers.custom_id").If("type", "consumer").If("key", "custom_id"),
		schema.DeniesBy("values", "consumer_groups.name").If("type", "consumer_group").If("key", "name"),
		schema.Matches(schema.NameHeader, "key").If("type", "header").Guarding(),
		schema.Matches(schema.NameText, "values").If("type", "header").Guarding(),
		schema.Matches(schema.NamePath, "values").If("type", "path").Guarding(),
		schema.Matches(schema.NameGroup, "values").If("type", "model", "provider").Guarding(),
	},
}

// selectedTargets implements [trait.Plugin.Selects]. All providers are one selection, because a config often has a
// budget for each, used or not.
func selectedTargets(plugin schema.Object) (list []trait.Names) {
	providers := trait.Names{Kind: trait.KindProvider, Field: "config.llm_providers"}
	for _, p := range denial.Records(schema.Get(plugin, "config.llm_providers")) {
		providers.Values = append(providers.Values, strings.Clone(schema.GetString(p, "name")))
	}

	for i, p := range denial.Records(schema.Get(plugin, "config.policies")) {
		for j, match := range denial.Records(p["match"]) {
			field := fmt.Sprintf("config.policies[%d].match[%d]", i+1, j+1)
			values := denial.Strings(match["values"])
			switch {
			case len(values) == 0:
			case match["type"] == "model":
				list = append(list, trait.Names{Kind: trait.KindModel, Field: field, Values: values})
			case match["type"] == "provider":
				providers.Field = field
				providers.Values = append(providers.Values, values...)
			}
		}
	}

	if len(providers.Values) > 0 {
		list = append(list, providers)
	}
	return list
}
