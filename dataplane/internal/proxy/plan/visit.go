package plan

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Authenticates reports whether the step's base config is of an authentication plugin.
func (s *Step) Authenticates() bool { return s.Base != nil && pluginset.Authenticates(s.Base.Plugin) }

// FirstLogin returns the index of the first step that authenticates, or else of the first whose plugin does not say
// whether it does. It returns -1 if there is neither.
func (c *Chain) FirstLogin() int {
	if at := slices.IndexFunc(c.Steps, func(s Step) bool { return s.Authenticates() }); at >= 0 {
		return at
	}
	return slices.IndexFunc(c.Steps, func(s Step) bool {
		return s.Base != nil && s.name != blockerPlugin && s.Base.Plugin.Role == pdk.RoleUndeclared
	})
}

// RespondsLast reports whether a config waits for the phase Serve on this chain.
func (c *Chain) RespondsLast(i *Instance) bool {
	at := slices.IndexFunc(c.Steps, func(s Step) bool { return s.plugin == i.Plugin && s.Runs(i.Stage) })
	return at >= 0 && c.Steps[at].Turn(i.Stage) != 0
}

// EarlyChoices holds what the early visits of one request have selected. It can be reused.
type EarlyChoices struct{ list []earlyChoice }

type earlyChoice struct {
	step   string
	config *Instance
}

// Reset prepares e for the next request.
func (e *EarlyChoices) Reset() {
	clear(e.list)
	e.list = e.list[:0]
}

// Choose returns and records the config of an early visit, given the one that applies to the request's consumer. An
// anonymous consumer does not count while a later plugin may still identify the caller.
func (e *EarlyChoices) Choose(x *pdk.Exchange, s *Step, config *Instance) *Instance {
	if s.BeforeLogin && x.CallerAnonymous() {
		config = s.Base
	}
	e.list = append(e.list, earlyChoice{s.name, config})
	return config
}

// Of returns the config that preceded a late visit, or nil.
func (e *EarlyChoices) Of(late *Step) *Instance {
	for _, c := range e.list {
		if c.step == late.name {
			return c.config
		}
	}
	return nil
}

// SharesSlotsWith reports whether two configs of a plugin would overwrite each other's state in one request.
func (i *Instance) SharesSlotsWith(other *Instance) bool {
	return i.env != nil && other.env != nil && i.env.SharesSlotsWith(other.env)
}

// InheritSlots gives a consumer's or group's config the state that the global config's rewrite phase has left.
func (i *Instance) InheritSlots(x *pdk.Exchange) { i.env.InheritSlots(x) }
