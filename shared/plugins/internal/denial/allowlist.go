package denial

import (
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// AllowList is a [trait.Denied] of all that a list does not name. Its entries are not compared, because a config that
// has its own list is meant to admit others.
type AllowList struct {
	// IsStated means that the config says what passes, and Restricts that this is not everything.
	IsStated, Restricts bool
}

// Allowing returns the declaration of a list that, unless it is empty, lets nothing else pass.
func Allowing(field string) trait.Denial {
	read := func(plugin schema.Object) trait.Denied {
		entries, _ := schema.Get(plugin, field).([]any)
		return AllowList{IsStated: len(entries) > 0, Restricts: len(entries) > 0}
	}
	return trait.Denial{Field: field, Allows: true, Read: read}
}

// IsEmpty implements [trait.Denied].
func (l AllowList) IsEmpty() bool { return !l.Restricts }

// Admits implements [trait.Denied].
func (l AllowList) Admits(other any) bool {
	broader, ok := other.(AllowList)
	return ok && broader.Restricts && !l.IsStated
}
