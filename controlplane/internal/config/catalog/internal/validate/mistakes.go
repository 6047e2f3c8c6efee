package validate

import (
	"maps"
	"reflect"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Mistakes rejects the first of Options.Mistakes in a field that the write sets anew. out is the result of validating in,
// and stored may be nil. A mistake that is stored already passes, so that it blocks no other change.
func (v *Validator) Mistakes(k *model.Kind, in, out, stored schema.Object) error {
	if v.o.Mistakes == nil || k.Schema.Runtime {
		return nil
	}

	seen := out
	proof := k.ProofField(out)
	if secret, isGiven := in[proof].(string); isGiven && secret != out[proof] { // out has only its hash
		seen = maps.Clone(out)
		seen[proof] = secret
	}

	for _, m := range v.o.Mistakes(k.Def, seen, proof) {
		if IsSetAnew(k, m.Field, out, stored) {
			return schema.Violate(m.Field, m.Message)
		}
	}
	return nil
}

// IsSetAnew reports whether a write gives a field a value that had no effect before. stored may be nil.
func IsSetAnew(k *model.Kind, field string, out, stored schema.Object) bool {
	switch {
	case stored == nil:
		return true
	case stored["enabled"] == false && out["enabled"] != false:
		return true
	case field == k.KeyField:
		return k.KeyHash(out) != k.KeyHash(stored)
	}
	return !reflect.DeepEqual(schema.Get(out, field), schema.Get(stored, field))
}
