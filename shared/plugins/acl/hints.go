package acl

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Allows or denies consumers by ACL group. Requests that no plugin has authenticated get 401.",
	Category: layout.Security,
	First:    layout.Paths("allow deny include_consumer_groups"),
	Rules: []schema.Rule{
		schema.NeedsConsumer(),
		layout.ACLGroups("allow").Unless("include_consumer_groups").Unless("always_use_authenticated_groups"),
		schema.RefersTo("allow", "acls.group", "consumer_groups.name").ConfusedWith("consumers.username").
			If("include_consumer_groups").Unless("always_use_authenticated_groups"),
		// The lookalike leaves only the warning of another case: an ACL group need not have members yet.
		schema.RefersTo("deny", "acls.group", "consumer_groups.name", "consumers.username").ConfusedWith("acls.group").
			Unless("always_use_authenticated_groups"),
		schema.DeniesBy("deny", "acls.group"),
		denial.ByConsumerNames("deny"),
		schema.Matches(schema.NameGroup, "allow deny"),
	},
}
