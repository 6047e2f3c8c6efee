package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Insert implements API.
func (c *Catalog) Insert(ctx context.Context, def *entity.Def, in schema.Object) (w WriteResult, err error) {
	k, err := c.kind(def)
	if err != nil {
		return w, err
	}
	w.Position, err = c.updateWithValidation(ctx, store.Info{Summary: "insert " + k.name}, func(c *Catalog, tx store.WriteTx) error {
		in, err := c.resolveReferences(tx, k, in)
		if err != nil {
			return err
		}
		w.Entity, err = c.insert(tx, k, in)
		return err
	})
	return w, err
}

// insert stores a new entity.
func (c *Catalog) insert(tx store.WriteTx, k *kind, in schema.Object) (schema.Object, error) {
	o, err := c.validateWithPartials(c.storedPartials(tx), k, in, schema.Insert, nil)
	if err != nil {
		return nil, c.o.Kinds.Explain(k.def, in, err)
	}
	if k.name == kindWorkspaces {
		if err := c.checkWorkspace(k, o, nil, false); err != nil {
			return nil, err
		}
	}
	if err := c.checkIDUnused(tx, k, k.id(o)); err != nil {
		return nil, err
	}
	if err := c.checkProtocols(tx, k, o, in, fieldProtocols); err != nil {
		return nil, err
	}
	return c.storeEntity(tx, k, o, in)
}

// Update implements API.
func (c *Catalog) Update(ctx context.Context, def *entity.Def, key Key, scope Scope, in schema.Object) (w WriteResult, err error) {
	k, err := c.kind(def)
	if err != nil {
		return w, err
	}
	w.Position, err = c.updateWithValidation(ctx, store.Info{Summary: "update " + k.name}, func(c *Catalog, tx store.WriteTx) error {
		stored, err := c.find(tx, k, key, scope)
		if err != nil {
			return err
		}
		if w.Before, err = c.toResponse(tx, k, stored); err != nil {
			return err
		}
		if err := key.checkPrecondition(w.Before); err != nil {
			return err
		}
		in, err := c.resolveReferences(tx, k, in)
		if err != nil {
			return err
		}
		o, err := c.validateWithPartials(c.storedPartials(tx), k, in, schema.Update, stored)
		if err != nil {
			return c.o.Kinds.Explain(k.def, in, err)
		}
		k.keepStoredIDs(o, stored)
		if k.name == kindWorkspaces {
			if err := c.checkWorkspace(k, o, stored, true); err != nil {
				return err
			}
		}
		if err := c.checkProtocols(tx, k, o, in, fieldProtocols, "route", "service"); err != nil {
			return err
		}
		w.Entity, err = c.storeEntity(tx, k, o, in)
		return err
	})
	return w, err
}

// Upsert implements API.
func (c *Catalog) Upsert(ctx context.Context, def *entity.Def, key Key, scope Scope, in schema.Object) (w WriteResult, err error) {
	k, err := c.kind(def)
	if err != nil {
		return w, err
	}
	w.Position, err = c.updateWithValidation(ctx, store.Info{Summary: "upsert " + k.name}, func(c *Catalog, tx store.WriteTx) error {
		w.Before = nil // reset after a retry
		within := scope
		if k.pairedField(scope.Field) == "" {
			within = Scope{} // an entity of another parent moves to this one
		}
		stored, err := c.find(tx, k, key, within)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		if stored != nil {
			if w.Before, err = c.toResponse(tx, k, stored); err != nil {
				return err
			}
		}
		if err := key.checkPrecondition(w.Before); err != nil {
			return err
		}
		in, err := c.resolveReferences(tx, k, in)
		if err != nil {
			return err
		}
		k.applyKey(in, key, scope, stored)
		o, err := c.validateWithPartials(c.storedPartials(tx), k, in, schema.Upsert, stored)
		if err != nil {
			return c.o.Kinds.Explain(k.def, in, err)
		}
		if stored != nil {
			k.keepStoredIDs(o, stored)
		}
		if k.name == kindWorkspaces {
			if err := c.checkWorkspace(k, o, stored, false); err != nil {
				return err
			}
		}
		if stored == nil && (k.workspaceScoped || key.ID == "") {
			// The ID may be in use in another workspace, or under another name.
			if err := c.checkIDUnused(tx, k, k.id(o)); err != nil {
				return err
			}
		}
		if err := c.checkProtocols(tx, k, o, in, fieldProtocols); err != nil {
			return err
		}
		w.Entity, err = c.storeEntity(tx, k, o, in)
		return err
	})
	return w, err
}

// applyKey copies the key and scope of an upsert into the input.
func (k *kind) applyKey(in schema.Object, key Key, scope Scope, stored schema.Object) {
	paired := k.pairedField(scope.Field)
	named := key.Value != "" && k.schema.EndpointKey != "" && k.name != kindCertificates && paired == ""
	switch {
	case key.ID != "":
		in[k.pk] = key.ID
	case stored != nil:
		in[k.pk] = k.id(stored)
	case !named || in[k.pk] == nil: // an upsert by name may choose its ID
		delete(in, k.pk)
	}
	if key.Value != "" {
		switch {
		case named:
			in[k.schema.EndpointKey] = key.Value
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
	if k.name == kindPlugins {
		if in, err = c.withPlaceholderPartials(in); err != nil {
			return err
		}
	}
	o, err := c.o.Dialect.Input(k.schema, schema.Insert).Process(in, schema.Insert, nil)
	if err == nil && k.schema.TTL && in["ttl"] != nil {
		return schema.Violate("ttl", "unknown field") // ttl is a write option, not a field
	}
	if err != nil {
		return c.o.Kinds.Explain(def, in, err)
	}
	return c.checkLoadable(k, o)
}

// checkLoadable checks that a data plane could load the entity.
func (c *Catalog) checkLoadable(k *kind, o schema.Object) error {
	if c.o.RequireTLSVerify && k.name == "services" && o["tls_verify"] == false {
		return schema.Violate("tls_verify", "cannot be false while the setting tls_certificate_verify is on")
	}
	if k.name != kindPlugins || c.o.Check == nil {
		return nil
	}
	if err := c.o.Check(o); err != nil {
		if v, ok := errors.AsType[*schema.Violation](err); ok {
			return v.Bounded()
		}
		return schema.Violate("config", schema.Shorten(err.Error()))
	}
	return nil
}

// resolveReferences returns a copy of in with references by unique value, such as {"name": "x"},
// resolved to IDs.
func (c *Catalog) resolveReferences(tx store.Tx, k *kind, in schema.Object) (schema.Object, error) {
	if err := checkTTL(k, in); err != nil {
		return nil, err
	}
	out := schema.Clone(in)
	var missing unresolvedRefs
	for _, r := range k.foreign {
		ref, ok := out[r.field].(schema.Object)
		if id, _ := ref["id"].(string); !ok || isUUID(id) {
			continue
		}
		for i := range r.target.uniques {
			u := &r.target.uniques[i]
			value, ok := ref[u.name].(string)
			if !ok || r.target.schema.Partial(schema.Object{u.name: value}) != nil {
				continue // schema validation reports the error
			}
			id, err := c.lookupIDByField(tx, r.target, u.name, value)
			if errors.Is(err, ErrNotFound) {
				missing.add(r.field, u.name, value, r.target.name)
				break
			}
			if err != nil {
				return nil, err
			}
			out[r.field] = schema.Object{"id": id}
			break
		}
	}
	return out, missing.err()
}

// storeEntity stores a processed entity and its dependent records, and returns its response form. in is the
// original input.
func (c *Catalog) storeEntity(tx store.WriteTx, k *kind, o, in schema.Object) (schema.Object, error) {
	c.setWorkspace(k, o)
	for _, r := range k.foreign {
		id := refID(o, r.field)
		if id == "" {
			continue
		}
		if err := c.checkExists(tx, r.target, id); errors.Is(err, store.ErrNotFound) {
			return nil, foreignKeyViolation(r.field, r.target.name, id)
		} else if err != nil {
			return nil, err
		}
	}
	if err := c.checkBackends(tx, k, o, nil); err != nil {
		return nil, err
	}
	if err := c.checkOrdering(tx, k, o); err != nil {
		return nil, err
	}
	list, given := in[fieldSNIs]
	names, _ := list.([]any) // null means an empty list
	if k.name == kindCertificates && given {
		seen := map[string]bool{}
		for _, n := range names {
			name := fmt.Sprint(n)
			if seen[name] {
				return nil, schema.Violate(fieldSNIs, name+" is duplicated")
			}
			seen[name] = true
		}
		if processed, ok := o[fieldSNIs].([]any); ok {
			names = processed
		}
		if err := c.checkServerNames(tx, k.id(o), names); err != nil {
			return nil, err
		}
	}
	if err := k.put(tx, o); err != nil {
		return nil, err
	}
	if k.name == kindPartials {
		if err := c.refreshLinkedPlugins(tx, k.id(o)); err != nil {
			return nil, err
		}
	}
	if k.name == kindWorkspaces {
		if err := c.publishWorkspaceName(tx, k, o); err != nil {
			return nil, err
		}
	}
	if k.name == kindCertificates && given {
		if err := c.setServerNames(tx, k.id(o), names); err != nil {
			return nil, err
		}
	}
	return c.toResponse(tx, k, o)
}

// checkServerNames rejects SNIs that belong to another certificate.
func (c *Catalog) checkServerNames(tx store.Tx, certificate string, names []any) error {
	for _, n := range names {
		name, _ := n.(string)
		other, err := c.certificateIDBySNI(tx, name)
		switch {
		case errors.Is(err, ErrNotFound):
		case err != nil:
			return err
		case other != certificate:
			return sniTakenError(name, other)
		}
	}
	return nil
}

// setServerNames replaces the SNIs of a certificate.
func (c *Catalog) setServerNames(tx store.WriteTx, certificate string, names []any) error {
	snis := c.byName[kindSNIs]
	have, err := c.serverNames(tx, certificate)
	if err != nil {
		return err
	}
	want := map[string]bool{}
	for _, n := range names {
		if name, ok := n.(string); ok {
			want[name] = true
		}
	}
	for _, s := range have {
		if want[s.name] {
			delete(want, s.name)
			continue
		}
		if err := tx.Delete(snis.name, s.id); err != nil {
			return err
		}
	}
	for _, n := range names {
		name, _ := n.(string)
		if !want[name] {
			continue
		}
		delete(want, name)
		o, err := snis.schema.Process(schema.Object{"name": name, "certificate": schema.Object{"id": certificate}}, schema.Insert, nil)
		if err != nil {
			return err
		}
		c.setWorkspace(snis, o)
		if err := snis.put(tx, o); err != nil {
			return err
		}
	}
	return nil
}
