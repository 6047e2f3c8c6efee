package model

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Overruled returns a warning if a reference has a member, such as name, that does not lead to the entity with
// the ID that was chosen. find returns the ID of the entity that has a unique value, or "".
func (k *Kind) Overruled(reference any, chosen string, find func(field, value string) string) string {
	members, _ := reference.(schema.Object)
	if len(members) < 2 {
		return ""
	}

	winner := ""
	if IsUUID(schema.GetString(members, k.PK)) {
		winner = k.PK
	}
	for _, u := range k.Uniques {
		value := schema.GetString(members, u.Name)
		switch {
		case value == "":
		case winner == "":
			winner = u.Name
		case CanonicalID(find(u.Name, value)) != CanonicalID(chosen):
			return fmt.Sprintf("%s and %s do not name the same entity; the %s wins. Give only one of the two",
				k.DescribeMember(winner, schema.GetString(members, winner)), k.DescribeMember(u.Name, value), winner)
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
