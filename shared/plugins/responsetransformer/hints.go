package responsetransformer

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	removedMembers  = schema.Matches(schema.NameJSONPath, "remove.json").In(layout.RemovedName)
	replacedMembers = schema.Matches(schema.NameJSONPath, "replace.json").In(layout.EditedName)
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Edits response headers and JSON members, in the order remove, rename, replace, add, append.",
	Category: layout.Transformations,
	First:    layout.Paths("add.headers remove.headers"),
	Groups: []schema.FieldGroup{
		layout.Group("Headers", "*.headers"),
		layout.Group("JSON body", "*.json*"),
	},
	Rules: []schema.Rule{
		schema.Ignored("replace.json_types").Unless("replace.json"),
		schema.Ignored("add.json_types").Unless("add.json"),
		schema.Ignored("append.json_types").Unless("append.json"),
		schema.Matches(schema.NameHeader, "remove.headers").In(layout.RemovedName),
		schema.Matches(schema.NameHeader, "replace.headers add.headers append.headers").In(layout.EditedName),
		removedMembers,
		replacedMembers,
		schema.Matches(schema.NameMember, "rename.json add.json append.json").In(layout.EditedName),
	},
}

// AdvancedHints lays out the form of [Advanced].
var AdvancedHints = schema.Hints{
	Summary:  "Edits the response by status, with nested JSON paths, an allow list and Lua.",
	Category: layout.Transformations,
	First:    Hints.First,
	Groups: []schema.FieldGroup{
		layout.Group("Headers", "*.headers"),
		layout.Group("Body", "*.json* replace.body transform.functions dots_in_keys"),
		layout.Group("Status codes", "*.if_status"),
	},
	Multiline: layout.Paths("replace.body transform.functions"),
	Rules: slices.Concat(advancedMemberRules, []schema.Rule{
		schema.Ignored("replace.json_types").Unless("replace.json"),
		schema.Ignored("add.json_types").Unless("add.json"),
		schema.Ignored("append.json_types").Unless("append.json"),
		schema.Matches(schema.NameHeader, "remove.headers replace.headers add.headers append.headers").In(layout.EditedName),
		schema.Matches(schema.NameSource, "remove.headers"),
	}),
}

var advancedMemberRules = slices.Concat(
	[]schema.Rule{removedMembers, replacedMembers},
	layout.Members("add.json append.json", layout.EditedName),
	layout.Members("allow.json", nil),
)
