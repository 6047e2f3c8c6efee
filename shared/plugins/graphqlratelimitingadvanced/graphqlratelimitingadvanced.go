// Package graphqlratelimitingadvanced implements the graphql-rate-limiting-advanced plugin, which limits
// the cost of GraphQL queries.
package graphqlratelimitingadvanced

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/graphql"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/windowlimit"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const pluginName = "graphql-rate-limiting-advanced"

// maxQueryCost is the highest cost that counters can hold. A query that costs more is always denied.
const maxQueryCost = 1 << 46

// Plugin is the graphql-rate-limiting-advanced plugin, which counts the cost of queries instead of requests.
var Plugin = &pdk.Plugin{
	Name:        pluginName,
	Priority:    902,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema:      &schema.Schema{Name: pluginName, Fields: []schema.Field{schema.ProtocolsHTTP(), configField()}},
	Build:       pdk.Build(build),
	Entities:    []*entity.Def{graphql.Decorations},
	Partial:     entity.PartialSlot{Type: entity.PartialRedisEE, Path: "config.redis"},
	Offline:     pdk.Offline{Skip: true},
	Traits:      trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, Job: trait.LimitsRate},
}

func configField() schema.Field {
	shared := strings.Fields("limit window_size window_type namespace dictionary_name sync_rate hide_client_headers custom_key")

	f := windowlimit.ConfigField()
	f.Fields = append(slices.DeleteFunc(f.Fields, func(field schema.Field) bool { return !slices.Contains(shared, field.Name) }),
		schema.OneOf("ip", "credential", "consumer").Named("identifier").Defaults("consumer").
			Described("Whose queries are counted together. The client's IP address is used when a request has no such identity."),
		schema.OneOf(counter.Cluster, counter.Redis).Named("strategy").Defaults(counter.Cluster).
			Described("Where to count: through the control plane, or in Redis."),
		schema.OneOf("default", "node_quantifier").Named("cost_strategy").Defaults("default").
			Described("Whether every field has a cost, or only decorated ones."),
		schema.Field{
			Name:        "score_factor",
			Type:        schema.Number,
			Default:     1,
			Gt:          new(0.0),
			Description: "Factor for each request's cost. The result is rounded up.",
		},
		schema.Field{
			Name:        "max_cost",
			Type:        schema.Number,
			Default:     0,
			Between:     []float64{0, maxQueryCost},
			Description: "Highest cost of one request, after score_factor. 0 means no limit.",
		},
		schema.Field{
			Name:        "pass_all_downstream_headers",
			Type:        schema.Boolean,
			Default:     false,
			Description: "Introspect with all of the client's headers, and not only Authorization.",
		},
		schema.Field{Name: "schema", Type: schema.String, LenMax: new(2 << 20), Visibility: schema.Public}.AsExtra().
			Described("The service's schema in SDL. It replaces introspection."),
		schema.Field{Name: "websocket_cost", Type: schema.Number, Between: []float64{1, maxQueryCost}}.AsExtra().
			Described("Admits WebSockets, at this cost for each connection. Their operations are not limited."),
		schema.RedisEnterprise(),
	)
	return f.DefaultingNulls()
}

type config struct {
	counter.Config
	windowlimit.Windows
	CostStrategy  string  `json:"cost_strategy"`
	ScoreFactor   float64 `json:"score_factor"`
	MaxCost       float64 `json:"max_cost"`
	AllHeaders    bool    `json:"pass_all_downstream_headers"`
	Schema        string  `json:"schema"`
	WebSocketCost float64 `json:"websocket_cost"`
}

type costLimiter struct {
	*windowlimit.Limiter
	meter                graphql.Meter
	scoreFactor, maxCost float64
	costSlot             int
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	c.ErrorCode = http.StatusTooManyRequests
	c.ErrorMessage = "API rate limit exceeded"

	p, err := windowlimit.New(env, windowlimit.Options{Config: c.Config, Windows: c.Windows}, "graphql-ratelimit")
	if err != nil {
		return pdk.Phases{}, err
	}

	l := &costLimiter{Limiter: p, scoreFactor: c.ScoreFactor, maxCost: cmp.Or(c.MaxCost, maxQueryCost), costSlot: env.Slot()}
	if c.Schema != "" {
		if err := l.meter.SetSchema(c.Schema); err != nil {
			return pdk.Phases{}, schema.Violate("config.schema", schema.Shorten(err.Error()))
		}
	}

	l.meter.WebSocketCost = c.WebSocketCost
	l.meter.LogOnly = env.LogOnly()
	l.meter.Logger = env.Logger()
	l.meter.AllHeaders = c.AllHeaders
	l.meter.Schemas, _ = env.Shared("schemas", func() any { return new(sync.Map) }).(*sync.Map)
	if c.CostStrategy == "default" {
		l.meter.PlainCost = 1
	}
	return pdk.Phases{Access: l.limitCost, HeaderFilter: l.showCost}, nil
}

func (l *costLimiter) limitCost(x *pdk.Exchange) error {
	if x.Service == nil {
		return graphql.Refuse(x, fmt.Errorf("%w: the route has no service", graphql.ErrIntrospection))
	}

	key := l.Key(x)
	cost, err := l.meter.Cost(x, key)
	if err != nil {
		return graphql.Refuse(x, err)
	}

	cost = max(1, math.Ceil(cost*l.scoreFactor-1e-9)) // 700 * 0.01 is slightly above 7
	*x.Slot(l.costSlot) = min(cost, maxQueryCost)
	if cost > l.maxCost {
		message := fmt.Sprintf("the query costs %.15g, and may cost at most %.15g", cost, l.maxCost)
		return graphql.Exit(x.WithReason("the query costs more than max_cost"), http.StatusForbidden, "MAX_COST_EXCEEDED", message)
	}

	denied, err := l.Charge(x, key, uint64(cost))
	if err != nil || !denied {
		return err
	}
	return graphql.Exit(x, http.StatusTooManyRequests, "RATE_LIMITED", l.ErrorMessage)
}

func (l *costLimiter) showCost(x *pdk.Exchange) error {
	if cost, ok := (*x.Slot(l.costSlot)).(float64); ok && !l.HideClientHeaders {
		x.Response.Header.Set("X-Gql-Query-Cost", counter.Decimal(x, cost))
	}
	return l.HeaderFilter(x)
}
