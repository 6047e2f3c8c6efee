package plan

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Conditions and templates name claims, which sessions must keep. This file collects those names.

// tally counts the configs that use each name. It is immutable.
type tally map[string]int

// with returns the tally after a config with some names was added, or with the change -1 removed.
func (t tally) with(names []string, change int) tally {
	if len(names) == 0 {
		return t
	}

	next := make(tally, len(t)+len(names))
	maps.Copy(next, t)
	for _, name := range names {
		next[name] += change
		if next[name] == 0 {
			delete(next, name)
		}
	}
	return next
}

func (t tally) hasSameNames(other tally) bool {
	return maps.EqualFunc(t, other, func(int, int) bool { return true })
}

// addTo returns the union of the tally's names and a sorted list, which it may modify.
func (t tally) addTo(names []string) []string {
	if len(t) == 0 {
		return names
	}
	names = slices.AppendSeq(names, maps.Keys(t))
	slices.Sort(names)
	return slices.Compact(names)
}

// claimIndex holds the claims that the configs of a workspace name.
type claimIndex struct {
	uses  tally
	names []string
}

// NamedClaims returns the sorted claims that the configs of a workspace name.
func (p *Plan) NamedClaims(space string) []string {
	index, _ := p.claims.Get(space)
	return index.names
}

// claims returns the claims that the config's condition and templates name.
func (i *Instance) claims() []string {
	if i.Condition == nil {
		return i.Phases.Claims
	}
	return slices.Concat(i.Condition.Claims(), i.Phases.Claims)
}

// reindexClaims applies the changed plugin configs to Plan.claims.
func (n *buildState) reindexClaims(p *Plan) {
	edit := n.from.claims.Edit()
	count := func(version *Plan, id string, change int) {
		i, runs := version.instances.Get(id)
		if !runs || len(i.claims()) == 0 {
			return
		}

		index, _ := edit.Get(i.Workspace)
		uses := index.uses.with(i.claims(), change)
		if len(uses) == 0 {
			edit.Delete(i.Workspace)
		} else {
			edit.Set(i.Workspace, claimIndex{uses, uses.addTo(nil)})
		}
	}

	for _, c := range n.changes["plugins"] {
		count(n.from, c.id, -1)
		count(p, c.id, 1)
	}
	p.claims = edit.Done()
}

// markStepsBeforeClaims sets Step.PrecedesClaims.
func (c *Chain) markStepsBeforeClaims() {
	verifiesTokens := func(s Step) bool { return s.Base != nil && s.plugin.Traits.VerifiesTokens }
	for i := range c.Steps {
		s := &c.Steps[i]
		if pluginset.Authenticates(s.plugin) { // it may ask whether an earlier login has found a token
			s.PrecedesClaims = !slices.ContainsFunc(c.Steps[:i], verifiesTokens)
		} else {
			s.PrecedesClaims = slices.ContainsFunc(c.Steps[i+1:], verifiesTokens)
		}
	}
}
