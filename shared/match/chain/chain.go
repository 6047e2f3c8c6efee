// Package chain works out which plugin configs run on a route, and in what order. The data plane serves by its
// result, and the control plane's reports and checks read the same one. It is pure: callers pass the configs that may apply.
package chain

import (
	"cmp"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Chain lists the steps of a route in the order in which their configs are selected and run their access phase.
type Chain[T any] struct {
	Steps []Step[T]
	// Ordered is set if an ordering has moved a step. The phases after access still run by priority.
	Ordered bool
	// Cycle names the plugins of a circular ordering, or is nil. All orderings of the chain are then ignored.
	Cycle []string
}

// Step is a plugin's position in a chain. Log-only configs have a step of their own.
type Step[T any] struct {
	Position

	// Name is the result of entity.StepName.
	Name    string
	Plugin  *pdk.Plugin
	LogOnly bool
	// Base runs for callers without a config of their own. It may be nil.
	Base *Config[T]
	// Overrides are the configs of consumers and groups that replace Base, by falling precedence. In a log-only step,
	// one that enforces means that nothing runs.
	Overrides []*Config[T]
}

// Position says how a step relates to the others of its chain.
type Position struct {
	Stage Stage
	Visit Visit
	// BeforeLogin is set if a login runs between this EarlyVisit and the LateVisit.
	BeforeLogin bool
	// ServesAtOnce is set if the step does not wait for the phase Serve to respond, because an ordering puts it before another.
	ServesAtOnce bool
}

// Visit says which of its plugin's steps a step is.
type Visit uint8

const (
	// MainVisit is the step of a plugin that no ordering has moved ahead of a consumer's config.
	MainVisit Visit = iota
	// EarlyVisit is the step at the position that an ordering gives. The consumer may be unknown there.
	EarlyVisit
	// LateVisit follows an EarlyVisit at the plugin's priority. It runs only if it selects another config.
	LateVisit
	// StageVisit runs those configs of a termination that belong to the step's stage; see Position.Runs.
	StageVisit
)

// Runs reports whether the step runs a config that asks for a stage. Otherwise a later step does.
func (p Position) Runs(stage Stage) bool {
	switch {
	case p.Visit != StageVisit:
		return true
	case p.Stage == Refusal:
		return stage == Refusal
	}
	return stage <= Exception
}

// Turn returns the part of the phase Serve for which the step's config of a stage waits, or 0 if it acts at once.
func (p Position) Turn(stage Stage) Stage {
	if stage.Responds() && !p.ServesAtOnce {
		return stage
	}
	return 0
}

// Resolve returns the chain of a place. It ignores the configs that do not apply there.
func Resolve[T any](at Place, configs []*Config[T]) Chain[T] {
	c := Chain[T]{Steps: Select(at, configs)}
	c.applyOrdering()
	c.applyStages()
	return c
}

// Select returns one step for each plugin that has a config at a place, by priority. Use it where the order does not matter.
func Select[T any](at Place, configs []*Config[T]) (steps []Step[T]) {
	list := slices.DeleteFunc(slices.Clone(configs), func(c *Config[T]) bool { return !c.AppliesAt(at) })
	slices.SortStableFunc(list, func(a, b *Config[T]) int {
		return cmp.Or(pluginset.ByPriority(a.Plugin, b.Plugin), b.Scope.Precedence()-a.Scope.Precedence())
	})

	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].Plugin.Name == list[0].Plugin.Name {
			n++
		}
		steps = appendStep(steps, list[:n], true)
		steps = appendStep(steps, list[:n], false)
		list = list[n:]
	}
	return steps
}

// appendStep appends the log-only or the enforcing step of one plugin, if that can run anything. configs are sorted by falling precedence.
// A log-only config runs wherever it would run as an enforcing one.
func appendStep[T any](steps []Step[T], configs []*Config[T], logOnly bool) []Step[T] {
	isOwn := func(c *Config[T]) bool { return c.LogOnly == logOnly }
	if !slices.ContainsFunc(configs, isOwn) {
		return steps
	}

	plugin := configs[0].Plugin
	s := Step[T]{Name: entity.StepName(plugin.Name, logOnly), Plugin: plugin, LogOnly: logOnly}
	for _, c := range configs {
		if c.LogOnly && !logOnly {
			continue
		}
		if c.Scope.IsPerConsumer() {
			s.Overrides = append(s.Overrides, c)
			continue
		}
		if isOwn(c) {
			s.Base = c
		}
		break
	}

	if s.Base == nil && !slices.ContainsFunc(s.Overrides, isOwn) {
		return steps
	}
	return append(steps, s)
}

// Authenticates reports whether the step's base config is a login.
func (s *Step[T]) Authenticates() bool { return s.Base != nil && pluginset.Authenticates(s.Plugin) }

// RespondsLast reports whether the step's base config waits for the phase Serve.
func (s *Step[T]) RespondsLast() bool { return s.baseTurn() != 0 }

func (s *Step[T]) baseTurn() Stage {
	if s.Base == nil {
		return 0
	}
	return s.Turn(s.Base.Stage)
}

// Listed returns one step for each name, in the order in which the base configs decide or respond. A trace has the same order.
func (c *Chain[T]) Listed() (list []Step[T]) {
	for _, s := range c.Steps {
		runsBase := s.Base != nil && s.Runs(s.Base.Stage)
		at := slices.IndexFunc(list, func(other Step[T]) bool { return other.Name == s.Name })
		switch {
		case at < 0 && (runsBase || s.Base == nil):
			list = append(list, s)
		case at >= 0 && runsBase && list[at].Base == nil:
			list = append(slices.Delete(list, at, at+1), s)
		}
	}

	slices.SortStableFunc(list, func(a, b Step[T]) int { return cmp.Compare(a.baseTurn(), b.baseTurn()) })
	return list
}

// RunsBeforeResponse reports whether a plugin still runs its access phase after taker has taken the request; see pdk.Exchange.Serve.
// Guards and custom code do, and plugins that only prepare the upstream call do not. The endpoints of a login are
// for callers without a credential, so they skip most guards too.
func RunsBeforeResponse(p, taker *pdk.Plugin) bool {
	if pluginset.Authenticates(taker) {
		return p.Traits.GuardsEndpoints
	}
	return !PreparesCall(p)
}

// PreparesCall reports whether a plugin is neither a guard nor custom code, as a transformer is.
func PreparesCall(p *pdk.Plugin) bool {
	isCustomCode := !p.Traits.AreDeclared() || len(p.LuaFields) > 0
	return !isCustomCode && !pluginset.IsGuard(p)
}
