package review

import (
	"cmp"
	"errors"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/denial"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// storedGuards finds the guards before the change. It reads each plugin only when a review asks for it.
type storedGuards struct {
	tx      store.Tx
	plugins *model.Kind
	denials denial.Rules
	// err is the first error of the store. Results are incomplete if it is set.
	err error

	// byID, byParent and byName cache the results of load, scopedTo and named.
	byID     map[string]*guardConfig
	byParent map[[2]string][]*guardConfig
	byName   map[[2]string][]guardKey
}

func (r *Reviewer) newStoredGuards(tx store.Tx) *storedGuards {
	return &storedGuards{
		tx:       tx,
		plugins:  r.view.Kinds.ByName[model.Plugins],
		denials:  r.denials,
		byID:     map[string]*guardConfig{},
		byParent: map[[2]string][]*guardConfig{},
		byName:   map[[2]string][]guardKey{},
	}
}

// load returns nil if the plugin is no guard.
func (s *storedGuards) load(id string) *guardConfig {
	found, known := s.byID[id]
	if known {
		return found
	}

	body, err := s.tx.Get(model.Plugins, id)
	s.err = cmp.Or(s.err, err)
	found = guardOf(s.denials, s.plugins, id, body)
	s.byID[id] = found
	return found
}

// find returns the guard with a key, or nil.
func (s *storedGuards) find(key guardKey) *guardConfig {
	tuple, err := s.plugins.TupleKey(key.workspace, key.fields())
	s.err = cmp.Or(s.err, err)

	id, err := s.tx.Lookup(s.plugins.TupleIndex, tuple)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	s.err = cmp.Or(s.err, err)
	return s.load(id)
}

// scopedTo returns the guards whose field refers to parent. A guard with both a route and a service counts only for the route.
func (s *storedGuards) scopedTo(field, parent string) []*guardConfig {
	guards, known := s.byParent[[2]string{field, parent}]
	if known {
		return guards
	}

	ids, err := model.ScanAll(s.tx, model.Plugins+"."+field, parent)
	s.err = cmp.Or(s.err, err)
	for _, id := range ids {
		found := s.load(id)
		if found != nil && (field != "service" || found.Scope.Route == "") {
			guards = append(guards, found)
		}
	}
	s.byParent[[2]string{field, parent}] = guards
	return guards
}

// named returns the keys of a workspace's plugins with a name, guards or not. No index has them.
func (s *storedGuards) named(workspace, name string) []guardKey {
	keys, known := s.byName[[2]string{workspace, name}]
	if known {
		return keys
	}

	err := s.plugins.ListCandidates(s.tx, workspace, func(_ string, body []byte) bool {
		if gjson.GetBytes(body, "name").Str != name {
			return true
		}
		key := guardKeyOf(schema.Peek(body, schema.WorkspaceID, "name", "route", "service", "consumer_group", model.FieldConsumer))
		if key.workspace == workspace {
			keys = append(keys, key)
		}
		return true
	})
	s.err = cmp.Or(s.err, err)
	s.byName[[2]string{workspace, name}] = keys
	return keys
}

// guardedGroups returns a set that has each of the given groups, by name or ID, if a guard denies it or is scoped to it.
// No index has the denied names.
func (s *storedGuards) guardedGroups(workspace string, groups []string) map[string]bool {
	guarded := map[string]bool{}
	mayName := denial.NameFilter(slices.DeleteFunc(groups, func(group string) bool { return group == "" }))
	err := s.plugins.ListCandidates(s.tx, workspace, func(_ string, body []byte) bool {
		if !mayName(body) {
			return true
		}
		o, _ := schema.DecodeObject(body) // an invalid body is no guard
		if !s.denials.IsGuard(o) || s.plugins.Workspace(o) != workspace {
			return true
		}
		for _, group := range append(s.denials.Names(o), guardKeyOf(o).ConsumerGroup) {
			guarded[group] = group != ""
		}
		return true
	})
	s.err = cmp.Or(s.err, err)
	return guarded
}
