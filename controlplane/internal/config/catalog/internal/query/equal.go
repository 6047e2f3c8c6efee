package query

import (
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// applyEqual adds the conditions for o.Equal. A unique field also limits o.IDs to the entity that its index has.
func (v *View) applyEqual(tx store.Tx, k *model.Kind, o *ListOptions) error {
	for name, value := range o.Equal {
		f := k.Schema.Field(name)
		if f == nil {
			return invalidOptionError(name, "cannot be used with '"+k.Name+"'")
		}
		o.Where = append(slices.Clip(o.Where), equalCondition(k, f, value))

		text, _ := value.(string)
		isUnique := name == k.PK || k.FindUniqueField(name) != nil
		if f.Type != schema.String || !isUnique {
			continue
		}

		id, err := v.LookupIDByField(tx, k, name, text)
		switch {
		case err != nil && !errors.Is(err, reject.ErrNotFound):
			return err
		case err == nil && (o.IDs == nil || o.IDs[id]):
			o.IDs = map[string]bool{id: true}
		default:
			o.IDs = map[string]bool{}
		}
	}
	return nil
}

func equalCondition(k *model.Kind, f *schema.Field, want any) Condition {
	if f.Name == k.KeyField { // the key may be stored as its hash
		hash := k.KeyHash(schema.Object{k.KeyField: want})
		return Condition{
			Fields:  []string{k.KeyField, k.KeyHashField},
			Accepts: func(_ string, e schema.Object) bool { return k.KeyHash(e) == hash },
		}
	}

	return Condition{Fields: []string{f.Name}, Accepts: func(_ string, e schema.Object) bool {
		got, isStored := e[f.Name]
		if !isStored {
			got = f.Default // as in responses
		}
		switch got := got.(type) {
		case schema.Object:
			return got["id"] == want
		case int:
			return float64(got) == want
		case int64:
			return float64(got) == want
		}
		return got == want
	}}
}
