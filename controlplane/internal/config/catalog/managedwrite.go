package catalog

import (
	"context"
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ManagedWrite stores or deletes an entity of the controller.
type ManagedWrite struct {
	Ref
	// Entity is a result of Prepare, or nil to delete.
	Entity schema.Object
	// WasServed means that a former store had the entity, so it is not refused for a mistake.
	WasServed bool
}

// Rejection tells why an entity of the controller cannot be stored, or cannot stay.
type Rejection struct {
	Ref
	Err error
	// Cause is the entity that has the same unique value, the missing one, or the one that it clashes with. Otherwise it is zero.
	Cause Ref
}

var errRejected = errors.New("some entities were rejected")

// ListManaged returns the managed entities.
func (c *Catalog) ListManaged(tx store.Tx) (refs []Ref, err error) {
	for _, k := range c.kinds.All {
		ids, err := model.ScanAll(tx, model.TagIndex(k.Name), model.IndexKey(model.DefaultWorkspace, managed.Marker))
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			body, err := tx.Get(k.Name, id)
			if err != nil {
				return nil, err
			}
			if managed.Is(body) {
				refs = append(refs, Ref{Kind: k.Name, ID: id})
			}
		}
	}
	return refs, nil
}

// WriteManaged applies the controller's writes in one transaction. Only the result must be consistent, so
// their order does not matter, and unique values can move between entities. An entity keeps the values
// that it has; among new claims the earlier write wins. If there are rejections, nothing is written.
func (c *Catalog) WriteManaged(ctx context.Context, info store.Info, writes []ManagedWrite) (p store.Position, rejected []Rejection, err error) {
	p, err = c.unguarded.Update(ctx, info, func(tx store.WriteTx) error {
		w := &managedWriter{c: c, tx: tx, kept: map[store.Index]string{}}
		// Each step runs only if the earlier ones rejected nothing, so that one fault is reported once.
		for _, step := range []func([]ManagedWrite) error{
			w.noteOrderings, w.noteClashes, w.deleteAll, w.putAll,
			w.checkKeysUnique, w.checkReferences, w.checkOrderings, w.checkClashes, w.releaseDeleted,
		} {
			if err := step(writes); err != nil {
				return err
			}
			rejected = w.rejected
			if len(rejected) > 0 {
				return errRejected
			}
		}

		return nil
	})
	if errors.Is(err, errRejected) {
		return p, rejected, nil
	}
	return p, nil, err
}

type managedWriter struct {
	c        *Catalog
	tx       store.WriteTx
	rejected []Rejection
	// kept maps a unique value to the entity that has it both before and after its write.
	kept map[store.Index]string
	// ordered lists the plugins that get a new ordering, or a new scope for it.
	ordered []schema.Object
	// verdicts has an element for each write.
	verdicts []reject.Verdict
}

func (w *managedWriter) deleteAll(writes []ManagedWrite) error {
	var names consumerdata.DeletedNames
	for _, write := range writes {
		if write.Entity != nil {
			continue
		}
		if body, err := w.tx.Get(write.Kind, write.ID); err == nil && write.Kind == model.Consumers {
			names.Add(body)
		}
		if err := w.delete(write.Ref); err != nil {
			return err
		}
	}
	return names.Save(w.tx)
}

func (w *managedWriter) delete(ref Ref) error {
	if err := w.tx.Delete(ref.Kind, ref.ID); !errors.Is(err, store.ErrNotFound) {
		return err
	}
	return nil
}

func (w *managedWriter) putAll(writes []ManagedWrite) error {
	var conflicting []ManagedWrite
	for _, write := range writes {
		if write.Entity == nil {
			continue
		}
		conflict, err := w.put(write)
		if err != nil {
			return err
		}
		if conflict != nil {
			conflicting = append(conflicting, write)
		}
	}

	// These entities may be swapping unique values. Delete them all before the second try, to free the values that they do not keep.
	for _, write := range conflicting {
		if err := w.delete(write.Ref); err != nil {
			return err
		}
	}

	for _, write := range conflicting {
		conflict, err := w.put(write)
		if err != nil {
			return err
		}
		if conflict != nil {
			w.rejected = append(w.rejected, *conflict)
		}
	}
	return nil
}

// put stores an entity unless another one has one of its unique values, or a node does not support it.
func (w *managedWriter) put(write ManagedWrite) (*Rejection, error) {
	k := w.c.kinds.ByName[write.Kind]
	indexes, err := k.Indexes(write.Entity)
	if err != nil {
		return nil, err
	}

	var conflict *Rejection
	for _, index := range indexes {
		if !index.Exclusive {
			continue
		}
		holder, err := w.tx.Lookup(index.Name, index.Key)
		if errors.Is(err, store.ErrNotFound) {
			holder = w.kept[index]
		} else if err != nil {
			return nil, err
		}
		switch {
		case holder == write.ID:
			w.kept[index] = holder
		case holder != "" && conflict == nil:
			conflict = &Rejection{write.Ref, k.ConflictError(&store.ConflictError{Index: index.Name}, write.Entity), Ref{Kind: k.Name, ID: holder}}
		}
	}
	if conflict != nil {
		return conflict, nil
	}

	body, err := k.Schema.Encode(write.Entity)
	if err != nil {
		return &Rejection{Ref: write.Ref, Err: err}, nil
	}
	err = w.tx.Put(k.Name, write.ID, body, indexes)
	if unsupported, ok := errors.AsType[*skew.Error](err); ok {
		return &Rejection{Ref: write.Ref, Err: unsupported}, nil
	}
	return nil, err
}

func (w *managedWriter) checkReferences(writes []ManagedWrite) error {
	for _, write := range writes {
		if write.Entity == nil {
			continue
		}

		k := w.c.kinds.ByName[write.Kind]
		indexes, err := k.Indexes(write.Entity)
		if err != nil {
			return err
		}

		for _, ref := range w.c.kinds.ReferencesIn(k, indexes) {
			if err := w.c.view.CheckExists(w.tx, w.c.kinds.ByName[ref.Kind], ref.ID); errors.Is(err, store.ErrNotFound) {
				w.rejectDangling(write.Ref, ref)
			} else if err != nil {
				return err
			}
		}
	}

	return nil
}

// noteOrderings must run before the writes.
func (w *managedWriter) noteOrderings(writes []ManagedWrite) error {
	for _, write := range writes {
		hasOrdering := write.Kind == model.Plugins && write.Entity["ordering"] != nil
		if hasOrdering && !conflict.KeepsOrdering(w.c.view, w.tx, write.Entity) {
			w.ordered = append(w.ordered, write.Entity)
		}
	}
	return nil
}

// checkOrderings rejects each plugin that closes a cycle.
func (w *managedWriter) checkOrderings([]ManagedWrite) error {
	return conflict.CheckOrderings(w.c.view, w.tx, w.ordered, func(id string, err error) {
		w.rejected = append(w.rejected, Rejection{Ref: Ref{Kind: model.Plugins, ID: id}, Err: err})
	})
}

// noteClashes must run before the writes.
func (w *managedWriter) noteClashes(writes []ManagedWrite) error {
	retained := conflict.Stored(w.c.view, w.tx)
	clashes := w.c.validator.Clashes(retained)
	w.verdicts = make([]reject.Verdict, len(writes))
	for i, write := range writes {
		if write.Entity == nil || write.Kind != model.Plugins { // the expressions of routes are generated
			continue
		}

		stored, _ := retained.Entity(write.Kind, write.ID) // an entity that does not decode counts as new
		if write.WasServed {
			stored = write.Entity
		}
		w.verdicts[i] = clashes.Note(write.Kind, write.Entity, stored)
	}
	return nil
}

// checkClashes rejects each plugin that makes a new mistake together with others.
func (w *managedWriter) checkClashes(writes []ManagedWrite) error {
	for i, verdict := range w.verdicts {
		m, err := verdict.Find()
		if err != nil {
			return err
		}
		if m != nil {
			w.rejected = append(w.rejected, Rejection{writes[i].Ref, m.Violation(), Ref{Kind: model.Plugins, ID: m.OtherPlugin}})
		}
	}
	return nil
}

func (w *managedWriter) rejectDangling(referrer, missing Ref) {
	w.rejected = append(w.rejected, Rejection{referrer, errors.New(referrer.Kind + " refers to a missing entity in " + missing.Kind), missing})
}

// releaseDeleted handles the entities that still refer to a deleted one. Besides tokens, these are
// entities that were attached while the controller was off. They must not delay a revocation.
func (w *managedWriter) releaseDeleted(writes []ManagedWrite) error {
	for _, write := range writes {
		if write.Entity != nil {
			continue
		}

		k := w.c.kinds.ByName[write.Kind]
		referrers := slices.Clone(k.Referrers)
		for _, soft := range k.SoftReferrers {
			referrers = append(referrers, model.Reference{Kind: soft.Kind, Index: soft.Index})
		}

		for _, r := range referrers {
			ids, err := model.ScanAll(w.tx, r.Index, write.ID)
			if err != nil {
				return err
			}
			for _, id := range ids {
				if err := w.release(r, id, write.Ref); err != nil && !errors.Is(err, store.ErrNotFound) {
					return err
				}
			}
		}
	}

	return nil
}

func (w *managedWriter) release(r model.Reference, id string, deleted Ref) error {
	body, err := w.tx.Get(r.Kind.Name, id)
	switch {
	case err != nil:
		return err
	case managed.Is(body):
		w.rejectDangling(Ref{Kind: r.Kind.Name, ID: id}, deleted)
		return nil
	case r.Field == "": // data planes hold back an entity whose certificate is missing
		return nil
	}

	if r.OnDelete != model.OnDeleteCascade {
		if err := clearReference(r.Kind, w.tx, id, r.Field); err == nil {
			return nil
		}
	}
	return w.c.remove(w.tx, r.Kind, id)
}
