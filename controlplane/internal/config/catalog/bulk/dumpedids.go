package bulk

import (
	"context"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file implements Declaration.KeepExistingIDs.

// findBindingIDs collects the declared IDs that must be used as written: forced IDs, IDs that an entity mentions
// other than in a reference, and IDs that a password's hash is salted with.
func (r *replacer) findBindingIDs(ctx context.Context, d *Declaration) error {
	r.bindingIDs = map[string]bool{}
	bind := func(id string) { r.bindingIDs[id] = true }
	for _, id := range d.ForcedIDs {
		bind(model.CanonicalID(id))
	}

	for _, name := range d.Entities.Kinds() {
		k := r.kinds.ByName[name]
		err := d.Entities.Each(name, func(_ int, entity []byte) error {
			in, _ := schema.DecodeObject(entity) // processBatch reports it
			for field, v := range in {
				if field != k.PK && !followsItsTarget(k, field) {
					eachID(v, bind)
				}
			}
			if hasHashSaltedWithID(k, in, r.op == schema.DeclareStored) {
				eachID(in[model.FieldConsumer], bind)
			}
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// followsItsTarget reports whether a field is a reference that still resolves if its target gets another ID.
func followsItsTarget(k *model.Kind, field string) bool {
	return slices.ContainsFunc(k.Foreign, func(ref model.Reference) bool { return ref.Field == field && ref.Target.Tuple == nil })
}

// isFallbackID reports whether a declared ID applies only if no stored entity matches in another way.
func (r *replacer) isFallbackID(id string) bool {
	return r.bindingIDs != nil && id != "" && !r.bindingIDs[id] && !r.copiedIDs[id]
}

// warnOfKeptID reports the first entity that does not get its declared ID.
func (r *replacer) warnOfKeptID(k *model.Kind, p *pendingEntity) {
	const format = "id: this entity and others that already exist keep their own IDs, because of keep_existing_ids; to replace one, list its id in _info.force_ids"
	if r.isFallbackID(model.CanonicalID(k.ID(p.given))) && p.stored != nil && !statesID(k, p) && !r.warnings.Has(format) {
		r.warnings.Add(originAt(k, p.index), format)
	}
}
