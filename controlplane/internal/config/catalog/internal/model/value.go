package model

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Ref identifies an entity.
type Ref struct{ Kind, ID string }

// RefID returns the ID that a foreign field references, or "".
func RefID(o schema.Object, field string) string {
	ref, _ := o[field].(schema.Object)
	id, _ := ref["id"].(string)
	return id
}

// LinkedIDs returns the IDs in a list of IDs or of links.
func LinkedIDs(v any) (ids []string) {
	list, _ := v.([]any)
	for _, e := range list {
		if link, ok := e.(schema.Object); ok {
			e = link["id"]
		}
		if id, ok := e.(string); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// CanonicalID returns an ID in its stored form: UUIDs are lowercased.
func CanonicalID(id string) string {
	if uuids.IsValid(id) {
		return strings.ToLower(id)
	}
	return id
}

// KeyOfFields joins the names and values of the fields into a key. It returns "" if none of the fields has a value.
func KeyOfFields(fields []string, o schema.Object) string {
	var key []byte
	for _, name := range fields {
		text, _ := schema.EncodeJSON(o[name]) // it was decoded from JSON
		if !slices.Contains([]string{"null", "[]", "{}"}, string(text)) {
			key = append(append(key, name...), text...)
		}
	}
	return string(key)
}

// Hash stands for a value in large sets, where the value itself would take too much memory.
type Hash [16]byte

// HashOf returns a collision-resistant hash of a value in a field.
func HashOf(field, value string) Hash {
	var buf [128]byte
	b := append(append(append(buf[:0], field...), 0), value...)
	sum := sha256.Sum256(b)
	return Hash(sum[:16])
}
