package bulk

import (
	"cmp"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// In a merge, stored entities that the document does not declare are kept, and so are those outside a
// Selection. This file calls them retained. References may point to them, and their unique values remain
// in use.

// keepsStored reports whether the document is less than the whole workspace.
func (r *replacer) keepsStored() bool { return r.isMerge || r.sync != nil || r.selection.isPartial() }

// mergeScope returns the stored entities that the document may delete. keepUndeclared would keep all others.
func (r *replacer) mergeScope(kinds []string) (store.MergeScope, error) {
	scope := store.MergeScope{Kinds: kinds}
	if !r.keepsStored() && r.w.View.Workspace == model.DefaultWorkspace {
		return scope, nil // no index lists its entities
	}

	scope.Only = map[string]map[string]bool{}
	for _, kind := range kinds {
		if r.keepsStored() {
			scope.Only[kind] = r.selected[r.kinds.ByName[kind]]
			continue
		}
		scope.Only[kind] = map[string]bool{}
		err := r.tx.Scan(model.WorkspaceIndex(kind), r.w.View.Workspace, "", model.NoLimit, func(id string) bool {
			if !r.names[kind].isProcessed(id) {
				scope.Only[kind][id] = true
			}
			return true
		})
		if err != nil {
			return scope, err
		}
	}
	return scope, nil
}

// resolveRetained resolves a reference among the stored entities that a merge keeps.
func (r *replacer) resolveRetained(target *model.Kind, ref any) (id string, ok bool) {
	findBy := func(field, value string) (string, bool) {
		id, err := r.w.View.LookupIDByField(r.tx, target, field, value)
		if err != nil {
			return "", false
		}
		if field != target.PK && r.names[target.Name].hasID(id) { // the document renames it
			return "", false
		}
		return id, !r.selected[target][id] && r.w.View.CheckExists(r.tx, target, id) == nil
	}

	switch ref := ref.(type) {
	case string:
		if id, ok := findBy(target.PK, model.CanonicalID(ref)); ok {
			return id, true
		}
		return findBy(target.Schema.EndpointKey, ref)
	case schema.Object:
		if id, given := ref["id"].(string); given {
			return findBy(target.PK, model.CanonicalID(id))
		}
		for i := range target.Uniques {
			if value, given := ref[target.Uniques[i].Name].(string); given {
				return findBy(target.Uniques[i].Name, value)
			}
		}
	}

	return "", false
}

// isRetainedID reports whether a retained entity already has an ID that was just derived
// from a name. Such an entity was created under that name and later renamed, and must not be
// overwritten.
func (r *replacer) isRetainedID(k *model.Kind, id string) bool {
	if !r.keepsStored() || r.selected[k][id] {
		return false
	}
	_, err := r.tx.Get(k.Name, id)
	return err == nil // other store errors surface when the entity is read
}

// unusedID derives an ID from a name. It skips the IDs of retained and declared entities, and the IDs for which
// isAnothers returns true. isAnothers may be nil.
func (r *replacer) unusedID(k *model.Kind, name string, isAnothers func(id string) bool) string {
	isTaken := func(id string) bool {
		if r.isRetainedID(k, id) || r.names[k.Name].hasID(id) {
			return true
		}
		return isAnothers != nil && isAnothers(id)
	}

	id := r.idFromName(k, name)
	for isTaken(id) {
		name = "\x00" + name
		id = r.idFromName(k, name)
	}
	return id
}

// isTupleTaken reports whether a stored entity that will be kept has the given composite unique key.
func (r *replacer) isTupleTaken(k *model.Kind, tuple, id string) (bool, error) {
	if !r.keepsStored() && !r.w.ProtectManaged {
		return false, nil
	}
	other, err := r.tx.Lookup(k.TupleIndex, tuple)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if other == id || r.isReplaced(k, other) {
		return false, nil
	}
	return r.keepsStored() || r.w.isProtected(r.tx, k.Name, other), nil
}

// sniOwner reports whether an SNI belongs to another certificate, and returns that certificate's ID. A
// certificate whose SNI list is in the document releases the names it does not list.
func (r *replacer) sniOwner(sni schema.Object, certificate string) (other string, taken bool) {
	other = model.RefID(sni, "certificate")
	k := r.kinds.ByName[model.SNIs]
	retained := r.keepsStored() && !r.selected[k][k.ID(sni)]
	return other, retained && other != "" && other != certificate && !r.listsSNIs[other]
}

// checkReparenting rejects a declared entity that would move a stored entity to another parent only
// because both have the same name. For example, it would take over another consumer's credential. As in
// Kong, an entity whose ID came from a document may move. SNIs are checked by sniOwner instead.
func (r *replacer) checkReparenting(k *model.Kind, p *pendingEntity) error {
	name := model.UniqueValue(p.given, k.Schema.EndpointKey)
	if name == "" {
		name = k.Identity(p.given)
	}
	if !r.isMerge || p.stored == nil || statesID(k, p) || name == "" || k.Name == model.SNIs {
		return nil
	}
	if p.id == r.idFromName(k, cmp.Or(nameForDerivedID(k, p.given, p.given), name)) {
		return nil
	}
	for _, ref := range k.Foreign {
		if ref.OnDelete == model.OnDeleteCascade && k.Schema.Field(ref.Field).Required && model.RefID(p.in, ref.Field) != model.RefID(p.stored, ref.Field) {
			return reject.UniqueViolation(schema.Object{k.Schema.EndpointKey: name})
		}
	}
	return nil
}
