package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// maxLoggedOrphans bounds the orphans that a repair logs one by one. The history has them all.
const maxLoggedOrphans = 1000

// orphan is a plugin's entity that refers to a missing parent. Releases up to 0.7.0 left orphans behind if the
// parent was deleted while the plugin was not enabled.
type orphan struct {
	dependency
	id, parent string
	// onlyCleared means that the repair kept the entity, and set the field to null.
	onlyCleared bool
}

// RepairOrphans completes the deletions that left orphans, in one revision. It writes nothing to a store that has
// none. Call it before any other write, because a new entity can get the ID of a deleted one, and would inherit its orphans.
// If it fails, Run tries again.
func (c *Catalog) RepairOrphans(ctx context.Context) (err error) {
	defer func() { c.mayHaveOrphans.Store(err != nil) }()

	var found []orphan
	err = c.o.Store.View(ctx, func(tx store.Tx) (err error) {
		found, err = c.findOrphans(ctx, tx)
		return err
	})
	if err != nil || len(found) == 0 {
		return err
	}

	// The write searches again, because another control plane may have written since.
	var repaired []orphan
	p, err := c.uncascaded.Update(ctx, store.Info{Summary: history.OrphansSummary}, func(tx store.WriteTx) (err error) {
		if err := store.RefuseIfLost(tx); err != nil {
			return err
		}
		repaired, err = c.repairAllOrphans(ctx, tx)
		return err
	})
	if err != nil {
		return err
	}

	c.logRepair(repaired, p.Revision)
	return nil
}

// repairAllOrphans repairs orphans until none is left, because each deletion can orphan more entities.
func (c *Catalog) repairAllOrphans(ctx context.Context, tx store.WriteTx) ([]orphan, error) {
	var repaired []orphan
	for {
		found, err := c.findOrphans(ctx, tx)
		if err != nil || len(found) == 0 {
			return repaired, err
		}

		for _, o := range found {
			o.onlyCleared, err = c.repairOrphan(tx, o)
			if err != nil {
				return nil, fmt.Errorf("repair %s: %w", o.kind, err)
			}
			repaired = append(repaired, o)
		}
	}
}

// findOrphans returns each orphan once. It skips the entities of plugins without a known schema, because their
// on_delete rule is unknown.
func (c *Catalog) findOrphans(ctx context.Context, tx store.Tx) (found []orphan, err error) {
	kinds := tx.Kinds()
	for _, k := range c.kinds.All {
		if k.Local {
			kinds = append(kinds, k.Name)
		}
	}

	parents := newIDSet()
	for _, kind := range kinds {
		dependencies := c.knownReferences(tx, kind)
		if len(dependencies) == 0 {
			continue
		}
		for _, d := range dependencies {
			if err := parents.load(tx, d.target); err != nil {
				return nil, fmt.Errorf("read %s: %w", d.target, err)
			}
		}

		var lookupErr error
		err := tx.List(kind, "", model.NoLimit, func(id string, body []byte) bool {
			var o *orphan
			o, lookupErr = findMissingParent(tx, parents, kinds, dependencies, body)
			if o != nil {
				o.id = strings.Clone(id)
				found = append(found, *o)
			}
			return lookupErr == nil && ctx.Err() == nil
		})
		if err := cmp.Or(err, lookupErr, ctx.Err()); err != nil {
			return nil, fmt.Errorf("read %s: %w", kind, err)
		}
	}
	return found, nil
}

// knownReferences returns the dependencies that the schema of a plugin's kind declares.
func (c *Catalog) knownReferences(tx store.Tx, kind string) []dependency {
	if k := c.storedKinds.ByName[kind]; k == nil || k.Core {
		return nil
	}
	return slices.DeleteFunc(c.dependenciesOf(tx, kind), func(d dependency) bool {
		return d.field != schema.WorkspaceID && c.storedKinds.FindReference(kind, d.field) == nil
	})
}

// idSet has 64-bit hashes of the IDs of some kinds. Reading a kind in order costs a fraction of a look-up for each reference.
type idSet struct {
	seed   maphash.Seed
	byKind map[string]map[uint64]struct{}
}

func newIDSet() idSet {
	return idSet{seed: maphash.MakeSeed(), byKind: map[string]map[uint64]struct{}{}}
}

func (s idSet) load(tx store.Tx, kind string) error {
	if s.byKind[kind] != nil {
		return nil
	}
	ids := map[uint64]struct{}{}
	s.byKind[kind] = ids
	return tx.List(kind, "", model.NoLimit, func(id string, _ []byte) bool {
		ids[maphash.String(s.seed, id)] = struct{}{}
		return true
	})
}

func (s idSet) has(kind, id string) bool {
	_, found := s.byKind[kind][maphash.String(s.seed, id)]
	return found
}

// findMissingParent returns nil if all references of an entity exist. A reference whose target is uncertain may point to any of kinds.
func findMissingParent(tx store.Tx, parents idSet, kinds []string, dependencies []dependency, body []byte) (*orphan, error) {
	for _, d := range dependencies {
		parent := d.parentID(body)
		if parent == "" || parents.has(d.target, parent) {
			continue
		}
		if d.isCertain {
			return &orphan{dependency: d, parent: parent}, nil
		}

		kind, err := kindWithID(tx, kinds, parent)
		if err != nil {
			return nil, err
		}
		if kind == "" {
			return &orphan{dependency: d, parent: parent}, nil
		}
	}
	return nil, nil
}

// repairOrphan deletes an orphan, or only its reference if the schema of an enabled plugin asks for that.
func (c *Catalog) repairOrphan(tx store.WriteTx, o orphan) (onlyCleared bool, err error) {
	k := c.kinds.ByName[o.kind]
	if k == nil {
		return false, tx.Delete(o.kind, o.id)
	}
	if r := c.kinds.FindReference(o.kind, o.field); r != nil && r.OnDelete == model.OnDeleteNull {
		err := clearReference(k, tx, o.id, o.field)
		needsReference := errors.As(err, new(*schema.Violation)) || errors.As(err, new(*reject.Error))
		if !needsReference {
			return true, err
		}
	}
	return false, deleteOne(k, tx, o.id)
}

func (c *Catalog) logRepair(repaired []orphan, revision uint64) {
	for _, o := range repaired[:min(len(repaired), maxLoggedOrphans)] {
		message := "deleted an entity that refers to a deleted one"
		if o.onlyCleared {
			message = "cleared a reference to a deleted entity"
		}
		c.log.Warn(message, "kind", o.kind, "id", loggableID(o.id), "field", o.field, "missing_id", loggableID(o.parent), "revision", revision)
	}
	if more := len(repaired) - maxLoggedOrphans; more > 0 {
		c.log.Warn("repaired more entities that refer to deleted ones; the history lists them", "count", more, "revision", revision)
	}
}

// loggableID hides an ID that is not a UUID, because a custom plugin may use a secret as its primary key.
func loggableID(id string) string {
	if uuids.IsValid(id) {
		return id
	}
	return mask.Placeholder
}
