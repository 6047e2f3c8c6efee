// Package consumerdata says which entities belong to consumers, and records which customer had the ID of a
// deleted consumer.
package consumerdata

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Includes reports whether an entity is a consumer or consumer group, or depends on one. For a nil
// entity, it reports whether all of the kind do.
func Includes(kinds *entity.Kinds, kind string, o schema.Object) bool {
	if kind == entity.Consumers.Kind() || kind == entity.ConsumerGroups.Kind() {
		return true
	}
	def := kinds.ByKind(kind)
	if def == nil {
		return false
	}
	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		if f.Type != schema.Foreign || f.Reference == kind {
			continue
		}
		isSet := f.Required || o[f.Name] != nil
		if isSet && Includes(kinds, f.Reference, nil) {
			return true
		}
	}
	return false
}

// IncludesStored is Includes for an entity in its stored form. It is false for nil.
func IncludesStored(kinds *entity.Kinds, kind string, body []byte) bool {
	if body == nil {
		return false
	}
	if Includes(kinds, kind, nil) {
		return true
	}
	o, _ := schema.DecodeObject(body) // an invalid body has no consumer
	return Includes(kinds, kind, o)
}
