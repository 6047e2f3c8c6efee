package session

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Keeps authenticated clients in a cookie session. It does not refuse requests without one.",
	Category: layout.Authentication,
	First:    layout.Paths("secret storage cookie_secure"),
	Groups: []schema.FieldGroup{
		layout.Group("Lifetime", "idling_timeout rolling_timeout absolute_timeout stale_ttl remember*"),
		layout.Group("Cookie", "cookie_*"),
		layout.Group("Logout", "*logout*"),
		layout.Group("Headers", "*_headers"),
	},
	Conditions: []schema.FieldCondition{layout.OnlyIf("remember_*", "remember")},
	Rules: []schema.Rule{
		schema.Ignored("logout_post_arg").Unless("read_body_for_logout"),
		schema.Ignored("store_metadata").Unless("storage", "kong"),
		schema.Ignored("hash_subject").Unless("store_metadata"),
		schema.NeedsStore("its sessions, unless config.storage is cookie").If("storage", "kong"),
		schema.NeedsStore("the generated secret of its sessions, unless config.secret is set").Unless("secret"),
		schema.Matches(schema.NameCookie, "*cookie_name"),
		schema.Matches(schema.NameHost, "cookie_domain"),
		schema.Matches(schema.NamePath, "cookie_path"),
		schema.Matches(schema.NameArgument, "logout_*_arg"),
	},
}
