package acl

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var denials = []trait.Denial{
	{
		Field: "config.deny",
		Fix:   "Repeat those names in config.deny, or leave them out of config.allow. If this is intended, tag this config allow-replaced_denial.",
		Read:  readDenied,
	},
	{
		Field:  "config.allow",
		Allows: true,
		Fix:    "In place of config.deny, list the groups that may pass in config.allow. If this is intended, tag this config allow-replaced_denial.",
		Read:   denial.Allowing("config.allow").Read,
	},
}

// readDenied takes an allow list to keep the denial of all other groups. A consumer can be in an allowed group and in
// a denied one, but a config cannot have both lists, so there would be nothing to advise.
func readDenied(plugin schema.Object) trait.Denied {
	names := denial.Of(denial.Strings(schema.Get(plugin, "config.deny")))
	names.Only = denial.Strings(schema.Get(plugin, "config.allow"))
	slices.Sort(names.Only)
	return names
}
