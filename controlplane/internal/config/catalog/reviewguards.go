package catalog

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A guard is an enforced plugin that can refuse requests. This file reviews the changes that affect one.

// reachFields decide which requests of its scope a plugin runs for, and whether it runs early enough.
var reachFields = []string{"protocols", "condition", "ordering"}

// guard is a guard before or after a change.
type guard struct {
	subject

	// parents are the entities of its scope.
	parents       []Ref
	reach, config nameHash
}

// guardChanges holds the changed guards by their name and scope, which outlast a change of ID.
type guardChanges struct {
	before, after map[string]guard
	// deleted holds the deleted entities that others can refer to.
	deleted map[Ref]bool
	// memberships holds the group memberships that end.
	memberships []membership
}

// membership is a consumer's place in an ACL group or a consumer group.
type membership struct {
	subject

	workspace, consumer string
	// group is the name of an ACL group, or the ID of a consumer group.
	group string
}

func newGuardChanges() guardChanges {
	return guardChanges{before: map[string]guard{}, after: map[string]guard{}, deleted: map[Ref]bool{}}
}

func (c *Catalog) roleOf(plugin string) pdk.Role {
	if c.o.Role == nil {
		return pdk.RoleUndeclared
	}
	return c.o.Role(plugin)
}

func isEnforced(plugin schema.Object) bool {
	return plugin != nil && plugin["enabled"] != false && plugin["log_only"] != true
}

func (c *Catalog) isGuard(plugin schema.Object) bool {
	return isEnforced(plugin) && c.roleOf(schema.GetString(plugin, "name")) != pdk.RoleOptional
}

func (r *reviewer) noteGuardChange(ref Ref, before, after []byte) {
	k := r.c.byName[ref.Kind]
	switch {
	case k == nil:
	case k.name == kindPlugins:
		r.addGuard(r.guards.before, k, ref.ID, before)
		r.addGuard(r.guards.after, k, ref.ID, after)
	case after == nil && len(k.referrers) > 0:
		r.guards.deleted[ref] = true
	case before != nil:
		if old := membershipOf(k, ref.ID, before); old.group != "" && old != membershipOf(k, ref.ID, after) {
			r.guards.memberships = append(r.guards.memberships, old)
		}
	}
}

func (r *reviewer) addGuard(guards map[string]guard, k *kind, id string, body []byte) {
	o, _ := schema.DecodeObject(body) // nil if it is absent
	if !r.c.isGuard(o) {
		return
	}
	g := guard{subject: newSubject(k, id, o, Origin{}), reach: hashOf("", keyOfFields(reachFields, o)), config: hashOf("", keyOfFields([]string{"config"}, o))}
	for _, ref := range k.foreign {
		if parent := refID(o, ref.field); parent != "" {
			g.parents = append(g.parents, Ref{ref.target.name, parent})
		}
	}
	guards[k.workspace(o)+keyOfFields(k.tuple, o)] = g
}

// membershipOf returns the zero value for an absent entity, or one of another kind.
func membershipOf(k *kind, id string, body []byte) membership {
	if body == nil || k.schema.Field(fieldConsumer) == nil {
		return membership{}
	}
	o := schema.Peek(body, fieldConsumer, "group", "consumer_group", schema.WorkspaceID)
	group := cmp.Or(schema.GetString(o, "group"), refID(o, "consumer_group"))
	return membership{subject{ref: Ref{k.name, id}}, k.workspace(o), refID(o, fieldConsumer), group}
}

// reviewGuards notes each guard that stops running for, or judges differently, requests that remain.
func (r *reviewer) reviewGuards(ctx context.Context) error {
	for _, key := range slices.Sorted(maps.Keys(r.guards.before)) {
		old := r.guards.before[key]
		updated, stays := r.guards.after[key]
		role := r.c.roleOf(old.name)
		judgesCallers := role == pdk.RoleAuthentication || role == pdk.RoleAuthorization
		switch {
		case slices.ContainsFunc(old.parents, func(parent Ref) bool { return r.guards.deleted[parent] }):
		case !stays:
			r.warn(old.subject, "is no longer enforced there, which lifts its denials")
		case old.reach != updated.reach, judgesCallers && old.config != updated.config:
			r.note(updated.subject, "may admit requests that it denies now")
		}
	}
	return r.reviewMemberships(ctx)
}

// reviewMemberships notes each consumer that leaves a group which a guard denies, or is scoped to.
func (r *reviewer) reviewMemberships(ctx context.Context) error {
	ended := slices.DeleteFunc(r.guards.memberships, func(m membership) bool { return r.guards.deleted[Ref{kindConsumers, m.consumer}] })
	if len(ended) == 0 {
		return nil
	}
	return r.c.o.Store.View(ctx, func(tx store.Tx) error {
		guarded, err := r.c.guardedGroups(tx)
		if err != nil {
			return err
		}
		for _, m := range ended {
			body, _ := tx.Get(entity.ConsumerGroups.Kind(), m.group) // an ACL group has none
			name := schema.GetString(schema.Peek(body, "name"), "name")
			if guarded[[2]string{m.workspace, m.group}] || guarded[[2]string{m.workspace, name}] {
				r.note(m.subject, "ends a group membership, which lifts the denials of the group's plugins")
			}
		}
		return nil
	})
}

// guardedGroups returns the set of groups that a guard denies or is scoped to, by workspace and name or ID.
func (c *Catalog) guardedGroups(tx store.Tx) (map[[2]string]bool, error) {
	k := c.byName[kindPlugins]
	guarded := map[[2]string]bool{}
	err := tx.List(k.name, "", noLimit, func(_ string, body []byte) bool {
		o, _ := schema.DecodeObject(body) // an invalid body is no guard
		if !c.isGuard(o) {
			return true
		}
		groups := []string{refID(o, "consumer_group")}
		for _, d := range c.denialsOf(o) {
			groups = append(groups, d.names...)
		}
		for _, group := range groups {
			guarded[[2]string{k.workspace(o), group}] = group != ""
		}
		return true
	})
	return guarded, err
}
