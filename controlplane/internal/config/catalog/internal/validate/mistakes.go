package validate

import (
	"maps"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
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

	for _, m := range v.o.Mistakes(v.o.Plugins, k.Def, seen, proof) {
		if IsSetAnew(k, m.Field, out, stored) || (m.IsOmission && !v.hadMistake(k, stored, m)) {
			return m.Violation()
		}
	}
	return nil
}

// hadMistake reports whether a stored entity has a mistake, even if a tag allows it.
func (v *Validator) hadMistake(k *model.Kind, stored schema.Object, m reject.Mistake) bool {
	untagged := maps.Clone(stored)
	delete(untagged, model.FieldTags)
	return slices.Contains(v.o.Mistakes(v.o.Plugins, k.Def, untagged, k.ProofField(stored)), m)
}

// Clashes returns the result of Options.Clashes, or one that finds nothing.
func (v *Validator) Clashes(retained reject.Retained) reject.Clashes {
	if v.o.Clashes == nil {
		return noClashes{}
	}
	return v.o.Clashes(v.o.Plugins, retained)
}

type noClashes struct{}

func (noClashes) Note(string, schema.Object, schema.Object) reject.Verdict { return nil }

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
