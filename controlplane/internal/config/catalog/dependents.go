package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A kind is dormant if the store has entities of it, but its plugin is not enabled or not installed. The
// catalog may lack its schema, so it reads the kind's references from the indexes that were stored with it.

// dependency is an indexed field by which the entities of a plugin may refer to others.
type dependency struct {
	kind, field string
	// target is the kind that the field refers to. Unless isCertain is set, target is only a first guess: either the
	// schema is unknown, or it names a plugin's kind, which may have had another name in another version of the plugin.
	target    string
	isCertain bool
}

func (d dependency) index() string { return d.kind + "." + d.field }

// parentID returns the ID that an entity has in the field, or "" if the field is not a reference.
func (d dependency) parentID(body []byte) string {
	if d.field == schema.WorkspaceID {
		return gjson.GetBytes(body, d.field).Str
	}
	return gjson.GetBytes(body, gjson.Escape(d.field)+".id").Str
}

// dependenciesOf returns the dependencies of a kind, whether or not it is dormant.
func (c *Catalog) dependenciesOf(tx store.Tx, kind string) (out []dependency) {
	for _, index := range tx.MultiIndexes(kind + ".") {
		d := dependency{kind: kind, field: strings.TrimPrefix(index, kind+".")}
		switch r := c.storedKinds.FindReference(kind, d.field); {
		case d.field == schema.WorkspaceID:
			d.target = model.Workspaces
			d.isCertain = true
		case r != nil:
			d.target = r.Target.Name
			d.isCertain = r.Target.Core
		default:
			d.target = d.field + "s"
		}
		out = append(out, d)
	}
	return out
}

// dormantKinds returns the dormant kinds.
func (c *Catalog) dormantKinds(tx store.Tx) []string {
	return slices.DeleteFunc(tx.Kinds(), func(kind string) bool { return c.kinds.ByName[kind] != nil })
}

// kindWithID returns the first of some kinds that has an entity with an ID, or "".
func kindWithID(tx store.Tx, kinds []string, id string) (string, error) {
	for _, kind := range kinds {
		_, err := tx.Get(kind, id)
		if !errors.Is(err, store.ErrNotFound) {
			return kind, err
		}
	}
	return "", nil
}

// cascadeStore extends every deletion to the dormant entities that depend on the deleted one. It judges the net
// effect of each transaction, so it covers all writers alike.
type cascadeStore struct {
	store.Store
	c *Catalog
}

// Update implements store.Store.
func (s *cascadeStore) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return s.Store.Update(ctx, info, func(tx store.WriteTx) error {
		t := &deletingTx{WriteTx: tx}
		if err := fn(t); err != nil || len(t.deleted) == 0 {
			return err
		}

		cascade := s.c.newDormantCascade(tx, func(_, _ string, _, _ []byte) error { return nil })
		if len(cascade.dependencies) == 0 {
			return nil
		}

		for _, ref := range t.deleted {
			_, err := tx.Get(ref.Kind, ref.ID) // a rollback deletes what it then writes
			if errors.Is(err, store.ErrNotFound) {
				err = cascade.from(ref)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Load implements store.Store.
func (s *cascadeStore) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return s.Store.Load(ctx, info, func(tx store.BulkTx) error { return fn(&cascadeBulkTx{tx, s.c}) })
}

// deletingTx records what a transaction deletes.
type deletingTx struct {
	store.WriteTx
	deleted []Ref
}

func (t *deletingTx) Delete(kind, id string) error {
	t.deleted = append(t.deleted, Ref{Kind: kind, ID: strings.Clone(id)})
	return t.WriteTx.Delete(kind, id)
}

func (t *deletingTx) DeleteLocal(kind, id string) error {
	t.deleted = append(t.deleted, Ref{Kind: kind, ID: strings.Clone(id)})
	return t.WriteTx.DeleteLocal(kind, id)
}

type cascadeBulkTx struct {
	store.BulkTx
	c *Catalog
}

// Merge cascades at once, so that previews and the checks that follow a merge see the dependents too.
func (t *cascadeBulkTx) Merge(
	scope store.MergeScope,
	keep func(kind, id string, body []byte) (bool, error),
	changed func(kind, id string, before, after []byte) error,
) error {
	cascade := t.c.newDormantCascade(t.BulkTx, changed)
	return t.BulkTx.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		if err := changed(kind, id, before, after); err != nil || after != nil {
			return err
		}
		return cascade.from(Ref{Kind: kind, ID: id})
	})
}

// dormantCascade deletes dormant entities in one transaction. It ignores on_delete, which it may not know: a
// dormant entity cannot be edited, so it must not block a deletion, and without its reference it could apply to everyone.
type dormantCascade struct {
	tx           store.WriteTx
	dependencies []dependency
	// kinds are the streamed kinds that have entities.
	kinds   []string
	changed func(kind, id string, before, after []byte) error
}

func (c *Catalog) newDormantCascade(tx store.WriteTx, changed func(kind, id string, before, after []byte) error) *dormantCascade {
	cascade := &dormantCascade{tx: tx, kinds: tx.Kinds(), changed: changed}
	for _, kind := range c.dormantKinds(tx) {
		cascade.dependencies = append(cascade.dependencies, c.dependenciesOf(tx, kind)...)
	}
	return cascade
}

// from deletes the dormant entities that depend on a deleted one, directly or not.
func (s *dormantCascade) from(parent Ref) error {
	for _, d := range s.dependencies {
		if d.isCertain && d.target != parent.Kind {
			continue
		}
		ids, err := model.ScanAll(s.tx, d.index(), parent.ID)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if err := s.deleteIfDependent(d, id, parent); err != nil {
				return fmt.Errorf("delete %s %s: %w", d.kind, id, err)
			}
		}
	}
	return nil
}

func (s *dormantCascade) deleteIfDependent(d dependency, id string, parent Ref) error {
	body, err := s.tx.Get(d.kind, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil // it depended on two of the deleted entities
	}
	if err != nil || d.parentID(body) != parent.ID {
		return err
	}

	if d.target != parent.Kind {
		// Entities of different kinds can share an ID, and the field may mean the one that stays.
		others := slices.DeleteFunc(slices.Clone(s.kinds), func(kind string) bool { return kind == parent.Kind })
		if other, err := kindWithID(s.tx, others, parent.ID); other != "" {
			return err
		}
	}

	if err := s.changed(d.kind, id, body, nil); err != nil {
		return err
	}
	if err := s.tx.Delete(d.kind, id); err != nil {
		return err
	}
	return s.from(Ref{Kind: d.kind, ID: id})
}
