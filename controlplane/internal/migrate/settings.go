package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/settings"
)

// kongDefaults are settings that affect traffic or security, with the value that Kong reports
// when they are unset. Any other value is reported if Sluice lacks the setting.
var kongDefaults = map[string]string{
	"admin_gui_auth": "", "cluster_allowed_common_names": "", "cluster_fallback_config_storage": "", "cluster_ocsp": "off",
	"fips": "off", "keyring_enabled": "off", "konnect_mode": "off", "portal": "off", "vitals": "off", "vaults": "bundled",
	"lua_max_post_args": "100", "lua_max_req_headers": "100", "lua_max_resp_headers": "100", "lua_max_uri_args": "100",
	"lua_ssl_protocols": "TLSv1.2 TLSv1.3", "lua_ssl_verify_depth": "1", "status_access_log": "off",
	"admin_access_log": "logs/admin_access.log", "ssl_dhparam": "ffdhe2048", "worker_consistency": "eventual",
	"nginx_http_charset": "UTF-8",
}

// builtinDirectives are the nginx directives that Kong sets by itself or derives from other settings.
var builtinDirectives = []string{
	"client_body_buffer_size", "daemon", "lua_regex_cache_max_entries", "lua_regex_match_limit", "lua_shared_dict", "lua_ssl_protocols",
	"multi_accept", "ssl_dhparam", "ssl_prefer_server_ciphers", "ssl_protocols", "ssl_session_tickets", "ssl_session_timeout",
	"user", "worker_connections", "worker_processes", "worker_rlimit_nofile",
}

var nginxBlocks = []string{"main", "events", "http", "proxy", "location", "upstream", "admin", "status", "stream", "sproxy", "supstream", "wasm"}

// compareSettings sorts the configuration of Kong's GET / into settings that Sluice lacks or
// refuses, and settings that it supports with another default.
func compareSettings(configuration map[string]any) (unsupported, changed []string, err error) {
	control, data, err := settings.LoadSingle(settings.Options{Files: []string{}})
	if err != nil {
		return nil, nil, err
	}
	type supported struct {
		settings.Key
		defaults *settings.Settings
	}
	known := map[string]supported{}
	add := func(plane settings.Plane, defaults *settings.Settings) {
		for _, k := range settings.Keys(plane) {
			for _, name := range append([]string{k.Name}, k.Also...) {
				known[name] = supported{k, defaults}
			}
		}
	}
	add(settings.DataPlane, data)
	add(settings.ControlPlane, control)
	values := flattenSettings(configuration)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		k, ok := known[name]
		text := values[name]
		switch {
		case text == "" || generated(name, values):
		case name == "tls_certificate_verify" && text == "on":
			unsupported = append(unsupported, "setting tls_certificate_verify: not supported by Sluice; "+
				"set nginx_proxy_proxy_ssl_verify = on to keep verifying the certificates of services without tls_verify")
		case !ok:
			if isCustomized(name, text) { // the value is left out: a directive may hold a secret
				unsupported = append(unsupported, "setting "+name+": not supported by Sluice")
			}
		case k.Secret || strings.HasPrefix(text, "***"):
			changed = append(changed, name+" = (secret)")
		default:
			if set, err := k.defaults.With(name, text); err != nil {
				unsupported = append(unsupported, "setting "+err.Error())
			} else if settingText(set.Configuration()[k.Name]) != settingText(k.defaults.Configuration()[k.Name]) {
				changed = append(changed, name+" = "+text)
			}
		}
	}
	return unsupported, changed, nil
}

// generated reports whether Kong filled in the value itself, or it has no effect there.
func generated(name string, values map[string]string) bool {
	switch {
	case strings.HasSuffix(name, "_cert"), strings.HasSuffix(name, "_cert_key"):
		certificate := values[strings.TrimSuffix(name, "_key")]
		return certificate == "" || strings.Contains(certificate, "kong-default")
	case name == "ssl_ciphers":
		return values["ssl_cipher_suite"] != "custom"
	case name == "cluster_listen":
		return values["role"] != "control_plane"
	}
	return name == "prefix" || name == "node_id" || name == "nginx_http_lua_shared_dict" && strings.HasPrefix(values[name], "prometheus_metrics ")
}

func isCustomized(name, text string) bool {
	if standard, ok := kongDefaults[name]; ok {
		return text != standard
	}
	parts := strings.SplitN(name, "_", 3)
	return len(parts) == 3 && parts[0] == "nginx" && slices.Contains(nginxBlocks, parts[1]) && !slices.Contains(builtinDirectives, parts[2])
}

// flattenSettings also turns the entries of nginx_*_directives into settings.
func flattenSettings(configuration map[string]any) map[string]string {
	values := map[string]string{}
	for name, v := range configuration {
		block, isDirectives := strings.CutSuffix(name, "directives")
		if !isDirectives {
			values[name] = settingText(v)
			continue
		}
		list, _ := v.([]any)
		for _, entry := range list {
			directive, _ := entry.(map[string]any)
			if key := block + settingText(directive["name"]); configuration[key] == nil {
				values[key] = settingText(directive["value"])
			}
		}
	}
	return values
}

// settingText writes a value of GET / in kong.conf syntax.
func settingText(v any) string {
	switch v := v.(type) {
	case nil, map[string]any:
		return ""
	case bool:
		if v {
			return "on"
		}
		return "off"
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case []any:
		parts := make([]string, len(v))
		for i, part := range v {
			parts[i] = settingText(part)
		}
		return strings.Join(parts, ", ")
	}
	return fmt.Sprint(v)
}
