package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// RestoreEntry is an earlier version of an entity. Body is its stored form, or nil if it did not exist.
type RestoreEntry struct {
	Kind, ID string
	Body     []byte
}

// EntriesOf returns the entries that make the given changes.
func EntriesOf(changes []store.Change) []RestoreEntry {
	entries := make([]RestoreEntry, len(changes))
	for i, c := range changes {
		entries[i] = RestoreEntry{Kind: c.Kind, ID: c.ID, Body: c.Body}
	}
	return entries
}

func definitionsAmong(entries []RestoreEntry) []pluginset.Source {
	changes := make([]store.Change, len(entries))
	for i, e := range entries {
		changes[i] = store.Change{Kind: e.Kind, ID: e.ID, Body: e.Body}
	}
	return definitions.SourcesIn(changes)
}

// RestoreError reports an entity that cannot be restored.
type RestoreError struct {
	Kind, ID string
	Err      error
}

func (e *RestoreError) Error() string { return fmt.Sprintf("%s %s: %v", e.Kind, e.ID, e.Err) }

// Unwrap returns the cause.
func (e *RestoreError) Unwrap() error { return e.Err }

// Restore implements API.
func (c *Catalog) Restore(ctx context.Context, summary string, entries func(tx store.Tx) ([]RestoreEntry, error)) (p store.Position, changed int, err error) {
	p, err = c.updateWithValidation(ctx, store.Info{Summary: summary}, func(c *Catalog, tx store.WriteTx) error {
		list, err := entries(tx)
		if err != nil {
			return err
		}

		before := c.o.Plugins
		if c, err = c.definedIn(tx, definitionsAmong(list)...); err != nil {
			return err
		}

		c = c.withStoredKinds()
		r := &restorer{c: c, before: before, tx: tx, list: map[*model.Kind][]*restoredEntity{}, leftOut: map[string]int{}}
		if err := r.decodeAll(list); err != nil {
			return c.maskRestoreError(err, list)
		}

		changed = len(list)
		for _, kind := range slices.Sorted(maps.Keys(r.leftOut)) {
			changed -= r.leftOut[kind]
			c.client.Warn(fmt.Sprintf("not restoring %d deleted entities of %s, because their plugin is not enabled", r.leftOut[kind], kind))
		}
		err = r.run()
		return c.maskRestoreError(err, list)
	})
	if err != nil {
		return p, 0, err
	}
	return p, changed, nil
}

// restorer holds the state of one Restore. Unlike other writes, it need not find an order in which each
// step is valid, because the restored entities were consistent with each other.
type restorer struct {
	c    *Catalog
	tx   store.WriteTx
	list map[*model.Kind][]*restoredEntity
	keys conflict.KeyFinder
	// before has the plugins as they were defined before the restore.
	before *pluginset.Set
	// leftOut counts the entities that stay deleted because their schema is unknown, by kind.
	leftOut map[string]int
}

type restoredEntity struct {
	RestoreEntry

	o schema.Object // nil if the entity is to be deleted
}

// decodeAll decodes and validates the entities to restore.
func (r *restorer) decodeAll(list []RestoreEntry) error {
	retry := false
	written := map[string]bool{}
	for _, e := range list {
		written[e.ID] = written[e.ID] || e.Body != nil
	}

	for _, e := range list {
		k := r.c.kinds.ByName[e.Kind]
		if k == nil {
			if err := r.restoreUnknown(e, written); err != nil {
				return &RestoreError{e.Kind, e.ID, err}
			}
			continue
		}

		entry := &restoredEntity{RestoreEntry: e}
		if e.Body != nil {
			o, err := k.Schema.Decode(e.Body)
			if err != nil {
				return &RestoreError{e.Kind, e.ID, err}
			}
			if !r.c.view.IsExpired(k, o) {
				entry.o = o
				err := r.c.validator.Stored(k, o)
				retry = retry || errors.Is(err, validate.ErrRetry)
				if err != nil && !errors.Is(err, validate.ErrRetry) {
					return &RestoreError{e.Kind, e.ID, err}
				}
			}
		}

		if err := r.settleKey(k, entry); err != nil {
			return &RestoreError{e.Kind, e.ID, err}
		}
		r.list[k] = append(r.list[k], entry)
	}

	if retry {
		return validate.ErrRetry
	}
	return nil
}

// restoreUnknown handles an entity of a custom plugin that is not enabled. Without its schema, the entity can only be
// deleted. If it was deleted with its parent, it is left out, so that the parent can still be restored. written has the IDs
// of the entities that the restore writes.
func (r *restorer) restoreUnknown(e RestoreEntry, written map[string]bool) error {
	_, err := r.tx.Get(e.Kind, e.ID)
	isMissing := errors.Is(err, store.ErrNotFound)
	switch {
	case err != nil && !isMissing:
		return err
	case e.Body == nil && isMissing:
		return nil
	case e.Body == nil:
		return r.tx.Delete(e.Kind, e.ID)
	case isMissing && refersToAny(e.Body, written):
		r.leftOut[e.Kind]++
		return nil
	}
	return errors.New("this control plane no longer supports the entity type")
}

// refersToAny reports whether an entity refers to one of some IDs, or is in such a workspace.
func refersToAny(body []byte, ids map[string]bool) bool {
	o, _ := schema.DecodeObject(body) // an invalid body refers to nothing
	for field := range o {
		if ids[model.RefID(o, field)] {
			return true
		}
	}
	return ids[schema.GetString(o, schema.WorkspaceID)]
}

func (r *restorer) run() error {
	// Delete all affected entities first, so that their unique values cannot conflict.
	for _, k := range slices.Backward(r.c.kinds.All) {
		for _, e := range r.list[k] {
			if err := r.remove(k, e.ID); err != nil {
				return &RestoreError{k.Name, e.ID, err}
			}
		}
	}

	for _, k := range r.c.kinds.All {
		for _, e := range r.list[k] {
			if e.o == nil {
				continue
			}
			if err := k.PutBody(r.tx, e.o, e.Body); err != nil {
				return &RestoreError{k.Name, e.ID, err}
			}
		}
	}

	if err := r.restoreWorkspaces(); err != nil {
		return err
	}

	for _, k := range r.c.kinds.All {
		for _, e := range r.list[k] {
			check := r.checkReferences
			if e.o == nil {
				check = r.checkUnreferenced
			}
			if err := check(k, e); err != nil {
				return &RestoreError{k.Name, e.ID, err}
			}
		}
	}
	return nil
}

func (r *restorer) remove(k *model.Kind, id string) error {
	if err := deleteOne(k, r.tx, id); err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	return nil
}

// checkReferences checks that everything an entity references exists.
func (r *restorer) checkReferences(k *model.Kind, e *restoredEntity) error {
	in := r.c.scopedToWorkspace(k.Workspace(e.o))
	if err := in.checkReferences(r.tx, k, e.o); err != nil {
		return err
	}
	if err := r.keys.CheckUnique(r.tx, k, e.o); err != nil {
		return err
	}
	w := &entityWrite{c: in, tx: r.tx, k: k, out: e.o}
	if k.Name == entity.KindCustomPlugins { // a rollback leaves out the configs of consumers
		return r.c.refit(r.tx, r.before, schema.GetString(e.o, "name"))
	}
	if k.Name == model.Partials {
		return w.refreshLinkedPlugins()
	}
	if k.Name == model.Plugins && e.o[model.FieldPartials] != nil {
		if err := in.reapplyStoredPartials(r.tx, []string{e.ID}); err != nil {
			return err
		}
	}
	return conflict.Check(in.view, r.tx, k, e.o)
}

// checkUnreferenced checks that nothing references a deleted entity. Referrers written by data planes
// are deleted with it.
func (r *restorer) checkUnreferenced(k *model.Kind, e *restoredEntity) error {
	for _, s := range k.SoftReferrers {
		ids, err := model.ScanAll(r.tx, s.Index, e.ID)
		if err != nil {
			return err
		}
		if len(ids) > 0 {
			return reject.StillReferenced(k.Name, e.ID, s.Kind.Name, ids[0])
		}
	}

	for _, f := range k.Referrers {
		ids, err := model.ScanAll(r.tx, f.Index, e.ID)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if !f.Kind.Schema.Runtime {
				return fmt.Errorf("%w: %s", reject.ReferencedBy(k.Name, f.Kind.Name), id)
			}
			if err := r.c.remove(r.tx, f.Kind, id); err != nil && !errors.Is(err, store.ErrNotFound) {
				return err
			}
		}
	}

	return nil
}

// maskRestoreError masks the cause of a *RestoreError, which quotes a stored entity.
func (c *Catalog) maskRestoreError(err error, list []RestoreEntry) error {
	failed, ok := errors.AsType[*RestoreError](err)
	if !ok || c.kinds.ByName[failed.Kind] == nil {
		return err
	}
	k := c.kinds.ByName[failed.Kind]
	for _, e := range list {
		if e.Kind == failed.Kind && e.ID == failed.ID {
			o, _ := schema.DecodeObject(e.Body) // a deletion has no secrets
			failed.Err = k.Mask(failed.Err, o)
		}
	}
	return err
}
