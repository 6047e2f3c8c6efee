// Package responseratelimiting implements the response-ratelimiting plugin. Upstreams report a
// request's usage in a response header, such as "videos=2, images=1", and each named quota has limits
// per second, minute, hour, day, month or year.
//
// Usage is known only from the response, so concurrent requests can exceed a limit together; later
// requests are then rejected. Package counter does the counting.
package responseratelimiting

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/protocols/redis"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
)

// Plugin is the response-ratelimiting plugin.
var Plugin = &pdk.Plugin{
	Name:        "response-ratelimiting",
	Priority:    900,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Partial:     entity.PartialSlot{Type: entity.PartialRedisCE, Path: "config.redis"},
	Offline:     pdk.Offline{StoreField: "policy", LocalStore: "local", StopClock: true},
	Traits:      trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind, Job: trait.LimitsRate, GuardsEndpoints: true},
}

type config struct {
	HeaderName            string                     `json:"header_name"`
	LimitBy               string                     `json:"limit_by"`
	Policy                string                     `json:"policy"`
	FaultTolerant         bool                       `json:"fault_tolerant"`
	Redis                 redis.Config               `json:"redis"`
	BlockOnFirstViolation bool                       `json:"block_on_first_violation"`
	HideClientHeaders     bool                       `json:"hide_client_headers"`
	Limits                map[string]counter.Periods `json:"limits"`
}

// quota is one named entry of config.limits.
type quota struct {
	name string
	// header is the header for the lowest remaining quota of all periods, before this request.
	header string
	// start and end are the bounds of the quota's limits in plugin.limits, one per period.
	start, end int
}

type plugin struct {
	config
	quotas []quota
	// sent holds the quotas whose header is also sent to the upstream.
	sent     []quota
	limits   []counter.Limit
	identity counter.Identity
	store    counter.Store
	slot     int
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, slot: env.Slot()}
	p.HeaderName = cmp.Or(p.HeaderName, "x-kong-limit")
	p.LimitBy = cmp.Or(p.LimitBy, "credential")

	for _, name := range slices.Sorted(maps.Keys(c.Limits)) {
		q := quota{name: name, header: "X-RateLimit-Remaining-" + name, start: len(p.limits)}
		for _, l := range c.Limits[name].Limits() {
			l.LimitHeader = "X-RateLimit-Limit-" + name + "-" + l.Name
			l.RemainingHeader = q.header + "-" + l.Name
			l.Name = name + ":" + l.Name
			p.limits = append(p.limits, l)
		}
		q.end = len(p.limits)
		p.quotas = append(p.quotas, q)
		if !env.LogOnly() && httpguts.ValidHeaderFieldName(q.header) {
			p.sent = append(p.sent, q)
		}
	}

	var syncRate time.Duration // Redis is asked for every request
	if c.Policy == counter.Cluster {
		syncRate = time.Second
	}
	p.store = counter.Open(env, counter.Options{
		Strategy:    c.Policy,
		SyncRate:    syncRate,
		FailClosed:  !c.FaultTolerant,
		AnyAmount:   true,
		Redis:       &c.Redis,
		RedisPrefix: "response-ratelimit",
		KongKeys:    true,
	})
	counter.Publish(env, counter.Limiter{
		Store:       p.store,
		Identity:    &p.identity,
		Identifiers: []string{p.LimitBy},
		Limits:      func(*pdk.Exchange) []counter.Limit { return p.limits },
	})
	return pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	u := counter.NewUsage(p.identity.Key(x, p.LimitBy), p.limits, x.Start)
	if err := p.store.Read(u); err != nil {
		u.Release()
		return x.WithReason(reason.OfCall(err, "the counter store is unavailable and fault_tolerant is off")).Fail(500, "")
	}

	for _, q := range p.quotas {
		if p.BlockOnFirstViolation && q.remaining(u) <= 0 {
			u.Release()
			return x.WithReason("quota "+q.name+" is used up").Fail(429, "API rate limit exceeded for '"+q.name+"'")
		}
	}

	for _, q := range p.sent {
		x.Request.Header.Set(q.header, counter.Decimal(x, q.remaining(u)))
	}

	u.Note(x)
	*x.Slot(p.slot) = u
	return nil
}

func (q quota) remaining(u *counter.Usage) float64 {
	least := math.Inf(1)
	for _, w := range u.Windows[q.start:q.end] {
		least = min(least, w.Max-w.Used())
	}
	return least
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	u := counter.Pop(x, p.slot)
	if u == nil {
		return nil
	}
	defer u.Release()

	h := &x.Response.Header
	p.parseUsage(h, u)
	cached := x.Exited() && x.Source == pdk.SourceUpstream // a hit needs quota, but consumes none

	denied := false
	used := false
	for _, q := range p.quotas {
		for _, w := range u.Windows[q.start:q.end] {
			left := w.Max - w.Used()
			denied = denied || (w.Amount > 0 && left <= 0)
			used = used || w.Amount != 0
			if !p.HideClientHeaders {
				if !cached {
					left -= w.Amount
				}
				h.Set(w.LimitHeader, w.Text)
				h.Set(w.RemainingHeader, counter.Decimal(x, max(0, left)))
			}
		}
		if !p.HideClientHeaders {
			h.Set(q.header, counter.Decimal(x, q.remaining(u)))
		}
	}

	h.Del(p.HeaderName)
	if denied {
		h.Del("Content-Length")
		h.Del("Content-Encoding")
		return x.WithReason("the response needs a quota that is used up").ExitBody(429, "", nil)
	}
	if used && !cached {
		p.store.Add(u) // record the usage now, so that it counts before the client can send its next request
	}
	return nil
}

// parseUsage reads the reported usage from the upstream's header into the windows' Amount.
func (p *plugin) parseUsage(h *pdk.Header, u *counter.Usage) {
	fields := h.Fields()
	for i := range fields {
		if !pdk.EqualFold(fields[i].Name, p.HeaderName) {
			continue
		}

		for part := range strings.SplitSeq(fields[i].Value, ",") {
			name, value, ok := strings.Cut(part, "=")
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if !ok || err != nil || math.IsNaN(n) || math.Abs(n) > 1e15 {
				continue
			}
			name = strings.TrimSpace(name)
			for _, q := range p.quotas {
				for j := q.start; j < q.end && q.name == name; j++ {
					u.Windows[j].Amount = n
				}
			}
		}
	}
}
