package plan

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Instance is a built plugin config.
type Instance struct {
	Plugin *pdk.Plugin
	Entity *entity.Plugin
	// Workspace is the id of the config's workspace, or "" for the default one.
	Workspace string
	Phases    pdk.Phases
	// Condition selects the requests that the config applies to; nil selects all.
	Condition *condition.Condition
	// Spellings is nil unless the config is a guard whose condition reads the path or the method.
	Spellings *Spellings
	// WebSocketOnly limits the config to ws and wss routes.
	WebSocketOnly bool
	// IsGuard is set if the config's job is to refuse requests.
	IsGuard bool
	// Stage is the one that the config asks for.
	Stage chain.Stage
	// JudgesAddress is set if the config or its condition decides by the client's address or country.
	JudgesAddress bool
	// ScriptedAfterAccess is set if the config has phases after access, and runs Lua code or uses a plugin server.
	ScriptedAfterAccess bool
	// WouldRefuse counts the requests that a log-only config would refuse. It is nil for other configs.
	WouldRefuse *atomic.Int64
	// Secrets is nil unless the config puts a secret on the proxied request.
	Secrets *SentSecrets
	// SecretNames are masked in the requests that the config applies to, besides those of the workspace. It may be nil.
	SecretNames *pdk.SecretNames
	env         *pluginhost.Env
	// definition is zero unless the configuration defines the plugin.
	definition pluginset.Digest
	// config is what package chain needs of the instance. It is nil for Wasm filters.
	config *chain.Config[*Instance]
	// stored and unstored are the parts of a Wasm filter chain on a route with a cache.
	stored, unstored *Instance
}

// setEntity sets Entity and what follows from it.
func (i *Instance) setEntity(e *entity.Plugin) {
	i.Entity = e
	i.config = chain.Describe(i, i.Plugin, e)
	i.WebSocketOnly = i.config.Traffic == chain.WebSockets
	i.IsGuard = i.config.IsGuard
	i.Stage = i.config.Stage

	// The plugin itself cannot see the tag that makes a placeholder.
	if p := &i.Phases; i.Stage == chain.Placeholder && p.Access != nil {
		p.Serve = p.Access
		p.Access = nil
	}
}

// setCondition takes the compiled form of Entity.Condition, or nil.
func (i *Instance) setCondition(when *condition.Condition) {
	i.Condition = when
	i.Spellings = spellingsOf(i)

	checks := i.Plugin.Traits.ChecksAddress
	inConfig := checks != nil && checks(i.Entity.Config)
	i.JudgesAddress = inConfig || i.needsCountries() || strings.Contains(i.Entity.Condition, "net.src.ip")
}

func (i *Instance) needsCountries() bool {
	needs := i.Plugin.Traits.NeedsCountries
	inConfig := needs != nil && needs(i.Entity.Config)
	return inConfig || (i.Condition != nil && i.Condition.UsesCountry())
}

// Stored returns the part of an instance whose output a cache stores. It is meaningful only for an instance that runs before the capture.
func (i *Instance) Stored() *Instance { return cmp.Or(i.stored, i) }

// Unstored returns the rest of such an instance, which runs after the capture and for each hit.
func (i *Instance) Unstored() *Instance {
	if i.unstored != nil {
		return i.unstored
	}
	return &Instance{Plugin: i.Plugin, Entity: i.Entity, Phases: pdk.Phases{Log: i.Phases.Log}, env: i.env}
}

// AddStreams changes the number of open streams for which the config's log queue stays open, if it has one.
func (i *Instance) AddStreams(n int64) {
	if i.env != nil {
		i.env.AddStreams(n)
	}
}

// IsLimiter reports whether the config is that of a rate limiter.
func (i *Instance) IsLimiter() bool { return i.env != nil && i.env.Limiter() != nil }

// Step is a plugin's position in a chain. It selects the config for the consumer or one of its groups,
// and falls back to Base.
type Step struct {
	chain.Position

	// PrecedesClaims is set if it is too early to say that a request has no verified token.
	PrecedesClaims bool
	// Base runs if no consumer or group config applies. If it is nil, nothing runs.
	Base *Instance
	// overrides lists where consumers or groups have configs that take precedence over Base, the highest first. The
	// configs themselves are in Plan.indexes under the key index, so that changing one consumer's config rebuilds no chain.
	overrides []override
	index     string
	name      string      // see entity.StepName
	plugin    *pdk.Plugin // nil for a blocker
	logOnly   bool        // see scopeIndex
	// omitted selects the configs of an optional plugin that this node cannot build, or is nil. A wider
	// config does not stand in for one of them, because it may log or cache what that one leaves out.
	omitted *Step
}

// For returns the config that applies to a consumer and its groups, or nil. p is the plan whose route has the step.
// consumer may be nil. If several groups have configs of the same rank, the first group wins.
func (s *Step) For(p *Plan, consumer *entity.Consumer, groups []*entity.ConsumerGroup) *Instance {
	if consumer == nil && len(groups) == 0 {
		return s.Base
	}
	chosen := s.forConsumer(p, consumer, groups)
	if s.logOnly && !chosen.IsLogOnly() {
		return nil
	}
	if s.omitted == nil || chosen == nil {
		return chosen
	}
	missing := s.omitted.forConsumer(p, consumer, groups)
	if missing != nil && missing.Entity.Scope().Precedence() >= chosen.Entity.Scope().Precedence() {
		return nil
	}
	return chosen
}

func (s *Step) forConsumer(p *Plan, consumer *entity.Consumer, groups []*entity.ConsumerGroup) *Instance {
	if !s.dependsOnConsumer() {
		return s.Base
	}

	index, _ := p.indexes.Get(s.index)
	for _, o := range s.overrides {
		configs := o.configsIn(index)
		if !o.byGroup && consumer != nil {
			if i, ok := configs.Get(consumer.ID); ok {
				return i
			}
		}
		if o.byGroup {
			for _, g := range groups {
				if i, ok := configs.Get(g.ID); ok {
					return i
				}
			}
		}
	}
	return s.Base
}

func (s *Step) dependsOnConsumer() bool { return len(s.overrides) > 0 }

// mayLog reports whether a config of the step may have a log phase.
func (s *Step) mayLog() bool {
	return s.dependsOnConsumer() || (s.Base != nil && s.Base.Phases.Log != nil)
}

// Chain lists the plugins of a route in execution order. The zero value is an empty chain.
type Chain struct {
	Steps []Step
	// Filters combines the route's WebAssembly filters, or is nil. They run after the plugins on
	// requests, and before them on responses.
	Filters *Instance
	// Ordered is set if dynamic ordering moved a step. The phases after access still run by priority;
	// see SortByPriority.
	Ordered bool
	// Cached is set if a step is a cache or may call a route that has one, for any consumer.
	Cached bool
	// CallsRoutes is set if a step may send the request on to another route.
	CallsRoutes bool
	// ExportsSpans is set if a step may export the request's spans, for any consumer.
	ExportsSpans bool
	// Rules is nil unless the route has backends, mirrors, filters or timeouts.
	Rules *Rules
	// Claims and vouches are the sorted names of the claims that the route's configs read, and of the headers that they
	// vouch for. They include those of consumers' configs, and of configs that others replace.
	Claims, vouches []string
	// cycle describes the circular ordering that left the steps in priority order, or is "".
	cycle  string
	guards guardSummary
}

// Has reports whether a plugin has a step in the chain, for any consumer.
func (c *Chain) Has(plugin string) bool {
	return slices.ContainsFunc(c.Steps, func(s Step) bool { return s.name == plugin })
}

// ConsumerPlugins returns the names of the steps that have configs for certain consumers or groups.
func (c *Chain) ConsumerPlugins() (names []string) {
	for i := range c.Steps {
		if s := &c.Steps[i]; s.dependsOnConsumer() && !slices.Contains(names, s.name) {
			names = append(names, s.name)
		}
	}
	return names
}

// ConfiguredPlugin returns the named plugin if the workspace has a config of it for HTTP requests (for
// streams if stream is set), and nil otherwise. The name may use "_" in place of "-".
func (p *Plan) ConfiguredPlugin(workspace, name string, stream bool) *pdk.Plugin {
	traffic := requests
	if stream {
		traffic = streams
	}
	for _, s := range p.scopesOf(workspace, traffic) {
		if len(s.plugin.Name) == len(name) && pdk.Hyphenate(s.plugin.Name) == pdk.Hyphenate(name) {
			return s.plugin
		}
	}
	return nil
}

// SortByPriority sorts configs selected from an ordered chain by priority, for the phases after access. It
// does not allocate.
func SortByPriority(list []*Instance) {
	for i := 1; i < len(list); i++ {
		for j := i; j > 0 && pluginset.ByPriority(list[j].Plugin, list[j-1].Plugin) < 0; j-- {
			list[j], list[j-1] = list[j-1], list[j]
		}
	}
}

// Overridden returns the configs without a consumer or group that would run on a route if winner did not.
func (p *Plan) Overridden(r *Route, winner *Instance) (list []*Instance) {
	service := ""
	if r.Service != nil {
		service = r.Service.Entity.ID
	}
	for _, s := range p.scopesOf(r.Workspace, trafficKindOf(r.Entity)) {
		if own, _ := s.configs.Get(winner.Entity.ID); s.logOnly || own != winner { // a log-only config overrides nothing
			continue
		}
		for _, at := range placeOf(r.Entity, service).Scopes() {
			if i := s.atScope(at).base; i != nil && i != winner && !slices.Contains(list, i) {
				list = append(list, i)
			}
		}
	}
	return list
}

// sortByPriority sorts plugins into execution order: by descending priority, then in reverse
// alphabetical order.
func sortByPriority(list []*scopeIndex) {
	slices.SortStableFunc(list, func(a, b *scopeIndex) int { return pluginset.ByPriority(a.plugin, b.plugin) })
}
