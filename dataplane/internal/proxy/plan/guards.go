package plan

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// A backend can read a request for one route as a request for another, such as /Admin for /admin. The other route's
// guards then decide too. Package routing finds such readings, and this file says which guards they need.

// isGuard reports whether the step may run a config whose job is to refuse requests. A plugin that is held back may have been a guard.
func (s *Step) isGuard() bool {
	if s.name == blockerPlugin {
		return true
	}
	hasGuardOverrides := s.dependsOnConsumer() && pluginset.IsGuard(s.plugin)
	return !s.logOnly && (s.GuardBase() != nil || hasGuardOverrides)
}

// GuardBase returns Base if that is a guard, or nil.
func (s *Step) GuardBase() *Instance {
	if s.Base == nil || !s.Base.IsGuard {
		return nil
	}
	return s.Base
}

func (s *Step) controlsAccess() bool {
	return s.name == blockerPlugin || (s.isGuard() && pluginset.ControlsAccess(s.plugin))
}

func (s *Step) endsRequests() bool {
	return s.plugin != nil && !s.logOnly && s.plugin.Traits.EndsRequests
}

// refusesAll reports whether the step is a guard that refuses every request that it runs on.
func (s *Step) refusesAll() bool { return s.isGuard() && s.endsRequests() }

// isGlobal reports whether the step's guards name no route and no service.
func (s *Step) isGlobal() bool {
	isPlaced := func(o override) bool { return o.level != everywhere }
	hasPlacedBase := s.GuardBase() != nil && scopeOf(s.Base.Entity) != scope{}
	return s.name != blockerPlugin && !hasPlacedBase && !slices.ContainsFunc(s.overrides, isPlaced)
}

func (s *Step) baseID() string {
	if s.GuardBase() == nil {
		return ""
	}
	return s.Base.Entity.ID
}

// hasStep reports whether the chain has a step with the same guards.
func (c *Chain) hasStep(s *Step) bool {
	for i := range c.Steps {
		if own := &c.Steps[i]; own.name == s.name && own.baseID() == s.baseID() && slices.Equal(own.overrides, s.overrides) {
			return true
		}
	}
	return false
}

// hasBeyond reports whether the chain has a step of some kind that other lacks.
func (c *Chain) hasBeyond(other *Chain, isOfKind func(*Step) bool) bool {
	if c == other {
		return false
	}
	for i := range c.Steps {
		if s := &c.Steps[i]; isOfKind(s) && !other.hasStep(s) {
			return true
		}
	}
	return false
}

// GuardsBeyond reports whether the route has a guard that other lacks.
func (r *Route) GuardsBeyond(other *Route) bool {
	return r.Chain.hasBeyond(other.Chain, (*Step).isGuard)
}

// ControlsAccessBeyond reports whether the route has a login or an access list that other lacks.
func (r *Route) ControlsAccessBeyond(other *Route) bool {
	return r.Chain.hasBeyond(other.Chain, (*Step).controlsAccess)
}

// Blocks reports whether the route has no service, and only refuses requests. It keeps them from every backend.
func (r *Route) Blocks() bool {
	return r.Service == nil && r.Chain.hasBeyond(&Chain{}, (*Step).refusesAll)
}

// OnlyGuards returns a copy of the route with the steps that must also decide on a request for other: the guards that
// other lacks, and all that identify or check the caller. A limit or a validator that both have thus runs once.
//
// If other's plugins have already run without a login, a guard of both still runs the configs of consumers and groups.
func (r *Route) OnlyGuards(other *Route, otherHasRun bool) *Route {
	missedCaller := otherHasRun && !other.Chain.HasLogin()
	chain := &Chain{Ordered: r.Chain.Ordered}
	for _, s := range r.Chain.Steps {
		concernsCaller := s.Authenticates() || s.controlsAccess() || s.refusesAll()
		switch {
		case concernsCaller, s.isGuard() && !other.Chain.hasStep(&s):
		case missedCaller && s.isGuard() && len(s.overrides) > 0:
			s.Base = nil
		default:
			continue
		}
		chain.Steps = append(chain.Steps, s)
	}

	guards := &Route{RouteConfig: r.RouteConfig}
	guards.Chain = chain
	return guards
}

// HasLogin reports whether a step authenticates.
func (c *Chain) HasLogin() bool {
	return slices.ContainsFunc(c.Steps, func(s Step) bool { return s.Authenticates() })
}

// HasConfigOf reports whether a step has configs of a plugin.
func (c *Chain) HasConfigOf(p *pdk.Plugin) bool { return c.Has(entity.StepName(p.Name, false)) }

// Shares yields the route as it serves each of its backends, or the route itself if it has none.
func (r *Route) Shares(yield func(*Route) bool) {
	rules := r.Chain.Rules
	if rules == nil || len(rules.Backends) == 0 {
		yield(r)
		return
	}
	for _, b := range rules.Backends {
		if !yield(b.Route) {
			return
		}
	}
}
