package declarative

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// isNamedBy reports whether a reference certainly leads to the parent. Otherwise only the catalog can tell.
func (p *parent) isNamedBy(reference any) bool {
	id := schema.GetString(p.ref, "id")
	switch reference := reference.(type) {
	case string:
		return reference != "" && (reference == id || reference == p.name)
	case schema.Object:
		if given, hasID := reference["id"].(string); hasID {
			return given != "" && given == id
		}
		return p.name != "" && reference[p.def.Schema.EndpointKey] == p.name
	}
	return false
}

// noteParent keeps the parent of the entity that was added last, if that has a reference of its own.
func (f *flattener) noteParent(def *entity.Def, given, fields schema.Object, outer *parent) {
	field := foreignField(def, outer.def)
	if given[field] == nil || outer.isNamedBy(fields[field]) {
		return
	}
	if f.parents == nil {
		f.parents = map[review.Origin]bulk.Parent{}
	}
	f.parents[review.Origin{Kind: def.Kind(), Index: f.Len(def.Kind()) - 1, Field: field}] = bulk.Parent{Reference: outer.ref, Name: outer.name}
}
