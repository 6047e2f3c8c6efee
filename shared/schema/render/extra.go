package render

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// WithExtras is like Schema, but includes the fields and enum values that Kong 3.9 lacks.
func WithExtras(s *schema.Schema) schema.Object {
	return Schema(&schema.Schema{Fields: revealAll(s.Fields), Checks: s.Checks})
}

func revealAll(list []schema.Field) []schema.Field {
	out := make([]schema.Field, len(list))
	for i := range list {
		out[i] = *reveal(&list[i])
	}
	return out
}

// reveal returns a copy of f in which extras are ordinary fields and values. Internal fields stay hidden.
func reveal(f *schema.Field) *schema.Field {
	if f == nil {
		return nil
	}
	out := *f
	out.Extra = f.Extra && f.Hidden
	if f.OneOf != nil {
		out.OneOf = slices.Concat(f.OneOf, f.OneOfExtra)
	}
	out.MutuallyExclusiveSubsets = slices.Concat(f.MutuallyExclusiveSubsets, f.ExtraSubsets)
	out.Fields = revealAll(f.Fields)
	out.Elements, out.Keys, out.Values = reveal(f.Elements), reveal(f.Keys), reveal(f.Values)
	return &out
}
