package ldapauth

import "github.com/sluice-gateway/sluice/shared/schema"

var pluginSchema = &schema.Schema{
	Name: "ldap-auth",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		pluginConfig(),
	},
}

func pluginConfig() schema.Field {
	f := schema.PluginConfig(
		schema.Host().Named("ldap_host").AsRequired().Described("Host name or IP address of the LDAP server."),
		schema.Port().Named("ldap_port").Defaults(389).AsRequired().Described("Port of the LDAP server, usually 636 for LDAPS."),
		schema.Field{Name: "ldaps", Type: schema.Boolean, Default: false, Required: true}.Described("Connect with LDAPS."),
		schema.Field{Name: "start_tls", Type: schema.Boolean, Default: false, Required: true}.
			Described("Upgrade the connection with StartTLS before sending a password."),
		schema.Field{Name: "verify_ldap_host", Type: schema.Boolean, Default: true, Required: true}.
			Described("Verify the server's certificate against lua_ssl_trusted_certificate."),
		schema.Field{Name: "base_dn", Type: schema.String, Required: true}.Described("Base DN of the users, such as ou=people,dc=example,dc=com."),
		schema.Field{Name: "attribute", Type: schema.String, Required: true}.Described("Attribute that contains the username, such as uid or cn."),
		schema.Field{Name: "cache_ttl", Type: schema.Number, Default: 60, Required: true}.
			Described("Seconds to cache successful and failed logins. 0 disables the cache."),
		schema.Field{Name: "hide_credentials", Type: schema.Boolean, Default: true, Required: true}.
			Described("Remove the credentials before proxying."),
		schema.Field{Name: "timeout", Type: schema.Number, Default: 10000}.Described("LDAP timeout, in milliseconds."),
		schema.Field{Name: "keepalive", Type: schema.Number, Default: 60000}.Described("Idle connection timeout, in milliseconds."),
		schema.Field{Name: "anonymous", Type: schema.String}.
			Described("ID or username of the consumer as which requests with missing or wrong credentials pass. When unset, they get 401."),
		schema.Field{Name: "header_type", Type: schema.String, Default: "ldap"}.Described("Authentication scheme in the Authorization header."),
		schema.Field{Name: "realm", Type: schema.String}.AsOptional().Described("Realm in WWW-Authenticate."),
	).With(schema.Public, "base_dn attribute anonymous header_type realm")

	f.Checks = []schema.EntityCheck{{Conditional: &schema.Conditional{
		If:        "ldaps",
		IfMatch:   schema.Field{Eq: schema.Must(true)},
		Then:      "start_tls",
		ThenMatch: schema.Field{Eq: schema.Must(false)},
		ThenErr:   "'ldaps' and 'start_tls' cannot be enabled simultaneously",
	}}}
	return f
}

var advancedSchema = &schema.Schema{
	Name:   "ldap-auth-advanced",
	Fields: []schema.Field{schema.NoConsumer(), schema.ProtocolsHTTP(), advancedConfigField()},
}

func advancedConfigField() schema.Field {
	f := pluginConfig()
	for i := range f.Fields {
		if field := &f.Fields[i]; field.Name == "anonymous" {
			field.Default = ""
			field.LenMin = new(0)
		}
	}

	text := func(name, description string) schema.Field {
		return schema.Field{Name: name, Type: schema.String, Description: description}
	}
	f.Fields = append(f.Fields,
		text("bind_dn", "DN of the service account that searches for users below base_dn. Without it, users bind as attribute=username,base_dn.").
			AsReferenceable(),
		text("ldap_password", "Password of the service account.").AsReferenceable().AsEncrypted(),
		schema.ArrayOf(schema.OneOf("username", "custom_id")).Named("consumer_by").Defaults([]any{"username", "custom_id"}).
			Described("Consumer fields that are compared with the username, in order."),
		schema.Field{Name: "consumer_optional", Type: schema.Boolean, Default: false}.
			Described("Whether users are accepted without being mapped to a consumer."),
		text("group_base_dn", "DN of the entry that directly contains the groups. Defaults to base_dn."),
		text("group_name_attribute", "Attribute that names a group in its DN. Defaults to attribute."),
		text("group_member_attribute", "Attribute of a user that lists the DNs of its groups.").Defaults("memberOf"),
		schema.ArrayOf(schema.Field{Type: schema.String}).Named("groups_required").
			Described("Groups that a user needs. One element must match; space-separated names in an element must all match."),
		schema.Field{Name: "log_search_results", Type: schema.Boolean, Default: false}.Described("Whether the DN and groups of each search result are logged."),
	)
	return f.DefaultingNulls("consumer_by").With(schema.Public, "bind_dn group_base_dn group_name_attribute group_member_attribute groups_required")
}
