package settings

import (
	"slices"
	"strings"
)

// kongSettingRule classifies Kong settings that Sluice does not implement.
type kongSettingRule struct {
	// names lists setting names, separated by spaces. A * is a wildcard.
	names  string
	planes Plane
	class  func(l *loader, text string) Class
	hint   string
}

// matchesAnyPattern reports whether name matches one of the space-separated patterns. A pattern may contain one *
// wildcard.
func matchesAnyPattern(patterns, name string) bool {
	for pattern := range strings.FieldsSeq(patterns) {
		before, after, wild := strings.Cut(pattern, "*")
		matchesWildcard := wild && strings.HasPrefix(name, before) && strings.HasSuffix(name, after)
		if pattern == name || matchesWildcard {
			return true
		}
	}
	return false
}

// classUnlessDisabled returns a classifier that yields class. It yields Harmless instead if the value is empty, off
// or listed in inert.
func classUnlessDisabled(class Class, inert ...string) func(*loader, string) Class {
	return func(_ *loader, text string) Class {
		on, err := parseBool(text)
		off := err == nil && !on
		if text == "" || off || slices.Contains(inert, text) {
			return Harmless
		}
		return class
	}
}

// classifyTLSVersions classifies a list of TLS versions for connections on which Sluice always accepts 1.2 and
// 1.3. A list without 1.2 is stricter than that, so its class is Restricts.
func classifyTLSVersions(_ *loader, text string) Class {
	if slices.Contains(strings.Fields(text), "TLSv1.2") {
		return Harmless
	}
	return Restricts
}

// classifyVerifyDepth classifies a limit on the length of a server's certificate chain. Sluice accepts chains
// of any length. Only a limit of 0 counts as a restriction, and Kong's default of 1 is harmless.
func classifyVerifyDepth(_ *loader, text string) Class {
	switch text {
	case "0":
		return Restricts
	case "1":
		return Harmless
	}
	return Changes
}

// stricterValues lists Kong Enterprise setting values that are stricter than any value Sluice supports.
// If ignore_settings lists the setting, Sluice uses the closest supported value.
var stricterValues = []struct {
	name    string
	values  []string
	closest string
}{
	{"untrusted_lua", []string{"strict", "lax"}, "sandbox"},
	{"enforce_rbac", []string{"entity", "both"}, "on"},
}

// kongRules classify the settings of Kong 3.15 (open source and Enterprise) and of older versions. The
// first matching rule applies.
var kongRules = []kongSettingRule{
	{"admin_gui_ssl_protocols", ControlPlane, classifyTLSVersions, "set ssl_protocols"},
	{"cluster_ocsp", ControlPlane, classUnlessDisabled(Restricts), "limit data planes with cluster_allowed_common_names, or revoke joined nodes"},
	{"route_validation_strategy", ControlPlane, classUnlessDisabled(Restricts, "smart", "static"), ""},
	{"enforce_route_path_pattern", ControlPlane, classUnlessDisabled(Restricts), ""},
	{"lua_ssl_protocols", BothPlanes, classifyTLSVersions, "outgoing connections use TLS 1.2 or 1.3"},
	{"lua_ssl_verify_depth", BothPlanes, classifyVerifyDepth, "chains of any length are accepted"},
	{"vaults", DataPlane, func(_ *loader, text string) Class {
		switch {
		case slices.Contains(splitCommaList(text), "bundled"):
			return Harmless
		case text == "off":
			return Restricts
		}
		return Changes
	}, "all bundled vaults are enabled"},

	{"admin_gui_ssl_cert", ControlPlane, classUnlessDisabled(Changes), "the web UI uses admin_ssl_cert"},
	{"admin_gui_csp_header admin_gui_csp_header_value", ControlPlane, classUnlessDisabled(Changes), "use nginx_http_add_header"},
	{"audit_log_signing_key", ControlPlane, classUnlessDisabled(Changes), "audit log entries are not signed"},
	{
		"audit_log_payload_exclude", ControlPlane, classUnlessDisabled(Changes, "token, secret, password"),
		"the audit log masks the fields that schemas mark as secret",
	},
	{"keyring_enabled", ControlPlane, classUnlessDisabled(Changes), "set store_encryption_key to encrypt the store"},
	{"pg_iam_auth* pg_azure_* pg_gcp_* pg_oauth_*", ControlPlane, classifyTokenLogin, tokenLoginHint},
	{"portal", ControlPlane, classUnlessDisabled(Changes), ""},
	{"declarative_config_encryption_mode", DataPlane, classUnlessDisabled(Changes), "set cache_encryption_key to encrypt the disk cache"},
	{"cluster_fallback_config_import cluster_fallback_config_export", BothPlanes, classUnlessDisabled(Changes), "use cluster_fallback_config or cluster_peers"},
	{"status_ssl_cert", BothPlanes, classUnlessDisabled(Changes), "status_listen uses ssl_cert on a data plane and admin_ssl_cert on a control plane"},
	{"fips", BothPlanes, classUnlessDisabled(Changes), "ssl_cipher_suite = fips limits the cipher suites"},
	{"konnect_mode debug_listen tracing", BothPlanes, classUnlessDisabled(Changes), ""},
	{"client_max_body_size", DataPlane, classUnlessDisabled(Changes, "0"), "set nginx_http_client_max_body_size"},
	{"upstream_keepalive", DataPlane, classUnlessDisabled(Changes), "set upstream_keepalive_pool_size"},
	{"opentelemetry_tracing", DataPlane, classUnlessDisabled(Changes), "set tracing_instrumentations"},
	{"lua_max_req_headers lua_max_resp_headers lua_max_uri_args lua_max_post_args", DataPlane, classUnlessDisabled(Changes, "100"), "Lua sees all of them"},
	{"route_match_calculation", DataPlane, classUnlessDisabled(Changes, "original"), ""},
	{"via_header_comply_rfc pdk_response_exit_header_filter_early_exit", DataPlane, classUnlessDisabled(Changes), ""},
	{
		"vault_azure_certs_vault_uri vault_hcv_*_auth_role",
		DataPlane, classUnlessDisabled(Changes), "references to this vault do not resolve",
	},

	{`_debug_* acme_* admin_api_uri admin_emails_* admin_gui_auth_* admin_gui_csp*
		admin_gui_flags admin_gui_footer_* admin_gui_header_* admin_gui_hide_* admin_gui_login_* admin_gui_session*
		admin_gui_ssl_* admin_http2 admin_ssl ai_mcp_listener_enabled analytics_* anonymous_reports audit_log*
		cassandra_* client_ssl* cluster_cjson cluster_fallback_* cluster_incremental_sync cluster_max_payload cluster_rpc* cluster_telemetry_*
		cluster_v2 consumers_mem_cache_size data_plane_config_cache_* db_* debug_* dedicated_config_processing enforce_rbac*
		event_hooks_enabled generate_trace_details go_plugins_dir go_pluginserver_exe host_ports http2 identity_service incremental_sync
		keyring_* kic legacy_* license_* lmdb_* lru_cache_size lua_* nginx_* openresty_path opentelemetry_* pg_* portal* privileged_worker
		proxy_stream_* proxy_url rbac* resolver_mem_cache_size router_consistency schema_alias_conflict_mode smtp_* ssl ssl_*
		status_ssl_* stream_* tracing_debug_header tracing_time_threshold tracing_types tracing_write_*
		vault_* vaults_lazy_load_secrets vitals* wasm* worker_*`, BothPlanes, classUnlessDisabled(Harmless), ""},
}

// kongRule returns the rule for a Kong setting.
func kongRule(name string) (kongSettingRule, bool) {
	i := slices.IndexFunc(kongRules, func(r kongSettingRule) bool { return matchesAnyPattern(r.names, name) })
	if i < 0 {
		return kongSettingRule{}, false
	}
	return kongRules[i], true
}
