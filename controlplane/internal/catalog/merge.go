package catalog

import (
	"cmp"
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// What a Replace that merges needs to know of the entities that are not declared: they stay,
// so that references may lead to them, and what they have nobody else can have.

// staying finds what a reference leads to among them.
func (r *replacing) staying(target *kind, ref any) (id string, ok bool) {
	by := func(field, value string) (string, bool) {
		id, err := r.c.lookup(r.tx, target, field, value)
		if err != nil || field != target.pk && r.names[target.name].hasID(id) { // its name is another one now
			return "", false
		}
		return id, r.c.reachable(r.tx, target, id) == nil
	}
	switch ref := ref.(type) {
	case string:
		if id, ok := by(target.pk, canonical(ref)); ok {
			return id, true
		}
		return by(target.schema.EndpointKey, ref)
	case schema.Object:
		if id, given := ref["id"].(string); given {
			return by(target.pk, canonical(id))
		}
		for i := range target.uniques {
			if value, given := ref[target.uniques[i].name].(string); given {
				return by(target.uniques[i].name, value)
			}
		}
	}
	return "", false
}

// kept tells whether there is an entity with an id that was made for something new. It had that
// name once, and is to stay as it is.
func (r *replacing) kept(k *kind, id string) bool {
	if !r.merges {
		return false
	}
	_, err := r.tx.Get(k.name, id)
	return err == nil // what else is wrong with the store is found when the entity is read
}

// vacant makes an id for a name that nothing has.
func (r *replacing) vacant(k *kind, name string) string {
	id := r.id(k, name)
	for r.kept(k, id) {
		name = "\x00" + name
		id = r.id(k, name)
	}
	return id
}

// tupleTaken tells whether one of them has the fields that are unique together.
func (r *replacing) tupleTaken(k *kind, tuple, id string) (bool, error) {
	if !r.merges {
		return false, nil
	}
	other, err := r.tx.Lookup(k.tupleIndex, tuple)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return err == nil && other != id && !r.names[k.name].hasID(other), err
}

// anothers tells whether a server name belongs to another certificate, and to which. One that
// the document lists other names of lets go of it.
func (r *replacing) anothers(sni schema.Object, certificate string) (other string, yes bool) {
	other = refID(sni, "certificate")
	return other, r.merges && other != "" && other != certificate && !r.listed[other]
}

// seized refuses an entity that would take one from another parent only because both have the
// same name, such as the login of another consumer. What got its id from a document may move, as
// with Kong. Server names have a rule of their own.
func (r *replacing) seized(k *kind, p *pending) error {
	name := uniqueValue(p.given, k.schema.EndpointKey)
	if !r.merges || p.stored == nil || p.given[k.pk] != nil || name == "" || k.name == kindSNIs {
		return nil
	}
	if p.id == r.id(k, cmp.Or(k.idName(p.given, p.given), name)) {
		return nil
	}
	for _, ref := range k.foreign {
		if ref.onDelete == onDeleteCascade && k.schema.Field(ref.field).Required && refID(p.in, ref.field) != refID(p.stored, ref.field) {
			return uniqueViolation(schema.Object{k.schema.EndpointKey: name})
		}
	}
	return nil
}

// waiting is a declared plugin with an ordering.
type waiting struct {
	ordered

	index int
	given schema.Object
}

// settle looks at orderings once all plugins are known: those that are declared, and those that
// stay.
func (r *replacing) settle(ctx context.Context) error {
	if len(r.waiting) == 0 {
		return nil
	}
	k := r.c.byName[kindPlugins]
	others, err := r.c.orderedPlugins(r.tx, k, r.names[k.name].hasID)
	if err != nil {
		return err
	}
	r.plugins.add(others...)
	for _, w := range r.waiting {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.plugins.check(w.ordered); err != nil {
			r.fail(k, w.index, w.given, err)
		}
	}
	return nil
}
