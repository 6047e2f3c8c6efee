package responsetransformer

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var denials = []trait.Denial{
	removalOf(denial.List{Field: "config.remove.headers", IgnoresCase: true, Overwritten: []string{"config.rename.headers", "config.replace.headers"}}),
	removalOf(denial.List{Field: "config.remove.json", Overwritten: []string{"config.rename.json", "config.replace.json"}, Only: "config.allow.json"}),
}

// removal is a trait.Denied whose list may apply to only some statuses.
type removal struct {
	*denial.Names
	// statuses is empty for all.
	statuses []string
	// ofHeaders means that an entry can be name:value.
	ofHeaders bool
}

func removalOf(list denial.List) trait.Denial {
	read := func(plugin schema.Object) trait.Denied {
		return removal{list.Read(plugin), denial.Strings(schema.Get(plugin, "config.remove.if_status")), list.IgnoresCase}
	}
	return trait.Denial{Field: list.Field, Removes: true, Read: read}
}

func (r removal) Admits(other any) bool {
	removed, ok := other.(removal)
	if !ok {
		return false
	}

	names := *r.Names
	if !r.appliesTo(removed.statuses) {
		names.Listed = nil
	}
	return slices.ContainsFunc(removed.Listed, func(entry string) bool {
		header, _, _ := strings.Cut(entry, ":")
		return names.Passes(entry) && (!r.ofHeaders || names.Passes(header))
	})
}

// appliesTo reports whether the list applies to some statuses, or to all if there are none. It compares them as text.
func (r removal) appliesTo(statuses []string) bool {
	if len(r.statuses) == 0 {
		return true
	}
	return len(statuses) > 0 && !slices.ContainsFunc(statuses, func(status string) bool { return !slices.Contains(r.statuses, status) })
}
