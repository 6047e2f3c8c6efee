package requesttransformer

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const editedBody = "rename.body add.body append.body"

// commonRules are the rules of both plugins.
var commonRules = []schema.Rule{
	layout.RequestHeaders("remove.headers add.headers append.headers"),
	schema.IgnoredValues("rename.headers", whyNotRenamed),
	schema.IgnoredValues("replace.headers", whyNotReplaced),
	schema.Matches(schema.NameHeader, "remove.headers").In(layout.RemovedName),
	schema.Matches(schema.NameJSONPath, "remove.body").In(layout.RemovedName),
	schema.Matches(schema.NameJSONPath, "replace.body").In(layout.EditedName),
	schema.Matches(schema.NameArgument, "remove.querystring").In(layout.RemovedName),
	schema.Matches(schema.NameArgument, "rename.querystring replace.querystring add.querystring append.querystring").In(layout.EditedName),
}

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Edits the upstream request after routing, in the order remove, rename, replace, add, append.",
	Category: layout.Transformations,
	First:    layout.Paths("add.headers remove.headers replace.uri"),
	Groups: []schema.FieldGroup{
		layout.Group("Headers", "*.headers"),
		layout.Group("Query string", "*.querystring"),
		layout.Group("Body", "*.body"),
	},
	Rules: append([]schema.Rule{
		schema.Matches(schema.NameMember, editedBody).In(layout.EditedName),
	}, commonRules...),
}

// AdvancedHints lays out the form of [Advanced].
var AdvancedHints = schema.Hints{
	Summary:  "Edits the request, and keeps only the allowed body fields.",
	Category: layout.Transformations,
	First:    Hints.First,
	Groups: []schema.FieldGroup{
		layout.Group("Headers", "*.headers"),
		layout.Group("Query string", "*.querystring"),
		layout.Group("Body", "*.body *.json_types dots_in_keys"),
	},
	Rules: slices.Concat(commonRules, advancedMemberRules, []schema.Rule{
		schema.Ignored("replace.json_types").Unless("replace.body"),
		schema.Ignored("add.json_types").Unless("add.body"),
		schema.Ignored("append.json_types").Unless("append.body"),
	}),
}

var advancedMemberRules = slices.Concat(
	layout.Members(editedBody, layout.EditedName),
	layout.Members("allow.body", nil),
)

func whyNotRenamed(entry string) string {
	_, newName := schema.SplitEntry(entry)
	return layout.WhyOverwritten(newName)
}

func whyNotReplaced(entry string) string {
	name, _ := schema.SplitEntry(entry)
	if strings.EqualFold(name, "Host") { // editHeaders sets it on the upstream request itself
		return ""
	}
	return layout.WhyOverwritten(name)
}
