package model

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Contradiction returns a message if two members of a reference, such as id and name, lead to different entities, and
// otherwise "". find returns the ID of the entity that has a unique value, or "". A member that leads nowhere, such as
// a former name, contradicts nothing.
func (k *Kind) Contradiction(reference any, find func(field, value string) string) string {
	members, _ := reference.(schema.Object)
	if len(members) < 2 {
		return ""
	}

	first, firstID := k.PK, schema.GetString(members, k.PK)
	for _, u := range k.Uniques {
		value := schema.GetString(members, u.Name)
		if value == "" {
			continue
		}
		id := find(u.Name, value)
		switch {
		case id == "":
		case !uuids.IsValid(firstID):
			first, firstID = u.Name, id
		case CanonicalID(id) != CanonicalID(firstID):
			return fmt.Sprintf("%s and %s do not name the same entity; give only one of the two",
				k.DescribeMember(first, schema.GetString(members, first)), k.DescribeMember(u.Name, value))
		}
	}
	return ""
}

// DescribeMember returns a member of a reference for a message, such as `name "orders"`. It omits a secret value.
func (k *Kind) DescribeMember(field, value string) string {
	f := k.Schema.Field(field)
	if field == k.PK || (f != nil && f.Visibility == schema.Public) {
		return fmt.Sprintf("%s %.100q", field, value)
	}
	return "the given " + field
}
