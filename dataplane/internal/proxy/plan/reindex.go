package plan

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// pluginIn identifies the configs of a plugin for one kind of traffic in a workspace.
type pluginIn struct {
	traffic     trafficKind
	space, name string
}

func (at pluginIn) key(logOnly bool) string {
	return indexKey(at.traffic, at.space, entity.StepName(at.name, logOnly))
}

// instanceChanges lists the instances that an update replaces, and their successors.
type instanceChanges struct{ removed, added []*Instance }

// reindexPlugins applies the changed plugin configs to the indexes by scope.
func (n *buildState) reindexPlugins(p *Plan) {
	changes := map[pluginIn]*instanceChanges{}
	for traffic := range numTrafficKinds {
		changesOf := func(i *Instance) *instanceChanges {
			at := pluginIn{traffic, i.Workspace, i.Plugin.Name}
			if changes[at] == nil {
				changes[at] = &instanceChanges{}
			}
			return changes[at]
		}

		for _, c := range n.changes["plugins"] {
			if i, ok := n.from.instances.Get(c.id); ok && appliesTo(i.Entity, traffic) {
				changesOf(i).removed = append(changesOf(i).removed, i)
			}
			if i, ok := p.instances.Get(c.id); ok && appliesTo(i.Entity, traffic) {
				changesOf(i).added = append(changesOf(i).added, i)
			}
		}
	}

	indexes := p.indexes.Edit()
	for at, c := range changes {
		steps := n.from.updatedIndexes(at, c)
		indexes.Delete(at.key(true))
		indexes.Delete(at.key(false))
		for _, s := range steps {
			indexes.Set(s.key, s)
		}

		list := &p.scopes[at.traffic]
		if at.space != "" {
			list = &p.spaces[at.space].scopes[at.traffic]
		}
		others := slices.DeleteFunc(slices.Clone(*list), func(s *scopeIndex) bool { return s.plugin.Name == at.name })
		*list = slices.Concat(others, steps)
		sortByPriority(*list)
	}
	p.indexes = indexes.Done()
}

// updatedIndexes returns an index for each chain step of one plugin. A log-only config runs wherever it would run as an
// enforcing one, so the log-only step's index has all configs. The next step runs the enforcing config that applies.
func (p *Plan) updatedIndexes(at pluginIn, c *instanceChanges) (steps []*scopeIndex) {
	enforcing, ok := p.indexes.Get(at.key(false))
	if !ok {
		enforcing = &scopeIndex{key: at.key(false)}
	}

	all, ok := p.indexes.Get(at.key(true))
	if !ok && slices.ContainsFunc(c.added, (*Instance).IsLogOnly) {
		first := *enforcing
		first.key = at.key(true)
		first.logOnly = true
		all = &first
	}
	if all != nil {
		all = all.with(c.removed, c.added)
		if all.logOnlyConfigs > 0 {
			steps = append(steps, all)
		}
	}

	enforcing = enforcing.with(withoutLogOnly(c.removed), withoutLogOnly(c.added))
	if enforcing.configs.Len() > 0 {
		steps = append(steps, enforcing)
	}
	return steps
}

func withoutLogOnly(list []*Instance) []*Instance {
	return slices.DeleteFunc(slices.Clone(list), (*Instance).IsLogOnly)
}

// updatedSubset applies the changed plugin configs to a set of instances by plugin id, and reports whether any of them
// was or is a member.
func (n *buildState) updatedSubset(p *Plan, set cow.Map[*Instance], isMember func(*Instance) bool) (next cow.Map[*Instance], changed bool) {
	edit := set.Edit()
	for _, c := range n.changes["plugins"] {
		if i, ok := p.instances.Get(c.id); ok && isMember(i) {
			edit.Set(c.id, i)
			changed = true
		} else if _, was := set.Get(c.id); was {
			edit.Delete(c.id)
			changed = true
		}
	}
	return edit.Done(), changed
}

// keepsChains reports whether the routes' chains stay as they are although a plugin config of a consumer or group
// comes, changes or goes. e is its version in the given plan, which is n.from or p.
func (n *buildState) keepsChains(p, version *Plan, e *entity.Plugin) bool {
	at := e.Scope()
	if !at.IsPerConsumer() || n.b.draft || n.b.options.Filters.Has(e.Name) {
		return false
	}

	i, runs := version.instances.Get(e.ID)
	if !runs {
		return true // it is disabled, or holds.missingChanged has it
	}
	if n.changesNamesAt(p, i) {
		return false
	}
	if i.IsLogOnly() {
		before, _ := n.from.instances.Get(e.ID)
		after, _ := p.instances.Get(e.ID)
		return before != nil && after != nil && before.Workspace == after.Workspace && samePlacement(before.Entity, after.Entity)
	}

	for traffic := range numTrafficKinds {
		key := pluginIn{traffic, i.Workspace, i.Plugin.Name}.key(false)
		before, _ := n.from.indexes.Get(key)
		after, _ := p.indexes.Get(key)
		if before.hasOverridesLike(at) != after.hasOverridesLike(at) {
			return false
		}
	}
	return true
}

// changesNamesAt reports whether the update changes the configNames at the place of a config.
func (n *buildState) changesNamesAt(p *Plan, i *Instance) bool {
	if len(i.claims())+len(i.Phases.Vouches) == 0 {
		return false
	}

	key := pluginIn{requests, i.Workspace, i.Plugin.Name}.key(i.IsLogOnly())
	oldIndex, _ := n.from.indexes.Get(key)
	newIndex, _ := p.indexes.Get(key)
	where := placeOfScope(i.Entity.Scope())
	before, after := oldIndex.at(where), newIndex.at(where)
	return !before.claims.hasSameNames(after.claims) || !before.vouches.hasSameNames(after.vouches)
}
