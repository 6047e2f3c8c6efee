package layout

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// RemovedName returns the name in an entry of a transformer's remove, which ignores what follows a colon.
func RemovedName(entry string) string {
	name, _ := schema.SplitEntry(entry)
	return name
}

// EditedName returns the name in an entry "name:value" of a transformer.
func EditedName(entry string) string { return strings.TrimSpace(RemovedName(entry)) }

// Members declares that the space-separated fields of an advanced transformer name members of a body, or else have paths,
// as its dots_in_keys says. nameIn is as in [schema.Rule].
func Members(fields string, nameIn func(entry string) string) []schema.Rule {
	return []schema.Rule{
		schema.Matches(schema.NameMember, fields).In(nameIn).Unless("dots_in_keys", "false"),
		schema.Matches(schema.NameJSONPath, fields).In(nameIn).If("dots_in_keys", "false"),
	}
}
