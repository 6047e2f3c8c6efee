package review

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/denial"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A guard is an enforced plugin that can refuse requests. This file reviews the changes of guards.

// verdictFields decide which requests of its scope a guard refuses.
var verdictFields = []string{"config", "protocols", "condition", "ordering"}

// guardKey is the name and scope of a guard, which outlast a change of its ID.
type guardKey struct {
	entity.PluginScope

	workspace, name string
}

type guard struct {
	subject

	key guardKey
	// verdict is a hash of its verdictFields and its stage, which a tag can change.
	verdict model.Hash
}

type guardConfig = chain.Config[guard]

// guardChanges collects what a change does to guards, and to what they apply to.
type guardChanges struct {
	// before and after hold the changed guards.
	before, after map[guardKey]*guardConfig
	// created and deleted hold the entities that others can refer to.
	created, deleted map[model.Ref]bool
	routes           routeChanges
	// memberships holds the group memberships that end.
	memberships []membership
}

func newGuardChanges() guardChanges {
	return guardChanges{
		before:  map[guardKey]*guardConfig{},
		after:   map[guardKey]*guardConfig{},
		created: map[model.Ref]bool{},
		deleted: map[model.Ref]bool{},
		routes:  routeChanges{created: map[model.Hash]routePlace{}, deleted: map[model.Hash]routePlace{}},
	}
}

func guardKeyOf(o schema.Object) guardKey {
	return guardKey{entity.PluginScopeOf(o), schema.GetString(o, schema.WorkspaceID), schema.GetString(o, "name")}
}

// fields returns the name and the scope as a plugin has them.
func (g guardKey) fields() schema.Object {
	o := schema.Object{"name": g.name}
	for field, id := range map[string]string{"route": g.Route, "service": g.Service, "consumer_group": g.ConsumerGroup, "consumer": g.Consumer} {
		if id != "" {
			o[field] = schema.Object{"id": id}
		}
	}
	return o
}

// scope returns the entities of the guard's scope, the least specific first. An absent one has no ID.
func (g guardKey) scope() []model.Ref {
	return []model.Ref{
		{Kind: model.Services, ID: g.Service},
		{Kind: model.Routes, ID: g.Route},
		{Kind: entity.ConsumerGroups.Kind(), ID: g.ConsumerGroup},
		{Kind: model.Consumers, ID: g.Consumer},
	}
}

func (g guardKey) isScopedToAny(entities map[model.Ref]bool) bool {
	return slices.ContainsFunc(g.scope(), func(ref model.Ref) bool { return entities[ref] })
}

// overlaps reports whether a request can be in the scopes of both guards.
func (g guardKey) overlaps(other guardKey) bool {
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }
	return agree(g.Route, other.Route) && agree(g.Service, other.Service) && agree(g.ConsumerGroup, other.ConsumerGroup) && agree(g.Consumer, other.Consumer)
}

// anyID stands for every entity of a kind in the result of overlapping.
const anyID = "*"

// overlapping returns all keys with the guard's name that overlap it.
func (g guardKey) overlapping() (keys []guardKey) {
	choices := func(id string) []string { return []string{"", cmp.Or(id, anyID)} }
	for _, route := range choices(g.Route) {
		for _, service := range choices(g.Service) {
			for _, group := range choices(g.ConsumerGroup) {
				for _, consumer := range choices(g.Consumer) {
					scope := entity.PluginScope{Route: route, Service: service, ConsumerGroup: group, Consumer: consumer}
					keys = append(keys, guardKey{scope, g.workspace, g.name})
				}
			}
		}
	}
	return keys
}

func (r *Reviewer) noteGuardChange(ref model.Ref, before, after []byte) {
	k := r.view.Kinds.ByName[ref.Kind]
	switch {
	case k == nil:
	case k.Name == model.Plugins:
		r.addGuard(r.guards.before, k, ref.ID, before)
		r.addGuard(r.guards.after, k, ref.ID, after)
	case len(k.Referrers) == 0:
		r.noteMembership(k, ref.ID, before, after)
	case before == nil:
		r.guards.created[ref] = true
	case after == nil:
		r.guards.deleted[ref] = true
	}
	if ref.Kind == model.Routes {
		r.guards.routes.note(ref.ID, before, after)
	}
}

func (r *Reviewer) addGuard(guards map[guardKey]*guardConfig, k *model.Kind, id string, body []byte) {
	if g := guardOf(r.denials, k, id, body); g != nil {
		guards[g.Value.key] = g
	}
}

// guardOf returns nil if the plugin is absent, invalid or no guard.
func guardOf(denials denial.Rules, k *model.Kind, id string, body []byte) *guardConfig {
	o, _ := schema.DecodeObject(body)
	if !denials.IsGuard(o) {
		return nil
	}

	key := guardKeyOf(o)
	c := chain.DescribeStored(guard{subject: newSubject(k, id, o), key: key}, denials.Kinds.Bundled.ByName(key.name), o)
	c.Value.verdict = model.HashOf(fmt.Sprint(c.Stage), model.KeyOfFields(verdictFields, o))
	return c
}

// reviewGuards notes each guard that stops running for requests that remain, or judges them differently.
func (r *Reviewer) reviewGuards(ctx context.Context) error {
	g := &r.guards
	for _, key := range sortedKeysOf(g.before) {
		updated, stays := g.after[key]
		switch {
		case key.isScopedToAny(g.deleted): // its scope is deleted too; reviewRoutes covers the requests that move elsewhere
		case !stays:
			r.warn(g.before[key].Value.subject, "no longer checks these requests, which lifts its denials")
		case g.before[key].Value.verdict != updated.Value.verdict:
			r.note(updated.Value.subject, "changes an access rule")
		}
	}

	added := slices.DeleteFunc(sortedKeysOf(g.after), func(key guardKey) bool {
		_, existed := g.before[key]
		return existed || key.isScopedToAny(g.created)
	})

	moves := g.routes.allMoves()
	if len(added)+len(moves)+len(g.memberships) == 0 {
		return nil
	}

	return r.view.Read(ctx, func(tx store.Tx) error {
		stored := r.newStoredGuards(tx)
		r.reviewOverrides(tx, stored, added)
		r.reviewRoutes(stored, moves)
		r.reviewMemberships(tx, stored)
		return stored.err
	})
}

// sortedKeysOf returns the keys in the order of the guards' IDs.
func sortedKeysOf(guards map[guardKey]*guardConfig) []guardKey {
	return slices.SortedFunc(maps.Keys(guards), func(a, b guardKey) int { return strings.Compare(guards[a].Value.ref.ID, guards[b].Value.ref.ID) })
}

// reviewOverrides notes each added guard that takes precedence over a stored one for some requests.
func (r *Reviewer) reviewOverrides(tx store.Tx, stored *storedGuards, added []guardKey) {
	for _, key := range added {
		reach := key
		if key.Route != "" && key.Service == "" {
			body, _ := tx.Get(model.Routes, key.Route) // it is not new
			reach.Service = model.RefID(schema.Peek(body, "service"), "service")
		}
		if own := r.guards.after[key]; r.overrides(stored, reach, own) {
			r.note(own.Value.subject, "changes an access rule: it replaces a less specific config")
		}
	}
}

// overrides reports whether own replaces a stored guard that remains, and applies to some requests in reach.
func (r *Reviewer) overrides(stored *storedGuards, reach guardKey, own *guardConfig) bool {
	isLower := func(other guardKey) bool { return own.Replaces(&guardConfig{Scope: other.PluginScope}) }
	isOverridden := func(other guardKey) bool {
		if !reach.overlaps(other) || !isLower(other) || stored.find(other) == nil {
			return false
		}
		remaining := r.findAfter(stored, other)
		return remaining != nil && remaining.Traffic&own.Traffic != 0
	}

	needsScan := false
	for _, other := range reach.overlapping() {
		isOpen := slices.ContainsFunc(other.scope(), func(ref model.Ref) bool { return ref.ID == anyID })
		if !isOpen && isOverridden(other) {
			return true
		}
		if isOpen && isLower(other) {
			needsScan = true
		}
	}
	return needsScan && slices.ContainsFunc(stored.named(reach.workspace, reach.name), isOverridden)
}

// findAfter returns the guard that has a key after the change, or nil.
func (r *Reviewer) findAfter(stored *storedGuards, key guardKey) *guardConfig {
	if written := r.guards.after[key]; written != nil || r.guards.before[key] != nil {
		return written
	}
	return stored.find(key)
}
