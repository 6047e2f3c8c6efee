package catalog

import (
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Insert implements API.
func (c *Catalog) Insert(ctx context.Context, def *entity.Def, in schema.Object) (WriteResult, error) {
	return c.write(ctx, "insert", def, writeRequest{op: schema.Insert, in: in})
}

// Update implements API.
func (c *Catalog) Update(ctx context.Context, def *entity.Def, key Key, scope Scope, in schema.Object) (WriteResult, error) {
	return c.write(ctx, "update", def, writeRequest{op: schema.Update, key: key, scope: scope, in: in})
}

// Upsert implements API.
func (c *Catalog) Upsert(ctx context.Context, def *entity.Def, key Key, scope Scope, in schema.Object) (WriteResult, error) {
	return c.write(ctx, "upsert", def, writeRequest{op: schema.Upsert, key: key, scope: scope, in: in})
}

// write runs the write pipeline in its own transaction. verb starts the summary of the change set.
func (c *Catalog) write(ctx context.Context, verb string, def *entity.Def, request writeRequest) (result WriteResult, err error) {
	k, err := c.kind(def)
	if err != nil {
		return result, err
	}
	request.generatesEmptied = true
	result.Position, err = c.updateWithValidation(ctx, store.Info{Summary: verb + " " + k.Name}, func(c *Catalog, tx store.WriteTx) (err error) {
		if readsDefinitions(k.Name) {
			if c, err = c.definedIn(tx); err != nil {
				return err
			}
		}

		w := c.newWrite(tx, c.kinds.ByName[k.Name], request)
		err = w.run()
		result.Before = w.before
		result.Entity = w.after
		return w.maskError(ctx, err)
	})
	return result, err
}

// applyKey copies the key and scope of an upsert into the input.
func applyKey(k *model.Kind, in schema.Object, key Key, scope Scope, stored schema.Object) {
	paired := k.PairedField(scope.Field)
	named := key.Value != "" && k.Schema.EndpointKey != "" && k.Name != model.Certificates && paired == ""
	switch {
	case key.ID != "":
		in[k.PK] = key.ID
	case stored != nil:
		in[k.PK] = k.ID(stored)
	case !named || in[k.PK] == nil: // an upsert by name may choose its ID
		delete(in, k.PK)
	}

	if key.Value != "" {
		switch {
		case named:
			in[k.Schema.EndpointKey] = key.Value
		case paired != "" && in[paired] == nil:
			in[paired] = key.Value
		}
	}
	if scope.Field != "" && in[scope.Field] == nil {
		in[scope.Field] = schema.Object{"id": scope.ParentID}
	}
}

// Validate implements API.
func (c *Catalog) Validate(def *entity.Def, in schema.Object) error {
	k, err := c.kind(def)
	if err != nil {
		return err
	}
	return c.validator.Standalone(k, in)
}

// resolveReferences returns a copy of in with references by unique value, such as {"name": "x"},
// resolved to IDs.
func (c *Catalog) resolveReferences(tx store.Tx, k *model.Kind, in schema.Object) (schema.Object, error) {
	if err := validate.TTL(k, in); err != nil {
		return nil, err
	}

	out := schema.Clone(in)
	var missing reject.UnresolvedRefs
	for _, r := range k.Foreign {
		contradiction := r.Target.Contradiction(in[r.Field], func(field, value string) string {
			id, _ := c.view.LookupIDByField(tx, r.Target, field, value) // what is missing contradicts nothing
			return id
		})
		if contradiction != "" {
			return nil, schema.Violate(r.Field, contradiction)
		}

		ref, ok := out[r.Field].(schema.Object)
		if id, _ := ref["id"].(string); !ok || uuids.IsValid(id) {
			continue
		}

		for i := range r.Target.Uniques {
			u := &r.Target.Uniques[i]
			value, ok := ref[u.Name].(string)
			if !ok || r.Target.Schema.Partial(schema.Object{u.Name: value}) != nil {
				continue // schema validation reports the error
			}

			id, err := c.view.LookupIDByField(tx, r.Target, u.Name, value)
			if errors.Is(err, reject.ErrNotFound) {
				missing.Add(r.Field, u.Name, value, r.Target.Name)
				break
			}
			if err != nil {
				return nil, err
			}
			out[r.Field] = schema.Object{"id": id}
			break
		}
	}

	return out, missing.Err()
}

// checkReferences rejects an entity that references one that is not in the workspace.
func (c *Catalog) checkReferences(tx store.Tx, k *model.Kind, o schema.Object) error {
	for _, r := range k.Foreign {
		id := model.RefID(o, r.Field)
		if id == "" {
			continue
		}
		err := c.view.CheckExists(tx, r.Target, id)
		if errors.Is(err, store.ErrNotFound) {
			return reject.ForeignKeyViolation(r.Field, r.Target.Name, id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type maskErrorsKey struct{}

// WithMaskedErrors returns a context in which the errors of Insert, Update and Upsert pass through reject.Mask.
// Otherwise they may quote the entity, as Kong's do.
func WithMaskedErrors(ctx context.Context) context.Context {
	return context.WithValue(ctx, maskErrorsKey{}, true)
}

func (w *entityWrite) maskError(ctx context.Context, err error) error {
	if ctx.Value(maskErrorsKey{}) == nil {
		return err
	}
	return w.k.Mask(err, w.in, w.stored, schema.Object{w.k.Schema.EndpointKey: w.key.Value})
}
