package bulk

import (
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// crossWorkspaceConflict returns the error for an ID or a globally unique value that another workspace
// already uses.
func (r *replacer) crossWorkspaceConflict(k *model.Kind, id string, given, stored schema.Object) error {
	for i := range k.Uniques {
		u := &k.Uniques[i]
		if v := model.UniqueValue(given, u.Name); u.Global && v != "" && v == model.UniqueValue(stored, u.Name) {
			return reject.UniqueViolation(schema.Object{u.Name: v})
		}
	}
	return reject.PrimaryKeyViolation(k.PK, id)
}

// checkUnique rejects unique values that another declared or retained entity has. preferredID is the ID
// that the entity would have had if it were free, or "" if it got that ID.
func (r *replacer) checkUnique(k *model.Kind, o schema.Object, preferredID string) error {
	n := r.names[k.Name]
	id := k.ID(o)
	for i := range k.Uniques {
		u := &k.Uniques[i]
		value := model.UniqueValue(o, u.Name)
		if value == "" {
			continue
		}
		if n.markTaken(u.Name, value) {
			return declaredTwiceError(k, u.Name, value)
		}
		if taken, err := r.isValueTaken(k, u, value, id); err != nil {
			return err
		} else if taken {
			return reject.UniqueViolation(schema.Object{u.Name: value})
		}
	}

	if n.markTaken("", id) {
		return declaredTwiceError(k, k.PK, id)
	}

	if k.Tuple != nil {
		tuple, err := k.TupleKey(r.w.View.Workspace, o)
		if err != nil {
			return err
		}
		duplicate := n.markTaken("\x00", tuple)
		if duplicate && preferredID != "" {
			return declaredTwiceError(k, k.PK, preferredID)
		}
		if !duplicate {
			if duplicate, err = r.isTupleTaken(k, tuple, id); err != nil {
				return err
			}
		}
		if duplicate {
			return reject.UniqueViolation(k.TupleFields(o))
		}
	}
	return nil
}

// isValueTaken reports whether a stored entity that will be kept already has a unique value. In a full
// replace, only entities of other workspaces, data planes and the Kubernetes controller are kept.
func (r *replacer) isValueTaken(k *model.Kind, u *model.UniqueField, value, id string) (bool, error) {
	if !u.Global && !k.Schema.Runtime && !r.keepsStored() && !r.w.ProtectManaged {
		return false, nil
	}
	other, err := r.tx.Lookup(u.Index, u.Key(r.w.View.Workspace, value))
	if err != nil || other == id || r.names[k.Name].hasID(other) {
		return false, nil
	}
	body, err := r.tx.Get(k.Name, other)
	if err != nil {
		return false, err
	}
	owned, err := r.w.isReplaceableEntity(k, body)
	return err == nil && (!owned || r.isRetained(k, other, body)), err
}

func declaredTwiceError(k *model.Kind, field, value string) error {
	name := field
	if field == k.PK {
		name = "primary key"
	}
	return &reject.Error{
		Code:    reject.CodeUniqueViolation,
		Name:    "unique constraint violation",
		Message: fmt.Sprintf("uniqueness violation: '%s' entity with %s set to '%s' already declared", k.Name, name, value),
		Fields:  schema.Object{field: value},
	}
}

// checkKeyUnique rejects a key that a declared or retained credential has in the other form.
func (r *replacer) checkKeyUnique(k *model.Kind, p *pendingEntity) error {
	if !k.HoldsAPIKeys() {
		return nil
	}
	if key := k.PlainKey(p.out); key != "" {
		if r.names[k.Name].markTaken(k.KeyHashField, k.KeyHash(p.out)) {
			return declaredTwiceError(k, k.KeyField, key)
		}
	}
	if !r.keepsStored() && !r.w.ProtectManaged {
		return nil
	}
	if k.IsHashedKey(p.stored) && k.KeyHash(p.stored) == k.KeyHash(p.given) {
		return nil // it was unique when it was stored, and comparing a hash reads every plain key
	}

	other, err := r.keys.FindOther(r.tx, k, r.w.View.Workspace, p.id, p.given)
	if other == "" || r.names[k.Name].hasID(other) {
		return err
	}

	body, err := r.tx.Get(k.Name, other)
	if err == nil && r.isRetained(k, other, body) {
		return conflict.KeyTaken(k, p.given)
	}
	return err
}
