package schema

// SSLVerify is the field "ssl_verify", which Kong added to several plugins after version 3.9.
func SSLVerify() Field {
	return Field{
		Name:        "ssl_verify",
		Type:        Boolean,
		Default:     true,
		Extra:       true,
		Description: "Whether the server's certificate is verified against lua_ssl_trusted_certificate.",
	}
}

// Principals is the field "principals" of authentication plugins, which needs Kong's hosted service.
func Principals() Field {
	return RecordOf(
		Field{Name: "directory", Type: String, Default: "default"},
		Field{Name: "enabled", Type: Boolean, Default: false},
		Field{Name: "error_on_miss", Type: Boolean, Default: true},
	).Named("principals").AsUnsupported().OnlyWhen("principals.enabled").AsExtra()
}

// PrincipalsCache is the field "principals_cache", which shares the results of [Principals] between nodes.
func PrincipalsCache() Field {
	return RecordOf().Named("principals_cache").AsUnsupported().OnlyWhen("principals.enabled").AsExtra()
}

// CustomKey is the field "custom_key" of rate limiters, which replaces the key of their counters.
func CustomKey() Field {
	return Field{Name: "custom_key", Type: String}.AsUnsupported().AsExtra()
}
