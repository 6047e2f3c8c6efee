package chain

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Stage is a part of the access phase. The list of stages is in shared/internal/trait/stage.go.
type Stage = trait.Stage

// The stages that callers tell apart.
const (
	Refusal     = trait.Refusal
	Exception   = trait.Exception
	Serve       = trait.Serve
	Placeholder = trait.Placeholder
)

// Config is what the resolver needs of an enabled plugin config. Value is the caller's own form of it.
type Config[T any] struct {
	Value  T
	Plugin *pdk.Plugin
	// Scope may name any one consumer or group in place of all that have such a config on its route and service.
	Scope   entity.PluginScope
	LogOnly bool
	Traffic Traffic
	// Ordering is nil unless it has an effect.
	Ordering *entity.Ordering
	// Stage is the one that the config asks for.
	Stage Stage
	// IsGuard is set if the config's job is to refuse requests. For example, a request-termination with the status 200 refuses nobody.
	IsGuard bool
	// Leaves is what the config leaves to the keeper of its route; see KeptByPlugins.
	Leaves Kept
}

// Describe returns the Config of an entity of a plugin.
func Describe[T any](value T, p *pdk.Plugin, e *entity.Plugin) *Config[T] {
	c := &Config[T]{Value: value, Plugin: p, Scope: e.Scope(), LogOnly: e.LogOnly, Traffic: TrafficOfPlugin(e.Protocols), Stage: stageOf(p, e)}
	c.IsGuard = pluginset.IsGuard(p) && !c.Stage.Responds()
	c.Leaves = leftBy(p, e, c.Stage)

	if o := e.Ordering; o != nil && !c.Scope.IsPerConsumer() && len(o.Before[entity.OrderedPhase])+len(o.After[entity.OrderedPhase]) > 0 {
		c.Ordering = o
	}
	return c
}

// stageOf returns the stage that a plugin declares for a config, unless the rest of the entity asks for another.
func stageOf(p *pdk.Plugin, e *entity.Plugin) Stage {
	if p.Traits.Stage == nil {
		return trait.ByPriority
	}

	stage := p.Traits.Stage(e.Config)
	picksRequests := e.Condition != "" || e.Scope().IsPerConsumer()
	switch {
	case e.Condition != "" && !stage.Responds(): // it may read what earlier plugins have done
		return trait.ByPriority
	case stage == Refusal && slices.Contains(e.Tags, entity.PlaceholderTag):
		return Placeholder
	case p.Traits.EndsRequests && stage.Responds() && picksRequests:
		return Exception
	}
	return stage
}

// Traffic is a set of kinds of traffic. As in Kong, the exact protocol of a request or stream does not matter.
type Traffic uint8

// Kinds of traffic. A route has exactly one.
const (
	Requests Traffic = 1 << iota
	// WebSockets is the traffic of routes with the protocols ws and wss.
	WebSockets
	Streams
)

// TrafficOfPlugin returns the traffic to which a plugin config with the given protocols applies.
func TrafficOfPlugin(protocols []string) (t Traffic) {
	if len(protocols) == 0 {
		return Requests | WebSockets
	}

	for _, p := range protocols {
		switch {
		case isWebSocket(p):
			t |= WebSockets
		case strings.HasPrefix(p, "http"), strings.HasPrefix(p, "grpc"):
			t |= Requests | WebSockets
		default:
			t |= Streams
		}
	}
	return t
}

// TrafficOfRoute returns the traffic of a route with the given protocols.
func TrafficOfRoute(protocols []string) Traffic {
	switch {
	case expression.SetOf(protocols) == expression.Stream:
		return Streams
	case slices.ContainsFunc(protocols, isWebSocket):
		return WebSockets
	}
	return Requests
}

func isWebSocket(protocol string) bool { return protocol == "ws" || protocol == "wss" }

// Place is a route with the service that a request goes to. Either ID may be "", which leaves out the configs that name one.
type Place struct {
	Route, Service string
	Traffic        Traffic
}

// Scopes returns those without a consumer or group whose configs may apply at the place, by falling precedence.
func (at Place) Scopes() [4]entity.PluginScope {
	return [4]entity.PluginScope{{Route: at.Route, Service: at.Service}, {Route: at.Route}, {Service: at.Service}, {}}
}

// AnyCaller stands for the ID of any consumer or group in a Config's scope.
const AnyCaller = "any"

// ForAnyCaller returns a scope with AnyCaller in place of its consumer and its group.
func ForAnyCaller(s entity.PluginScope) entity.PluginScope {
	if s.Consumer != "" {
		s.Consumer = AnyCaller
	}
	if s.ConsumerGroup != "" {
		s.ConsumerGroup = AnyCaller
	}
	return s
}

// AppliesAt reports whether the config can run at a place, for some caller.
func (c *Config[T]) AppliesAt(at Place) bool {
	s := c.Scope
	fitsRoute := s.Route == "" || s.Route == at.Route
	fitsService := s.Service == "" || s.Service == at.Service
	fitsCaller := s.Consumer == "" || s.ConsumerGroup == "" // a request selects a config by only one of the two
	return fitsRoute && fitsService && fitsCaller && c.Traffic&at.Traffic != 0
}

// Replaces reports whether the config runs in place of another one of its plugin, for a request that both apply to.
// A log-only config never replaces one that enforces.
func (c *Config[T]) Replaces(other *Config[T]) bool {
	return c.Scope.Precedence() > other.Scope.Precedence() && (!c.LogOnly || other.LogOnly)
}
