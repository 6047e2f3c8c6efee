package dialect

import "regexp"

var (
	// fields315 matches the Extra fields that Kong 3.15 has, except for those that ownFields or laterFields matches.
	fields315 = regexp.MustCompile(`\.config\.|^(services\.tls_sans|targets\.failover|keys\.x5t|upstreams\.sticky_sessions_cookie(_path)?|` +
		`plugins\.(consumer_group|ordering|condition|partials))$`)
	ownFields = regexp.MustCompile(`\.(cluster_nodes|sentinel_\w+|allow_requested_method|preflight_exposed_headers|access_logs_endpoint|` +
		`stored_objects|images|allow_websocket|path_spelling|policy_only|key_in_bearer|` +
		`require_access_token|extra_audiences|counted_statuses|` +
		`options\.response_streaming|mcp_tools|tool_prefix|optional_body|indexed_arrays)$|^env\.config\.\w*ttl$|^acme\.config\.profile$`)
	// laterFields matches the fields that Kong added in 3.16 and 3.17.
	laterFields = regexp.MustCompile(`\.(allow_when|deny_when|cache_by_principal|rfc9457_error_response|enforcement_mode|protected_resource_metadata|` +
		`enable_principal_attribute|client\.private_key_jwt_\w+|queue\.(failure_threshold|breaker_cooldown)|cloud_authentication\.oauth)$|` +
		`\.(custom_key|missing_identifier_behavior|continue_on_detection|rejection_mode|scan_multipart_parts|config_risk_metrics|` +
		`principals_cache|principals\.(actors|jit)|enable_credential_attribute|max_export_batch_size)$|` +
		`^forward-proxy\.config\.(allow_response_buffering|keepalive_\w+)$|^opentelemetry\.config\.client_certificate$|` +
		`^tcp-log\.config\.queue(\.|$)|^request-transformer-advanced\.config\.max_request_body_size$`)
)

func kong315() *Dialect {
	defaults := map[string]any{
		"routes.protocols":                     []any{"https"},
		"hmac-auth.config.algorithms":          []any{"hmac-sha224", "hmac-sha256", "hmac-sha384", "hmac-sha512"},
		"openid-connect.config.consumer_by":    []any{"username", "custom_id"},
		"openid-connect.config.logout_methods": []any{"POST", "DELETE"},
		"openid-connect.config.auth_methods": []any{
			"password", "client_credentials", "authorization_code", "bearer", "introspection", "userinfo", "kong_oauth2", "refresh_token", "session",
		},
	}
	for _, credential := range []string{"bearer_token", "client_credentials", "id_token", "password", "refresh_token"} {
		defaults["openid-connect.config."+credential+"_param_type"] = []any{"header", "query", "body"}
	}
	const authentication = "basic-auth hmac-auth key-auth ldap-auth oauth2"
	setAll(defaults, authentication+" ldap-auth-advanced ai-proxy ai-proxy-advanced", "protocols", []any{"grpc", "grpcs", "http", "https", "ws", "wss"})
	setAll(defaults, "aws-lambda http-log tcp-log", "config.ssl_verify", true) // stored, so that older nodes verify too
	setAll(defaults, "aws azure conjur gcp hcv", "config.base64_decode", false)

	unset := map[string]any{
		"upstreams.sticky_sessions_cookie_path": "/",
		"acl.config.include_consumer_groups":    false,
		"env.config.base64_decode":              false,
		"prometheus.config.wasm_metrics":        nil,
	}
	for _, phase := range []string{"ws_handshake", "ws_client_frame", "ws_upstream_frame", "ws_close"} {
		setAll(unset, "pre-function post-function", "config."+phase, []any{})
	}
	return &Dialect{
		version:  "3.15.0.0",
		defaults: defaults,
		unset:    unset,
		required: []string{
			"key-auth.config.principals", "basic-auth.config.principals",
			"basic-auth.config.brute_force_protection", "basic-auth.config.brute_force_protection.redis",
		},
		has: func(path string) bool {
			return fields315.MatchString(path) && !ownFields.MatchString(path) && !laterFields.MatchString(path)
		},
	}
}
