package catalog

import (
	"cmp"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// writeRequest is an insert, update or upsert of one entity. An insert has no key or scope.
type writeRequest struct {
	op    schema.Op
	key   Key
	scope Scope
	in    schema.Object
	// generatesEmptied is off for the writes of plugins, which may store null as in Kong.
	generatesEmptied bool
}

// entityWrite is the state of one attempt at a writeRequest.
type entityWrite struct {
	writeRequest

	c     *Catalog
	tx    store.WriteTx
	k     *model.Kind
	hooks writeHooks
	// stored is the entity that is replaced, or nil, and out is the new one. Both are in stored form.
	stored, out schema.Object
	// before and after are stored and out in response form.
	before, after schema.Object
	// apiKey is the plain key of a credential, which out may have only as a hash.
	apiKey string
}

// writeStep is a step of the write pipeline. An error ends the write.
type writeStep func(*entityWrite) error

func (c *Catalog) newWrite(tx store.WriteTx, k *model.Kind, request writeRequest) *entityWrite {
	return &entityWrite{writeRequest: request, c: c, tx: tx, k: k, hooks: hooksFor(k.Name)}
}

// run is the write pipeline. The order of its steps decides which error a client sees.
func (w *entityWrite) run() error {
	return w.runSteps(
		(*entityWrite).loadStored,
		(*entityWrite).checkPrecondition,
		(*entityWrite).resolveInput,
		(*entityWrite).generateEmptied,
		(*entityWrite).validate,
		(*entityWrite).checkNotExpired,
		(*entityWrite).settleKey,
		(*entityWrite).checkUnmasked,
		(*entityWrite).checkCredential,
		(*entityWrite).checkHeaderFields,
		(*entityWrite).checkRouteSize,
		(*entityWrite).checkMistakes,
		w.hooks.checkName,
		(*entityWrite).checkNewID,
		w.hooks.checkInput,
		(*entityWrite).save,
		(*entityWrite).checkClashes,
		(*entityWrite).showKey,
	)
}

func (w *entityWrite) runSteps(steps ...writeStep) error {
	for _, step := range steps {
		if err := step(w); err != nil {
			return err
		}
	}
	return nil
}

// loadStored finds the entity that the write replaces. Only an update requires one.
func (w *entityWrite) loadStored() (err error) {
	if w.op == schema.Insert {
		return nil
	}
	within := w.scope
	if w.op == schema.Upsert && w.k.PairedField(within.Field) == "" {
		within = Scope{} // an entity of another parent moves to this one
	}
	w.stored, err = w.c.view.Find(w.tx, w.k, w.key, within)
	if w.op == schema.Upsert && errors.Is(err, reject.ErrNotFound) {
		return nil
	}
	return err
}

// checkPrecondition sets before and passes it to the key's precondition.
func (w *entityWrite) checkPrecondition() (err error) {
	if w.stored != nil {
		w.before, err = w.c.view.ToResponse(w.tx, w.k, w.stored)
		if err != nil {
			return err
		}
	}
	return checkPrecondition(w.key, w.before)
}

// resolveInput replaces the input with a copy that has its references as IDs, and the key of an upsert.
func (w *entityWrite) resolveInput() (err error) {
	w.in, err = w.c.resolveReferences(w.tx, w.k, w.in)
	if err != nil {
		return err
	}
	if w.op == schema.Upsert {
		applyKey(w.k, w.in, w.key, w.scope, w.stored)
	}
	return nil
}

// validate converts the input to out.
func (w *entityWrite) validate() (err error) {
	w.out, err = w.c.validator.WithPartials(w.c.view.StoredPartials(w.tx), w.k, w.in, w.op, w.stored)
	if err != nil {
		return w.c.o.Kinds.Explain(w.k.Def, w.in, err)
	}
	if w.stored != nil {
		keepStoredIDs(w.k, w.out, w.stored)
	}
	return nil
}

func (w *entityWrite) checkNotExpired() error { return validate.NotExpired(w.k, w.out, w.stored) }

func (w *entityWrite) checkUnmasked() error { return validate.Unmasked(w.k, w.in, w.out, w.stored) }

func (w *entityWrite) checkRouteSize() error { return validate.RouteSize(w.k, w.out, w.stored) }

// checkMistakes rejects what the entity cannot have been meant to say.
func (w *entityWrite) checkMistakes() error {
	return cmp.Or(
		w.c.validator.Mistakes(w.k, w.in, w.out, w.stored),
		conflict.CheckScope(w.c.view, w.tx, w.k, w.out, w.stored),
	)
}

// checkClashes rejects a mistake that the entity makes together with the stored ones. It follows save, which
// refuses references to other workspaces.
func (w *entityWrite) checkClashes() error {
	clashes := w.c.validator.Clashes(conflict.Stored(w.c.view, w.tx))
	m, err := clashes.Note(w.k.Name, w.out, w.stored).Find()
	if m == nil || (m.OtherPlugin != "" && w.c.clientDeletesLast) {
		return err
	}
	return m.Violation()
}

// checkNewID rejects a new entity whose ID is in use under another name or in another workspace.
func (w *entityWrite) checkNewID() error {
	if w.stored != nil {
		return nil
	}
	if w.key.ID != "" && !w.k.WorkspaceScoped {
		return nil // loadStored has looked for this ID
	}
	return w.c.checkIDUnused(w.tx, w.k, w.k.ID(w.out))
}

// save checks out against the other entities, stores it with its dependent records, and sets after.
func (w *entityWrite) save() (err error) {
	w.c.view.SetWorkspace(w.k, w.out)
	if err := w.c.checkReferences(w.tx, w.k, w.out); err != nil {
		return err
	}
	if err := conflict.Check(w.c.view, w.tx, w.k, w.out); err != nil {
		return err
	}
	if err := w.checkKeyUnique(); err != nil {
		return err
	}

	if err := w.k.Put(w.tx, w.out); err != nil {
		return err
	}
	if err := w.hooks.writeDependents(w); err != nil {
		return err
	}

	w.after, err = w.c.view.ToResponse(w.tx, w.k, w.out)
	return err
}
