package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
)

// maxQuotaReads is how many configs a query reads at once.
const maxQuotaReads = 64

// QuotaQuery asks for the quotas of a consumer. Its strings are IDs.
type QuotaQuery struct {
	Workspace   string   `json:"workspace"`
	Consumer    string   `json:"consumer"`
	Credentials []string `json:"credentials"`
	// Nodes is the number of connected nodes.
	Nodes int `json:"nodes"`
}

// LimiterQuotas holds the quotas of one plugin config.
type LimiterQuotas struct {
	Plugin string          `json:"plugin"`
	Quotas []counter.Quota `json:"quotas"`
	// Replaces lists the configs that do not run where this one does.
	Replaces []ReplacedLimiter `json:"replaces"`
}

// ReplacedLimiter is a plugin config with its limits by window.
type ReplacedLimiter struct {
	Plugin string             `json:"plugin"`
	Limits map[string]float64 `json:"limits"`
}

// Quotas reads the rate limits that apply to a consumer on any route, in the order of precedence.
func (p *Plan) Quotas(ctx context.Context, q QuotaQuery) (out []LimiterQuotas, err error) {
	x := &pdk.Exchange{}
	x.View, _ = p.View(q.Workspace)
	x.Consumer, _ = x.View.ByID(entity.Consumers, q.Consumer).(*entity.Consumer)
	if x.Consumer == nil {
		return nil, fmt.Errorf("this node has no consumer %s", q.Consumer)
	}

	x.ConsumerGroups = p.ConsumerGroups(q.Consumer)
	configs := p.limitersOf(q, x.ConsumerGroups)
	early := p.configsBeforeLogin(configs)
	// canReplace reports whether two configs compete. One that is log-only never displaces one that enforces.
	canReplace := func(higher, lower *Instance) bool {
		runsAnyway := early[lower] && isPerConsumer(higher)
		onlyLowerEnforces := higher.IsLogOnly() && !lower.IsLogOnly()
		return higher.Plugin == lower.Plugin && !onlyLowerEnforces && !runsAnyway
	}

	var running []*Instance
	for n, i := range configs {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		neverRuns := slices.ContainsFunc(configs[:n], func(higher *Instance) bool { return canReplace(higher, i) && p.covers(higher, i) })
		if neverRuns {
			continue
		}

		running = append(running, i)
		l := LimiterQuotas{Plugin: i.Entity.ID}
		for _, lower := range configs[n+1:] {
			if canReplace(i, lower) && (p.covers(i, lower) || p.covers(lower, i)) {
				l.Replaces = append(l.Replaces, describeReplaced(x, lower))
			}
		}
		out = append(out, l)
	}

	var reads errgroup.Group // so that the timeouts of stores that hang do not add up
	reads.SetLimit(maxQuotaReads)
	for n, i := range running {
		own := &pdk.Exchange{View: x.View, Consumer: x.Consumer, ConsumerGroups: x.ConsumerGroups}
		reads.Go(func() error {
			if ctx.Err() == nil {
				out[n].Quotas = i.env.Limiter().Quotas(own, q.Credentials, q.Nodes) //nolint:contextcheck // the Redis client has its own timeout
			}
			return ctx.Err()
		})
	}
	return out, reads.Wait()
}

// limitersOf returns the rate limiters whose scope includes a consumer, in the order of precedence.
func (p *Plan) limitersOf(q QuotaQuery, groups []*entity.ConsumerGroup) (configs []*Instance) {
	groupOrder := map[string]int{}
	for n, g := range groups {
		groupOrder[g.ID] = n
	}

	for _, i := range p.instances.All {
		if i.Workspace != q.Workspace || i.env == nil || i.env.Limiter() == nil {
			continue
		}
		at := i.Entity.Scope()
		_, isMember := groupOrder[at.ConsumerGroup]
		viaGroup := isMember && at.Consumer == ""
		direct := at.ConsumerGroup == "" && (at.Consumer == "" || at.Consumer == q.Consumer)
		if viaGroup || direct {
			configs = append(configs, i)
		}
	}

	slices.SortFunc(configs, func(i, j *Instance) int {
		a, b := i.Entity.Scope(), j.Entity.Scope()
		return cmp.Or(
			cmp.Compare(b.Precedence(), a.Precedence()),
			groupOrder[a.ConsumerGroup]-groupOrder[b.ConsumerGroup],
			cmp.Compare(i.Entity.ID, j.Entity.ID),
		)
	})
	return configs
}

func isPerConsumer(i *Instance) bool {
	return i.Entity.Scope().IsPerConsumer()
}

// configsBeforeLogin returns the general configs that some route runs before the consumer is known. It returns nil
// unless one of limiters is for a consumer or group, and so could replace them.
func (p *Plan) configsBeforeLogin(limiters []*Instance) map[*Instance]bool {
	if !slices.ContainsFunc(limiters, isPerConsumer) {
		return nil
	}
	found := map[*Instance]bool{}
	for r := range p.routing[requests].all {
		if !r.Chain.Ordered {
			continue
		}
		for i := range r.Chain.Steps {
			if s := &r.Chain.Steps[i]; s.BeforeLogin {
				found[s.Base] = true
			}
		}
	}
	return found
}

// covers reports whether the routes of one config include all those of another.
func (p *Plan) covers(wide, narrow *Instance) bool {
	w := wide.Entity.Scope()
	n := narrow.Entity.Scope()
	if w.Route != "" && w.Route != n.Route {
		return false
	}
	if w.Service == "" || w.Service == n.Service {
		return true
	}
	return n.Service == "" && p.HasRoute(n.Route, w.Service)
}

func describeReplaced(x *pdk.Exchange, i *Instance) ReplacedLimiter {
	r := ReplacedLimiter{Plugin: i.Entity.ID, Limits: map[string]float64{}}
	if limits := i.env.Limiter().Limits; limits != nil {
		for _, l := range limits(x) {
			r.Limits[l.Name] = l.Max
		}
	}
	return r
}
