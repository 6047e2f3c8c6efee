package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// compareSettings classifies the configuration from Kong's GET /. It returns the settings that Sluice
// lacks or rejects, and the supported ones whose value differs from Sluice's default.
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
	given := maps.Clone(values)
	maps.DeleteFunc(given, func(name, _ string) bool { return isGeneratedSetting(name, values) })

	reported := map[string]bool{}
	for _, f := range settings.Review(given) {
		reported[f.Key] = true
		line := "setting " + f.String()
		if f.Class == settings.Restricts {
			line += "; Sluice does not start with it unless ignore_settings lists " + f.Key
		}
		unsupported = append(unsupported, line)
	}

	for _, name := range slices.Sorted(maps.Keys(given)) {
		k, ok := known[name]
		text := values[name]
		alreadyReported := reported[name] && k.Kind != settings.Directive
		if text == "" || !ok || alreadyReported {
			continue
		}

		switch {
		case k.Secret || strings.HasPrefix(text, "***"):
			changed = append(changed, name+" = (secret)")
		case k.Kind == settings.Directive || (strings.HasPrefix(name, "nginx_") && strings.Contains(text, ";")):
			changed = append(changed, name+" = "+text)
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

// isGeneratedSetting reports whether Kong filled in a setting's value itself, or the setting has no
// effect in Kong. Such settings are not reported.
func isGeneratedSetting(name string, values map[string]string) bool {
	switch {
	case strings.HasSuffix(name, "_cert"), strings.HasSuffix(name, "_cert_key"):
		certificate := values[strings.TrimSuffix(name, "_key")]
		return certificate == "" || strings.Contains(certificate, "kong-default")
	case name == "nginx_http_ssl_protocols", name == "nginx_stream_ssl_protocols":
		return values["ssl_cipher_suite"] != "custom" || values[name] == values["ssl_protocols"]
	case name == "ssl_ciphers":
		return values["ssl_cipher_suite"] != "custom"
	case strings.HasPrefix(name, "pg_"): // a copy through the Admin API does not use Kong's database
		return true
	case name == "cluster_listen":
		return values["role"] != "control_plane"
	case name == "real_ip_header", name == "nginx_proxy_real_ip_header": // copying Kong's default would give up the safer one
		return values[name] == "X-Real-IP"
	case name == "dns_not_found_ttl":
		return values[name] == "30"
	case name == "nginx_http_lua_shared_dict":
		return strings.HasPrefix(values[name], "prometheus_metrics ")
	}
	return name == "prefix" || name == "node_id"
}

// flattenSettings converts Kong's configuration to kong.conf values, including the entries of
// nginx_*_directives.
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

// settingText formats a value from Kong's response to GET / in kong.conf syntax.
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
