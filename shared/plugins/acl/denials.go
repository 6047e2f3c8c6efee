package acl

import (
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// An allow list keeps no denial, because a consumer can be in an allowed group and in a denied one.
var denials = []trait.Denial{{
	Field: "config.deny",
	Fix: "Repeat those groups in config.deny, with the same include_consumer_groups. " +
		"With config.allow, keep their members out of the allowed groups, and tag this config allow-replaced_denial.",
	Read: readDenied,
}}

func readDenied(plugin schema.Object) trait.Denied {
	groups := denial.Strings(schema.Get(plugin, "config.deny"))
	if schema.Get(plugin, "config.include_consumer_groups") == true {
		for _, group := range groups {
			groups = append(groups, "consumer group\n"+group)
		}
	}
	return denial.Of(groups)
}
