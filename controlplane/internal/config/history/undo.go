package history

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// Rollback selects the changes to undo. Tokens, sessions and the Kubernetes controller's entities are never
// among them, nor is an entity that only expired, was deleted as an orphan, was written again unchanged, or had
// its password's hash upgraded.
type Rollback struct {
	// Revision is the revision to return to, or with Alone the only one to undo.
	Revision uint64
	Alone    bool
	// Workspace, if not nil, is the ID of the only workspace to change.
	Workspace *string
	// SkipConsumers leaves out what consumerdata.Includes.
	SkipConsumers bool
}

// Undo is the result of a Rollback.
type Undo struct {
	// Changes is sorted by kind and ID. Before is an entity's current body, and Body the earlier one.
	Changes []store.Change
	// Revisions lists the revisions in which an operator changed those entities, oldest first.
	Revisions []uint64
	// Head is the store's position.
	Head store.Position
}

// DependentError means that a revision cannot be undone alone, because an entity has changed again.
type DependentError struct {
	Revision uint64
	Kind, ID string
}

func (e *DependentError) Error() string {
	return fmt.Sprintf("revision %d cannot be undone alone: %s %s has changed since", e.Revision, e.Kind, e.ID)
}

type entityKey struct{ kind, id string }

// trail is what the log says about one entity, from the first revision that is undone.
type trail struct {
	// before and after are its bodies around the first change.
	before, after []byte
	// revisions are the operators' revisions that changed it.
	revisions []uint64
	// writes and upkeep count its changes, and those for which isUpkeep holds.
	writes, upkeep int
	// deletedIn is the revision that last deleted it, or 0.
	deletedIn uint64
}

// Preview is Undo in a transaction of its own.
func (h *History) Preview(ctx context.Context, r Rollback) (out Undo, err error) {
	err = h.o.Store.View(ctx, func(tx store.Tx) error {
		out, err = h.Undo(tx, r)
		return err
	})
	return out, err
}

// Undo returns the changes that make a rollback in tx. Errors are ErrFutureRevision, a *GoneError, a
// *DependentError or a store error.
func (h *History) Undo(tx store.Tx, r Rollback) (Undo, error) {
	trails, err := h.readTrails(tx, r)
	if err != nil {
		return Undo{}, err
	}

	out := Undo{Head: tx.Position()}
	for key, t := range trails {
		now, err := currentBody(tx, key.kind, key.id)
		if err != nil {
			return Undo{}, err
		}

		old := t.before
		if old != nil && !h.inWorkspace(key.kind, nil, old, r.Workspace) {
			old = nil // the ID belonged to another workspace then
		}
		isUnchanged := t.writes == t.upkeep || bytes.Equal(now, old)
		if isUnchanged || managed.Is(now) || managed.Is(old) || !h.inWorkspace(key.kind, now, old, r.Workspace) {
			continue
		}

		change := store.Change{Op: store.Put, Kind: key.kind, ID: key.id, Before: slices.Clone(now), Body: old}
		if old == nil {
			change.Op = store.Delete
		}
		out.Changes = append(out.Changes, change)
	}

	if r.SkipConsumers {
		out.Changes = h.withoutConsumers(tx, out.Changes, trails)
	}

	SortChanges(out.Changes)
	for _, change := range out.Changes {
		t := trails[entityKey{change.Kind, change.ID}]
		onlyUpkeepFollowed := t.upkeep > 0 && t.writes == t.upkeep+1
		if r.Alone && !isSameEntity(change.Before, t.after) && !onlyUpkeepFollowed {
			return Undo{}, &DependentError{r.Revision, change.Kind, change.ID}
		}
		out.Revisions = append(out.Revisions, t.revisions...)
	}

	slices.Sort(out.Revisions)
	out.Revisions = slices.Compact(out.Revisions)
	return out, nil
}

// SortChanges sorts changes by kind and ID.
func SortChanges(changes []store.Change) {
	slices.SortFunc(changes, func(a, b store.Change) int { return compareKeys(a.Kind, b.Kind, a.ID, b.ID) })
}

// readTrails reads the log from the first revision that a rollback undoes.
func (h *History) readTrails(tx store.Tx, r Rollback) (map[entityKey]*trail, error) {
	head := tx.Position().Revision
	if r.Revision > head {
		return nil, ErrFutureRevision
	}
	oldest, err := oldestRetainedRevision(tx)
	if err != nil {
		return nil, err
	}

	first := r.Revision + 1
	if r.Alone {
		first = r.Revision
	}
	lead := first - r.Revision // the distance from the revision that names the rollback to the first undone revision
	if first < oldest {
		return nil, &GoneError{r.Revision, max(oldest, h.lastIrreversible(tx, oldest-1)+1) - lead}
	}

	trails := map[entityKey]*trail{}
	irreversible := uint64(0)
	err = eachChangeSet(tx, first, head, func(set *store.ChangeSet) {
		isUndone := !r.Alone || set.To.Revision == first
		if isUndone && !set.Reversible {
			irreversible = set.To.Revision
		}

		for i := range set.Changes {
			change := &set.Changes[i]
			key := entityKey{change.Kind, change.ID}
			if !h.isRestorable(change.Kind, r.Workspace) || isSameEntity(change.Before, change.Body) {
				continue
			}
			if trails[key] == nil && isUndone {
				trails[key] = &trail{before: slices.Clone(change.Before), after: slices.Clone(change.Body)}
			}
			if t := trails[key]; t != nil {
				t.add(set, change, isUndone)
			}
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read change log: %w", err)
	}

	if irreversible > 0 {
		return nil, &GoneError{r.Revision, irreversible + 1 - lead}
	}
	return trails, nil
}

// add counts a change of the entity.
func (t *trail) add(set *store.ChangeSet, change *store.Change, isUndone bool) {
	t.writes++
	if change.Op == store.Delete {
		t.deletedIn = set.To.Revision
	}
	if isUpkeep(set.Summary) {
		t.upkeep++
	}
	if isUndone && authorOf(set) == ByOperator {
		t.revisions = append(t.revisions, set.To.Revision)
	}
}

// lastIrreversible returns the newest revision that cannot be undone, or 0.
func (h *History) lastIrreversible(tx store.Tx, after uint64) (last uint64) {
	_ = eachChangeSet(tx, after+1, tx.Position().Revision, func(c *store.ChangeSet) {
		if !c.Reversible {
			last = c.To.Revision
		}
	})
	return last
}

// isRestorable reports whether a rollback includes the entities of a kind.
func (h *History) isRestorable(kind string, workspace *string) bool {
	def := h.o.Kinds.ByKind(kind)
	switch {
	case def == nil:
		return workspace == nil
	case workspace != nil:
		return def.Schema.Workspaceable && !def.Schema.Runtime
	}
	return !def.Schema.Runtime || def == entity.WorkspaceNames
}

// inWorkspace reports whether an entity is in the workspace. It checks the current body, or the old
// body if the entity was deleted. A nil workspace matches every entity.
func (h *History) inWorkspace(kind string, now, old []byte, workspace *string) bool {
	if workspace == nil {
		return true
	}
	body := now
	if body == nil {
		body = old
	}
	def := h.o.Kinds.ByKind(kind)
	return def != nil && workspaceOf(def, body) == *workspace
}

func currentBody(tx store.Tx, kind, id string) ([]byte, error) {
	body, err := tx.Get(kind, id)
	if isNotFound(err) {
		return nil, nil
	}
	return body, err
}

// Oldest returns the oldest revision that can be restored.
func (h *History) Oldest(ctx context.Context) (oldest uint64, err error) {
	err = h.o.Store.View(ctx, func(tx store.Tx) error {
		kept, err := oldestRetainedRevision(tx)
		if err != nil {
			return err
		}

		head := tx.Position()
		h.mu.Lock()
		defer h.mu.Unlock()

		if h.scanned.Lineage != head.Lineage || h.scanned.Generation != head.Generation || h.scanned.Revision > head.Revision {
			h.scanned = store.Position{}
			h.irreversible = 0
		}

		h.irreversible = max(h.irreversible, h.lastIrreversible(tx, max(h.scanned.Revision, kept-1)))
		h.scanned = head
		oldest = max(kept-1, h.irreversible)
		return nil
	})

	return oldest, err
}
