package plan

import (
	"hash/maphash"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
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

// isAmong reports whether the step's plugin is one that kept includes. A blocker may stand for any.
func (s *Step) isAmong(kept chain.Kept) bool {
	return kept != chain.KeepsNothing && (s.name == blockerPlugin || (s.plugin != nil && kept.Includes(s.plugin)))
}

func (s *Step) mayBeKept() bool { return s.isGuard() && s.isAmong(chain.KeepsAll) }

// isRepeat reports whether another step of the chain has all of the step's configs.
func (s *Step) isRepeat() bool { return s.Visit == chain.StageVisit || s.Visit == chain.LateVisit }

// mayChangePath reports whether a config of the step may change the upstream path in its access phase.
func (s *Step) mayChangePath() bool {
	p := s.plugin
	if p == nil || (!s.dependsOnConsumer() && (s.Base == nil || s.Base.Phases.Access == nil)) {
		return false
	}
	onlyDecides := pluginset.IsGuard(p) || p.CacheNeutral || p.Caches || p.Traits.AnswersPreflights
	return !p.Traits.AreDeclared() || !onlyDecides
}

// guardSummary is what requests need to know of a chain's steps, to tell whether other routes' guards concern them.
type guardSummary struct {
	// hash covers what hasStep compares of each guard. It is 0 for a chain without one.
	hash          uint64
	mayChangePath bool
}

var guardSeed = maphash.MakeSeed()

// summarize must follow each change of the chain's steps.
func (c *Chain) summarize() {
	c.guards = guardSummary{}
	for i := range c.Steps {
		s := &c.Steps[i]
		c.guards.mayChangePath = c.guards.mayChangePath || s.mayChangePath()
		if !s.isGuard() || s.isRepeat() {
			continue
		}

		var h maphash.Hash
		h.SetSeed(guardSeed)
		maphash.WriteComparable(&h, [2]string{s.name, s.baseID()})
		for _, o := range s.overrides {
			maphash.WriteComparable(&h, o)
		}
		c.guards.hash += h.Sum64()
	}
}

// MayChangePath reports whether a plugin or a Wasm filter may change the upstream path.
func (c *Chain) MayChangePath() bool { return c.guards.mayChangePath || c.Filters != nil }

// guardHash is equal for routes with the same guards, and 0 for one without any. Accepting only HTTPS counts as a guard.
func (r *Route) guardHash() uint64 {
	const httpsOnly = 0x9e3779b97f4a7c15 // any large odd number
	if r.IsHTTPSOnly() {
		return r.Chain.guards.hash + httpsOnly
	}
	return r.Chain.guards.hash
}

// IsHTTPSOnly reports whether the route refuses or redirects requests without TLS.
func (r *Route) IsHTTPSOnly() bool { return r.HTTPS && !r.HTTP }

// isGlobal reports whether the step's guards name no route and no service.
func (s *Step) isGlobal() bool {
	isPlaced := func(o override) bool { return o.level != everywhere }
	hasPlacedBase := s.GuardBase() != nil && s.Base.Entity.Scope() != entity.PluginScope{}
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
		if own := &c.Steps[i]; own.name == s.name && !own.isRepeat() && own.baseID() == s.baseID() && slices.Equal(own.overrides, s.overrides) {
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
		if s := &c.Steps[i]; !s.isRepeat() && isOfKind(s) && !other.hasStep(s) {
			return true
		}
	}
	return false
}

// EveryGuard extends chain.Kept: in another spelling of a route's path, its limits and validators decide too.
const EveryGuard = chain.KeepsAll + 1

// LeftTo returns the guards of a keeper that decide on a request which the route has won.
func (r *Route) LeftTo(keeper *Route) chain.Kept {
	configs := func(yield func(*chain.Config[*Instance]) bool) {
		for _, s := range r.Chain.Steps {
			if s.Base != nil && s.Base.config != nil && !yield(s.Base.config) {
				return
			}
		}
	}
	at := placeOf(keeper.Entity, entity.RefID(keeper.Entity.Service))
	return min(chain.KeptByRoute(r.Entity), chain.KeptByPlugins(configs, at))
}

// GuardsBeyond reports whether the route has a guard that other lacks, among those that kept includes.
func (r *Route) GuardsBeyond(other *Route, kept chain.Kept) bool {
	return r.Chain.hasBeyond(other.Chain, func(s *Step) bool { return s.isGuard() && (kept == EveryGuard || s.isAmong(kept)) })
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
// kept may narrow them.
//
// If other's plugins have already run without a login, a guard of both still runs the configs of consumers and groups.
func (r *Route) OnlyGuards(other *Route, kept chain.Kept, otherHasRun bool) *Route {
	missedCaller := otherHasRun && !other.Chain.HasLogin()
	only := &Chain{Ordered: r.Chain.Ordered}
	for _, s := range r.Chain.Steps {
		concernsCaller := s.Authenticates() || s.controlsAccess() || s.refusesAll()
		isShared := other.Chain.hasStep(&s)
		switch {
		case kept != EveryGuard && !s.isAmong(kept), kept == chain.KeepsLists && isShared: // without a login, the caller is the same
			continue
		case concernsCaller, s.isGuard() && !isShared:
		case missedCaller && s.isGuard() && len(s.overrides) > 0:
			s.Base = nil
		default:
			continue
		}
		only.Steps = append(only.Steps, s)
	}

	guards := &Route{RouteConfig: r.RouteConfig}
	guards.Chain = only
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
