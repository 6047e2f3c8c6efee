package aiproxyadvanced

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Balances over several models, with failover and circuit breakers.",
	Category: layout.AI,
	First:    layout.Paths("targets balancer.algorithm balancer.hash_on_header"),
	Groups: []schema.FieldGroup{
		layout.Group("Failover", "balancer.retries balancer.fail* balancer.max_fails"),
		layout.Group("Timeouts", "balancer.*_timeout"),
	},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("balancer.hash_on_header balancer.slots", "balancer.algorithm", "consistent-hashing"),
		layout.OnlyIf("balancer.latency_strategy", "balancer.algorithm", "lowest-latency"),
		layout.OnlyIf("balancer.tokens_count_strategy", "balancer.algorithm", "lowest-usage"),
	},
	Rules: []schema.Rule{
		schema.Ignored("balancer.fail_timeout").Unless("balancer.max_fails"),
		schema.Matches(schema.NameGroup, "targets.model.model_alias"),
	},
}
