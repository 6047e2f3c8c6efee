// Package retry implements the retry plugin, which Kong does not have. It decides which failed upstream
// attempts are retried, replacing the service's retries and Kong's rules. The plugin defines the policy
// and its budget; the data plane performs the retries.
package retry

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the retry plugin.
var Plugin = &pdk.Plugin{
	Name:         "retry",
	Role:         pdk.RoleOptional,
	CacheNeutral: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind},
}

var faults = map[string]pdk.Fault{
	"connect": pdk.FaultConnect, "timeout": pdk.FaultTimeout, "reset": pdk.FaultReset, "invalid": pdk.FaultInvalid, "status": pdk.FaultStatus,
}

var pluginSchema = &schema.Schema{
	Name: "retry",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "retries", Type: schema.Integer, Default: 2, Required: true, Between: []float64{0, 100}}.
				Described("Maximum number of retries after the first attempt."),
			schema.SetOf(schema.OneOf("connect", "timeout", "reset", "invalid", "status")).Named("on").
				Defaults([]any{"connect", "timeout", "reset"}).AsRequired().
				Described("Failures to retry: a connect error, a timeout, a reset before the response, an invalid response, or a status in statuses."),
			schema.ArrayOf(schema.Field{Type: schema.Integer, Between: []float64{100, 599}}).Named("statuses").Defaults([]any{502, 503, 504}).
				Described("Statuses to retry when on includes status."),
			schema.SetOf(schema.HTTPMethod()).Named("methods").Defaults([]any{"DELETE", "GET", "HEAD", "OPTIONS", "PUT", "TRACE"}).AsRequired().
				Described("Methods that are safe to retry after a target may have received the request. Others are retried only if nothing was sent."),
			millisecondsField("per_try_timeout",
				"Milliseconds per attempt until the response headers, including connecting. Defaults to the service's timeouts."),
			millisecondsField("backoff", "Delay before the first retry, in milliseconds. It doubles with each retry; 0 disables it.").Defaults(25),
			millisecondsField("max_backoff", "Maximum delay between attempts, in milliseconds.").Defaults(250),
			schema.Field{Name: "budget_percent", Type: schema.Number, Default: 20, Required: true, Between: []float64{0, 100}}.
				Described("Retry budget per node, as a percentage of the requests in the last 10 seconds."),
			schema.Field{Name: "budget_min", Type: schema.Integer, Default: 10, Required: true, Between: []float64{0, 100000}}.
				Described("Retries allowed per 10 seconds regardless of budget_percent."),
			millisecondsField("hedge_after", "Milliseconds until a hedged request goes to a second target; the first response wins. Unset disables hedging."),
		),
	},
}

func millisecondsField(name, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Integer, Between: []float64{0, 3600000}}.Described(description)
}

type config struct {
	Retries       int      `json:"retries"`
	On            []string `json:"on"`
	Statuses      []int    `json:"statuses"`
	Methods       []string `json:"methods"`
	PerTryTimeout int      `json:"per_try_timeout"`
	Backoff       int      `json:"backoff"`
	MaxBackoff    int      `json:"max_backoff"`
	BudgetPercent float64  `json:"budget_percent"`
	BudgetMin     int      `json:"budget_min"`
	HedgeAfter    int      `json:"hedge_after"`
}

type plugin struct {
	policy pdk.RetryPolicy
	budget *budget
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	if c.MaxBackoff > 0 && c.MaxBackoff < c.Backoff {
		return pdk.Phases{}, schema.Violate("config.max_backoff", "must not be less than backoff")
	}
	p := &plugin{}
	p.budget, _ = env.Shared("budget "+env.PluginID(), func() any { return new(budget) }).(*budget)
	percent := c.BudgetPercent
	minRetries := c.BudgetMin
	p.policy = pdk.RetryPolicy{
		Retries:    c.Retries,
		Statuses:   c.Statuses,
		Methods:    c.Methods,
		PerTry:     duration(c.PerTryTimeout),
		Backoff:    duration(c.Backoff),
		MaxBackoff: duration(c.MaxBackoff),
		Hedge:      duration(c.HedgeAfter),
		Allow:      func() bool { return p.budget.allowRetry(time.Now(), percent, minRetries) },
	}
	for _, name := range c.On {
		p.policy.On |= faults[name]
	}
	return pdk.Phases{Access: p.access}, nil
}

func duration(milliseconds int) time.Duration { return time.Duration(milliseconds) * time.Millisecond }

func (p *plugin) access(x *pdk.Exchange) error {
	p.budget.countRequest(x.Start)
	x.Retry = &p.policy
	return nil
}
