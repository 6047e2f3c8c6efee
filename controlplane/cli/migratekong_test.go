package cli

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	luaHandler = "return {PRIORITY = 1, VERSION = '1', access = function() end}"
	luaSchema  = "return {name = 'badge', fields = {{config = {type = 'record', fields = {{text = {type = 'string', required = true}}}}}}}"
)

// kongWithMounts is oldKong with volumes, and with the package path of Kong's chart.
func kongWithMounts(variables, mounts, volumes string) string {
	pods := oldKong(`{name: KONG_LUA_PACKAGE_PATH, value: "/opt/?.lua;/opt/?/init.lua;;"}, ` + variables)
	pods = strings.Replace(pods, `image: "kong:3.9",`, `image: "kong:3.9", volumeMounts: [`+mounts+"],", 1)
	return strings.Replace(pods, "serviceAccountName: old,", "volumes: ["+volumes+"],", 1)
}

func luaConfigMap(name, handler, more string) string {
	return manifest("v1", "ConfigMap", "namespace: edge, name: "+name, fmt.Sprintf("data: {handler.lua: %q, schema.lua: %q, %s}", handler, luaSchema, more))
}

func badgeUser(config string) string {
	return shopIngress("kong", "konghq.com/plugins: badge") +
		manifest("configuration.konghq.com/v1", "KongPlugin", "name: badge, namespace: shop", "plugin: badge, config: {"+config+"}")
}

const (
	badgeEnabled = "{name: KONG_PLUGINS, value: 'bundled,badge'},"
	badgeMount   = "{name: code, mountPath: /opt/kong/plugins/badge},"
	badgeVolume  = "{name: code, configMap: {name: badge}},"
	// sameProxy is part of a report without a finding about Kong's pods.
	sameProxy = "!different: Deployment"
)

func TestMigrateCarriesLuaPlugins(t *testing.T) {
	mounted := kongWithMounts(badgeEnabled, badgeMount, badgeVolume)
	user := badgeUser("text: a")
	code := luaConfigMap("badge", luaHandler, "")
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

	for name, c := range map[string][]string{
		"ConfigMap":      {mounted + code + user, "0 refused", sameProxy, "configMap: badge", "!extraVolumes", "!sluice-migrate-"},
		"not loadable":   {mounted + luaConfigMap("badge", "error('no')", "") + user, "the plugin badge cannot run", "!configMap: badge"},
		"invalid config": {mounted + code + badgeUser("txet: a"), "refused: KongPlugin shop/badge", "txet"},
		"Secret": {
			kongWithMounts(badgeEnabled, badgeMount,
				"{name: code, secret: {secretName: badge, items: [{key: h, path: handler.lua}, {key: s, path: schema.lua}]}}") + user +
				manifest("v1", "Secret", "namespace: edge, name: badge",
					fmt.Sprintf("data: {h: %s, s: %s}", encode(luaHandler+" -- hunter2"), encode(luaSchema))),
			"0 refused", sameProxy, "secret: badge", "path: handler.lua",
		},
		"subdirectory": {
			kongWithMounts(badgeEnabled, badgeMount+"{name: lib, mountPath: /opt/kong/plugins/badge/lib}",
				badgeVolume+"{name: lib, configMap: {name: lib}}") + user +
				luaConfigMap("badge", "return require 'kong.plugins.badge.lib.handler'", "") + luaConfigMap("lib", luaHandler, ""),
			"0 refused", sameProxy, "mountPath: /opt/sluice/lua/kong/plugins/badge/lib", "controlPlane:\n    extraVolumeMounts",
		},
		"single files": {
			kongWithMounts(badgeEnabled, `{name: code, mountPath: /opt/kong/plugins/badge/handler.lua, subPath: handler.lua},
{name: code, mountPath: /opt/kong/plugins/badge/schema.lua, subPath: schema.lua}`, badgeVolume) + code + user,
			"0 refused", sameProxy, "plugins: bundled,badge", "lua_package_path: /opt/sluice/lua/?.lua", "subPath: schema.lua",
		},
		"FFI beside a good plugin": {
			kongWithMounts("{name: KONG_PLUGINS, value: 'bundled,fast,badge'}",
				badgeMount+"{name: fast, mountPath: /opt/kong/plugins/fast}", badgeVolume+"{name: fast, configMap: {name: fast}}") +
				code + user + luaConfigMap("fast", "require 'ffi' "+luaHandler, ""),
			"0 refused", "the plugin fast cannot run", "kong/plugins/fast/handler.lua:1", "configMap: badge", "!configMap: fast", "!sluice-migrate-",
		},
		"endless loop": {
			mounted + luaConfigMap("badge", "while true do end", "") + user,
			"the plugin badge cannot run", "refused: KongPlugin", "!configMap: badge",
		},
		"unsupported part":  {mounted + luaConfigMap("badge", luaHandler, "api.lua: 'return {}'") + user, "0 refused", "custom Admin API endpoints"},
		"missing ConfigMap": {mounted + user, "ConfigMap badge was not found", "0 refused", "configMap: badge", "!built into the image"},
		"in the image":      {oldKong(badgeEnabled) + user, "the plugin badge is not bundled", "built into the image"},
		"not enabled":       {kongWithMounts("", badgeMount, badgeVolume) + code + user, "refused: KongPlugin", "!luaPlugins"},
		"bundled names":     {oldKong("{name: KONG_PLUGINS, value: 'bundled, cors'}") + shopIngress("kong", ""), sameProxy},
		"fewer plugins":     {oldKong("{name: KONG_PLUGINS, value: cors}") + shopIngress("kong", ""), "enables only some plugins"},
		"patched plugin": {
			kongWithMounts("", "{name: code, mountPath: /opt/kong/plugins/cors}", badgeVolume) + code + shopIngress("kong", ""),
			"changes Kong's plugin cors", "!extraVolumes",
		},
	} {
		t.Run(name, func(t *testing.T) { expectReport(t, "kong --in-place --run-lua", c[0], c[1:]...) })
	}

	expectReport(t, "kong", mounted+code+user, "0 refused", "need the Lua code of namespace edge: ConfigMap badge")
}

func TestMigrateRunsLuaOnlyIfAsked(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users-file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	mounted := kongWithMounts(badgeEnabled, badgeMount, badgeVolume) + badgeUser("text: a")
	manifests := mounted + luaConfigMap("badge", fmt.Sprintf("os.remove(%q) %s", file, luaHandler), "")
	expectReport(t, "kong --in-place", manifests, "incomplete: KongPlugin shop/badge", "--run-lua", "served: Ingress", "configMap: badge", sameProxy)
	expectReport(t, "kong --in-place", mounted+luaConfigMap("badge", "require 'ffi' "+luaHandler, ""), "the plugin badge cannot run", "!configMap: badge")
	if _, err := os.Stat(file); err != nil {
		t.Errorf("the plugin ran without --run-lua: %v", err)
	}
	expectReport(t, "kong --in-place --run-lua", manifests, "served: KongPlugin shop/badge")
	if _, err := os.Stat(file); err == nil {
		t.Error("the plugin did not run with --run-lua")
	}
}

func TestMigrateWritesLuaOnlyToItsFolder(t *testing.T) {
	parent := t.TempDir()
	temporary := filepath.Join(parent, "tmp")
	if err := os.Mkdir(temporary, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", temporary)
	for depth := range 7 { // the last one would be in parent
		up := strings.Repeat("../", depth) + "out.lua"
		code := luaConfigMap("badge", luaHandler, fmt.Sprintf("%q: a", "../"+up))
		expectReport(t, "kong", kongWithMounts(badgeEnabled, badgeMount, badgeVolume)+code+badgeUser("text: a"), "cannot be a file in", "0 refused")
		name := fmt.Sprintf("{name: KONG_PLUGINS, value: 'bundled,%s'}", up)
		expectReport(t, "kong", kongWithMounts(name, "{name: code, mountPath: /opt/kong/plugins/"+up+"}", badgeVolume)+code+shopIngress("kong", ""),
			"is not a name")
	}
	if files, _ := filepath.Glob(parent + "/*/*"); len(files) > 0 {
		t.Errorf("the check left %v", files)
	}
	if files, _ := os.ReadDir(parent); len(files) != 1 {
		t.Errorf("the check wrote beside its folder: %v", files)
	}
}

func TestMigrateCarriesKongsReferencesInPlace(t *testing.T) {
	manifests := shopIngress("kong", "") + kongWithMounts(
		`{name: KONG_SSL_CERT, value: /etc/secrets/tls/tls.crt}, {name: KONG_SSL_CERT_KEY, value: /etc/secrets/tls/tls.key},
{name: KONG_LUA_SSL_TRUSTED_CERTIFICATE, value: "system,/etc/ca/ca.crt"}, {name: KONG_ERROR_TEMPLATE_HTML, value: /in/the/image.html},
{name: KONG_TRUSTED_IPS, valueFrom: {configMapKeyRef: {name: net, key: ips}}}, {name: TOKEN, valueFrom: {secretKeyRef: {name: token, key: a}}}, {name: PLAIN, value: hunter2}`,
		"{name: tls, mountPath: /etc/secrets/tls}, {name: ca, mountPath: /etc/ca}",
		"{name: tls, secret: {secretName: tls}}, {name: ca, configMap: {name: ca}}",
	)
	expectReport(t, "kong --in-place", manifests,
		"ssl_cert_key: /etc/secrets/tls/tls.key", "secretName: tls", "lua_ssl_trusted_certificate: system,/etc/ca/ca.crt",
		"controlPlane:\n    extraVolumeMounts:\n    - mountPath: /etc/ca",
		"name: SLUICE_TRUSTED_IPS", "name: TOKEN", "!TOKEN is not", "!the mount at", "KONG_ERROR_TEMPLATE_HTML is not", "PLAIN is not")
	expectReport(t, "kong", manifests, "KONG_SSL_CERT is not", "KONG_TRUSTED_IPS is not", "TOKEN is not", "the mount at /etc/ca", "!extraVolumes", "!extraEnv:")
}

func TestMigrateNeedsNoServicesOfKongItself(t *testing.T) {
	service := func(name string, port int) string {
		return manifest("v1", "Service", "namespace: edge, name: "+name, fmt.Sprintf("spec: {selector: {app: old}, ports: [{port: %d}]}", port))
	}
	rest := shopIngress("kong", "") + service("manager", 8002) + service("discovery", 8444) + service("admin", 8444)
	check := func(variables string, want ...string) {
		t.Helper()
		pods := strings.Replace(oldKong(variables), "{name: CONTROLLER_", "{name: CONTROLLER_KONG_ADMIN_SVC, value: edge/discovery}, {name: CONTROLLER_", 1)
		expectReport(t, "kong", pods+rest, want...)
	}
	check("", "!different: Service edge/manager", "!different: Service edge/discovery", "different: Service edge/admin")
	check("{name: KONG_DATABASE, value: postgres}", "different: Service edge/manager", "different: Service edge/discovery")
}

func TestMigrateReportsPlainRoutesThatKongServesOverTLS(t *testing.T) {
	const finding = "also serves it over TLS"
	plain := shopIngress("kong", "konghq.com/protocols: http")
	expectReport(t, "kong", oldKong("")+plain, "different: Ingress", finding)
	expectReport(t, "kong", oldKong("")+shopIngress("kong", "konghq.com/protocols: 'http,https'"), "!"+finding)
	expectReport(t, "kong", oldKong("{name: KONG_ROUTER_FLAVOR, value: expressions}")+plain, "!"+finding)
	expectReport(t, "kong", oldKong("{name: KONG_PROXY_LISTEN, value: '0.0.0.0:8000'}")+plain, "!"+finding)
}
