package history

import (
	"bytes"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// touchesOnlyConsumers reports whether all that a rollback could undo of some changes is consumer data.
// Entities of a plugin that is not enabled count as such, because they may be credentials.
func (h *History) touchesOnlyConsumers(changes []store.Change) (only bool) {
	for _, c := range changes {
		switch {
		case !h.isRestorable(c.Kind, nil):
		case h.o.Kinds.ByKind(c.Kind) == nil, h.belongsToConsumers(c):
			only = true
		case !isSameEntity(c.Before, c.Body):
			return false
		}
	}
	return only
}

// reconciler adapts a rollback to the revisions that stay, so that every entity still has its parents.
type reconciler struct {
	h       *History
	log     *undoLog
	changes map[entityKey]store.Change
	// isSettled is false while the current pass has altered changes.
	isSettled bool
}

// reconcile returns the changes of a rollback that keeps some revisions:
//   - A consumer, group or workspace stays if something that stays belongs to it.
//   - A consumer's entity cannot outlive its route or another such parent. It is rolled back, or else deleted.
//   - An entity is not restored for a consumer whose deletion stays.
func (h *History) reconcile(log *undoLog, changes []store.Change, workspace *string) ([]store.Change, error) {
	r := &reconciler{h: h, log: log, changes: map[entityKey]store.Change{}}
	for _, c := range changes {
		r.changes[entityKey{c.Kind, c.ID}] = c
	}

	var keys []entityKey
	for key, t := range log.trails {
		now, err := log.current(key)
		if err != nil {
			return nil, err
		}
		if t.original != nil && !h.inWorkspace(key.kind, nil, t.original, workspace) {
			t.original = nil // the ID belonged to another workspace then
		}
		if h.o.Kinds.ByKind(key.kind) != nil && !managed.Is(now) && h.inWorkspace(key.kind, now, t.target, workspace) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b entityKey) int { return compareKeys(a.kind, b.kind, a.id, b.id) })

	if err := r.undoRenames(keys); err != nil {
		return nil, err
	}

	// Each step takes an entity further from its first target, so this reaches a fixed point.
	for !r.isSettled {
		r.isSettled = true
		for _, key := range keys {
			if err := r.checkParents(key); err != nil {
				return nil, err
			}
		}
	}

	changes = changes[:0]
	for _, c := range r.changes {
		changes = append(changes, c)
	}
	return changes, nil
}

// undoRenames gives a consumer or group its old name back if a restored plugin has that name, as in a deny list.
func (r *reconciler) undoRenames(keys []entityKey) error {
	var plugins []store.Change
	for _, key := range keys {
		if t := r.log.trails[key]; key.kind == "plugins" && t.keptIn == 0 {
			plugins = append(plugins, changeTo(key, nil, t.target))
		}
	}

	for _, key := range keys {
		t := r.log.trails[key]
		canBeNamed := key.kind == entity.Consumers.Kind() || key.kind == entity.ConsumerGroups.Kind()
		if !canBeNamed || t.keptIn == 0 || t.original == nil {
			continue
		}

		now, target, err := r.bodies(key)
		if err != nil {
			return err
		}
		if r.h.isNamedAsBefore(key.kind, target, t.original, plugins) {
			r.setTarget(key, now, t.original)
		}
	}
	return nil
}

func (r *reconciler) checkParents(key entityKey) error {
	now, target, err := r.bodies(key)
	if err != nil || target == nil {
		return err
	}

	own := r.log.trails[key]
	wantedIn := max(own.keptIn, own.neededIn)
	var keepParents []func()
	for _, parent := range r.parentsOf(key.kind, target) {
		parentNow, parentTarget, err := r.bodies(parent)
		if err != nil {
			return err
		}

		t := r.log.trails[parent]
		if t == nil {
			continue
		}

		// If a kept revision has deleted the parent, it returns only for what was written later.
		isRevoked := t.target == nil && t.keptIn > wantedIn
		if parentTarget != nil && !isRevoked {
			continue
		}

		body := parentNow
		if body == nil {
			body = t.last
		}
		if body == nil || isRevoked || t.isDropped || !r.mayStay(parent.kind, body) {
			r.fallBack(key, now)
			return nil
		}
		keepParents = append(keepParents, func() {
			t.neededIn = wantedIn
			r.setTarget(parent, parentNow, body)
		})
	}

	for _, keep := range keepParents {
		keep()
		r.isSettled = false
	}
	return nil
}

// fallBack gives an entity that has lost a parent its body from the revision to return to. If that has failed too, it deletes it.
func (r *reconciler) fallBack(key entityKey, now []byte) {
	t := r.log.trails[key]
	if t.hasFallenBack || t.keptIn == 0 || t.original == nil {
		t.isDropped = true
		r.setTarget(key, now, nil)
	} else {
		t.hasFallenBack = true
		r.setTarget(key, now, t.original)
	}
	r.isSettled = false
}

func (r *reconciler) mayStay(kind string, body []byte) bool {
	return kind == entity.WorkspaceNames.Kind() || r.h.belongsToConsumers(store.Change{Kind: kind, Body: body})
}

// parentsOf includes the entity's workspace.
func (r *reconciler) parentsOf(kind string, body []byte) []entityKey {
	parents := r.h.parentsOf(kind, body)
	if workspace := schema.GetString(schema.Peek(body, schema.WorkspaceID), schema.WorkspaceID); workspace != "" {
		parents = append(parents, entityKey{entity.WorkspaceNames.Kind(), workspace})
	}
	return parents
}

// bodies returns an entity before and after the rollback.
func (r *reconciler) bodies(key entityKey) (now, target []byte, err error) {
	if c, changes := r.changes[key]; changes {
		return c.Before, c.Body, nil
	}
	now, err = r.log.current(key)
	return now, now, err
}

func (r *reconciler) setTarget(key entityKey, now, target []byte) {
	delete(r.changes, key)
	if !bytes.Equal(now, target) {
		r.changes[key] = changeTo(key, now, target)
	}
}
