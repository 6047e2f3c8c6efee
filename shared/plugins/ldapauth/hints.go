package ldapauth

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Authenticates users by LDAP bind.",
	Category: layout.Authentication,
	First:    layout.Paths("ldap_host ldap_port ldaps start_tls verify_ldap_host base_dn attribute"),
	Groups:   []schema.FieldGroup{layout.Group("Connection and cache", "timeout keepalive cache_ttl")},
	Rules: []schema.Rule{
		layout.Consumer("anonymous"),
		schema.Matches(schema.NameGroup, "attribute header_type"),
	},
}

// AdvancedHints lays out the form of [Advanced].
var AdvancedHints = schema.Hints{
	Summary:  "Authenticates users by LDAP search and bind, with groups and consumer mapping.",
	Category: layout.Authentication,
	First:    layout.Paths("ldap_host ldap_port ldaps start_tls verify_ldap_host base_dn attribute bind_dn ldap_password"),
	Groups: []schema.FieldGroup{
		layout.Group("Groups", "group*"),
		layout.Group("Consumer mapping", "consumer_* anonymous"),
		layout.Group("Connection and cache", "timeout keepalive cache_ttl"),
	},
	Rules: []schema.Rule{
		layout.Consumer("anonymous"),
		schema.Ignored("ldap_password").Unless("bind_dn"),
		schema.Ignored("consumer_by").If("consumer_optional"),
		schema.Matches(schema.NameGroup, "attribute header_type group_*_attribute"),
		schema.Matches(schema.NameScopeList, "groups_required"),
	},
}
