package settings

import (
	"slices"
	"strings"
)

// These lists classify the nginx directives that Sluice does not implement. A directive in neither list
// is assumed to restrict access.
const (
	// harmlessDirectives tune nginx and Lua, or define something that only another directive uses.
	harmlessDirectives = `accept_mutex* aio* daemon debug_* directio* env epoll_events error_log load_module lock_file master_process
		multi_accept pcre_jit pid thread_pool timer_resolution use user worker_* working_directory
		*_hash_bucket_size *_hash_max_size *_pool_size *_temp_path *_buffer_size *_buffers *_buffers_size *_temp_file_write_size
		client_body_in_* connection_pool_size lingering_* log_format log_not_found log_subrequest open_file_cache* open_log_file_cache
		postpone_output read_ahead reset_timedout_connection rewrite_log send_lowat sendfile* server_tokens tcp_nodelay tcp_nopush
		uninitialized_variable_warn resolver_timeout *_socket_keepalive http2_chunk_size http2_body_preread_size http2_push_preload
		lua_check_client_abort lua_code_cache lua_kong_* lua_malloc_trim lua_max_*_timers lua_package_* lua_regex_* lua_shared_dict
		lua_socket_* lua_thread_cache_max_entries lua_worker_thread_vm_pool_size
		ssl_dhparam ssl_prefer_server_ciphers ssl_session_* ssl_stapling_* *_ssl_session_reuse ssl_password_file
		geo map split_clients types default_type upstream zone limit_req_zone limit_req_status limit_req_log_level limit_conn_zone
		limit_conn_status limit_conn_log_level proxy_cache_path proxy_wasm_* gzip_disable gzip_http_version`

	// trafficDirectives change what clients or upstreams see, or what is logged.
	trafficDirectives = `access_log log_by_lua* absolute_redirect add_after_body add_before_body add_trailer addition_types brotli* charset*
		source_charset override_charset chunked_transfer_encoding client_body_timeout client_header_timeout error_page etag expires
		gunzip gzip* if_modified_since max_ranges merge_slashes mirror* more_clear_headers more_set_headers msie_* port_in_redirect
		recursive_error_pages resolver satisfy send_timeout server_name* set slice sub_filter* subs_filter* userid* zstd*
		http2* http3* quic_* keepalive* upstream_keepalive* balancer_keepalive hash ip_hash least_conn random limit_rate* preread_timeout
		ignore_invalid_headers underscores_in_headers lua_transform_underscores_in_response_headers lua_use_default_type lua_need_request_body
		lua_http10_buffering geoip* otel_* opentelemetry* opentracing* datadog_* vhost_traffic_status* status_zone
		ssl_certificate ssl_certificate_key ssl_early_data ssl_ecdh_curve ssl_handshake_timeout ssl_stapling
		*_bind *_buffering *_connect_timeout *_read_timeout *_send_timeout *_ignore_headers *_intercept_errors *_pass_header *_set_header
		*_ssl_certificate *_ssl_certificate_key *_ssl_server_name proxy_cache* proxy_no_cache proxy_cookie_* proxy_force_ranges
		proxy_half_close proxy_http_version proxy_ignore_client_abort proxy_limit_rate proxy_download_rate proxy_upload_rate
		proxy_max_temp_file_size proxy_protocol* proxy_redirect proxy_requests proxy_responses proxy_timeout`
)

// inertValues lists, for each unsupported directive, the values that match what Sluice does anyway.
var inertValues = map[string][]string{
	"access_log": {"off"}, "auth_basic": {"off"}, "auth_request": {"off"}, "brotli": {"off"}, "charset": {"UTF-8", "utf-8"}, "expires": {"off"},
	"gzip": {"off"}, "modsecurity": {"off"}, "proxy_cache": {"off"}, "proxy_http_version": {"1.1"}, "proxy_protocol": {"off"}, "satisfy": {"all"},
	"ssl_early_data": {"off"}, "ssl_ocsp": {"off"}, "ssl_reject_handshake": {"off"}, "ssl_stapling": {"off"}, "underscores_in_headers": {"on"},
	"proxy_ssl_server_name": {"on"}, "client_max_body_size": {"0"}, "brotli_static": {"off"},
}

// directiveHints suggest replacements for unsupported directives.
var directiveHints = []struct{ names, hint string }{
	{"auth_basic*", "use the basic-auth plugin for the proxy, or enforce_rbac for the Admin API"},
	{"limit_req limit_conn", "use a rate limiting plugin"},
	{"location if return rewrite limit_except", "use routes with the ip-restriction or request-termination plugin"},
	{"*_by_lua *_by_lua_block *_by_lua_file", "use the pre-function plugin"},
	{"more_set_headers more_clear_headers", "use add_header and proxy_hide_header, or response-transformer"},
	{"*_set_header more_*_input_headers", "use request-transformer"},
	{"ssl_ciphers", "set ssl_cipher_suite = custom and ssl_ciphers"},
	{"lua_ssl_trusted_certificate", "set lua_ssl_trusted_certificate"},
	{"*_ssl_verify *_ssl_trusted_certificate", "nginx_proxy_proxy_ssl_verify and nginx_proxy_proxy_ssl_trusted_certificate apply to all services"},
	{"*_ssl_certificate *_ssl_certificate_key", "use client_ssl"},
	{"brotli", "set compression = on and compression_encodings = br,gzip"},
	{"zstd", "set compression = on and compression_encodings = zstd,gzip"},
	{"brotli_types zstd_types", "nginx_http_gzip_types applies to all compression_encodings"},
	{"brotli_min_length zstd_min_length", "nginx_http_gzip_min_length applies to all compression_encodings"},
	{"brotli_* zstd_*", "compression_encodings compresses each response as it passes, with a fixed level and window"},
	{"server", "nothing listens on its addresses"},
}

// planesOfDirective returns the planes that a directive can affect.
func planesOfDirective(name string) Plane {
	if matchesAnyPattern("proxy_* grpc_* upstream* balancer_*", name) {
		return DataPlane
	}
	return BothPlanes
}

func classOfDirective(name string) Class {
	switch {
	case matchesAnyPattern(harmlessDirectives, name):
		return Harmless
	case matchesAnyPattern(trafficDirectives, name):
		return Changes
	}
	return Restricts
}

// isSSL reports whether d is a TLS directive of any module that makes outgoing connections, such as
// proxy_ssl_<suffix> or grpc_ssl_<suffix>.
func (d *directive) isSSL(suffix string) bool { return matchesAnyPattern("*_ssl_"+suffix, d.Name) }

// isInert reports whether an unsupported directive is harmless in its block, or with the arguments in text.
func (l *loader) isInert(d *directive, text string) bool {
	switch {
	case slices.Contains(inertValues[d.Name], text):
		return true
	case d.block == "status" && planesOfDirective(d.Name) == DataPlane:
		return true
	case d.block == "wasm" && (!strings.HasPrefix(d.Name, "tls_") || text == "on"):
		return true
	case strings.HasSuffix(d.Name, "ssl_conf_command"):
		return strings.HasSuffix(text, "DEFAULT:@SECLEVEL=0")
	case d.isSSL("verify"):
		return (text != "off") == l.verifiesUpstreams()
	case d.Name == trustedSetting:
		return text == l.resolvedText(trustedSetting)
	case d.isSSL("trusted_certificate"):
		return text == l.resolvedText("nginx_proxy_proxy_ssl_trusted_certificate") || text == l.resolvedText("nginx_http_proxy_ssl_trusted_certificate")
	}
	return false
}

// verifiesUpstreams reports whether the settings verify the services that do not set tls_verify.
func (l *loader) verifiesUpstreams() bool {
	const own, inherited = "nginx_proxy_proxy_ssl_verify", "nginx_http_proxy_ssl_verify"
	_, hasOwn := l.values[own]
	if _, hasInherited := l.values[inherited]; hasInherited && !hasOwn {
		return l.isOn("tls_certificate_verify", inherited)
	}
	return l.isOn("tls_certificate_verify", own)
}

// classifyDirective reports a directive that Sluice does not implement in its block.
func (l *loader) classifyDirective(d *directive) {
	if planesOfDirective(d.Name)&l.plane == 0 {
		return
	}
	if matchesAnyPattern("server location if", d.Name) {
		d.Block = l.inlineIncludes(d.Block, new(maxNestedFiles))
	}

	class := classOfDirective(d.Name)
	text := strings.Join(d.Args, " ")
	switch {
	case l.isInert(d, text):
		class = Harmless
	case d.isSSL("verify") && text == "off":
		class = Changes
	case d.isSSL("protocols"):
		class = classifyTLSVersions(l, text)
	case d.isSSL("verify_depth"):
		class = classifyVerifyDepth(l, text)
	case d.Name == "server" && d.IsBlock && !l.sharesListener(d), d.Name == "client_max_body_size", isOpenBlock(&d.Directive):
		class = Changes
	}

	// If a semicolon is missing, an access restriction on the next line becomes an argument of this
	// directive and would be lost.
	if class != Restricts && !d.IsBlock && slices.ContainsFunc(d.Args, func(arg string) bool { return arg == "deny" || arg == "ssl_verify_client" }) {
		l.reportDirective(d, Restricts, "a semicolon seems to be missing after it")
		return
	}
	if class == Harmless {
		return
	}

	hint := ""
	for _, h := range directiveHints {
		if hint == "" && matchesAnyPattern(h.names, d.Name) {
			hint = h.hint
		}
	}
	if d.Name == "server" && class == Restricts {
		hint = "it may share a port with a listener"
	}
	l.reportDirective(d, class, unsupportedMessage(class, hint))
}
