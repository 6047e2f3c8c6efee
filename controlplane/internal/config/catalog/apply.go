package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ChangeOp is the operation of a Change. The zero value is invalid.
type ChangeOp uint8

// Operations of a Change.
const (
	// InsertChange creates an entity.
	InsertChange ChangeOp = iota + 1
	// UpdateChange merges fields into an existing entity.
	UpdateChange
	// DeleteChange deletes an existing entity.
	DeleteChange
)

// Change is one of several writes that are applied atomically.
type Change struct {
	Op  ChangeOp
	Def *entity.Def
	// ID is the entity's ID. It may be empty for InsertChange only: the ID then comes from In or is
	// generated.
	ID string
	// In holds the input fields; nil for DeleteChange.
	In schema.Object
}

// Apply applies changes atomically in one transaction. Updating or deleting a missing or expired entity
// returns ErrNotFound, so only one of several concurrent deletes succeeds. Each change is applied in
// the workspace of its entity or, for an insert, of the entity it references, so the caller need not
// know the workspace.
func (c *Catalog) Apply(ctx context.Context, changes []Change) (store.Position, error) {
	at, errs := c.ApplyEach(ctx, [][]Change{changes})
	return at, errs[0]
}

// ApplyEach applies several lists of changes in one transaction, each as Apply would. A rejected list
// has no effect, and the others are applied without it. It returns one error, or nil, per list.
func (c *Catalog) ApplyEach(ctx context.Context, lists [][]Change) (at store.Position, errs []error) {
	errs = make([]error, len(lists))
	for remaining := len(lists); remaining > 0; remaining-- {
		bad := -1
		at, err := c.updateWithValidation(ctx, store.Info{Summary: history.NodeWritesSummary}, func(c *Catalog, tx store.WriteTx) error {
			bad = -1
			for i := range lists {
				if errs[i] != nil {
					continue
				}
				if err := c.applyList(tx, lists[i]); err != nil {
					bad = i
					return err
				}
			}
			return nil
		})

		switch {
		case bad >= 0:
			errs[bad] = err
		case err != nil: // a store error fails all lists
			for i := range errs {
				if errs[i] == nil {
					errs[i] = err
				}
			}
			return at, errs
		default:
			return at, errs
		}
	}
	return at, errs
}

func (c *Catalog) applyList(tx store.WriteTx, changes []Change) error {
	for i := range changes {
		k, err := c.kind(changes[i].Def)
		if err != nil {
			return err
		}
		workspace, err := c.workspaceOfChange(tx, k, &changes[i])
		if err != nil {
			return err
		}
		if err := c.scopedToWorkspace(workspace).applyChange(tx, k, &changes[i]); err != nil {
			return err
		}
	}
	return nil
}

func (c *Catalog) applyChange(tx store.WriteTx, k *model.Kind, change *Change) error {
	switch change.Op {
	case DeleteChange:
		if _, err := c.view.Find(tx, k, Key{ID: change.ID}, Scope{}); err != nil {
			return err
		}
		return c.remove(tx, k, change.ID)
	case InsertChange:
		in := schema.Object{}
		maps.Copy(in, change.In)
		if change.ID != "" {
			in[k.PK] = change.ID
		}
		return c.newWrite(tx, k, writeRequest{op: schema.Insert, in: in}).run()
	case UpdateChange:
		w := c.newWrite(tx, k, writeRequest{op: schema.Update, key: Key{ID: change.ID}, in: change.In})
		return w.runSteps((*entityWrite).loadStored, (*entityWrite).resolveInput, (*entityWrite).validateChange, w.hooks.checkInput, (*entityWrite).save)
	default:
		return fmt.Errorf("change of %s has no operation", k.Name)
	}
}

// validateChange is validate for an UpdateChange. It neither links partials nor explains errors.
func (w *entityWrite) validateChange() (err error) {
	w.out, err = w.c.validator.Entity(w.k, w.in, w.op, w.stored)
	if err != nil {
		return err
	}
	keepStoredIDs(w.k, w.out, w.stored)
	return w.settleKey()
}

// workspaceOfChange returns the workspace that a change applies to.
func (c *Catalog) workspaceOfChange(tx store.Tx, k *model.Kind, change *Change) (string, error) {
	if change.Op != InsertChange {
		return c.workspaceOfID(tx, k, change.ID)
	}
	for _, r := range k.Foreign {
		if id := model.RefID(change.In, r.Field); id != "" && r.Target.WorkspaceScoped {
			return c.workspaceOfID(tx, r.Target, id)
		}
	}
	return c.view.Workspace, nil
}

// workspaceOfID returns the workspace of an entity, or the catalog's workspace if the entity does not
// exist.
func (c *Catalog) workspaceOfID(tx store.Tx, k *model.Kind, id string) (string, error) {
	o, err := k.Load(tx, id)
	if errors.Is(err, store.ErrNotFound) {
		return c.view.Workspace, nil
	}
	if err != nil {
		return "", err
	}
	return k.Workspace(o), nil
}
