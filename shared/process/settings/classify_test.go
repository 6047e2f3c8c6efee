package settings_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// startupOutcome returns the effect of the named setting on a plane's startup: "starts", "warns" or "stops".
func startupOutcome(t *testing.T, plane settings.Plane, name string, environ []string, args ...string) string {
	t.Helper()
	s, err := load(t, plane, environ, args...)
	if problems, ok := errors.AsType[*settings.Error](err); ok && problems.Problems[0].Key == name {
		return "stops"
	} else if err != nil {
		return err.Error()
	}
	for _, w := range s.Warnings() {
		if strings.HasPrefix(w, name+": ") {
			return "warns"
		}
	}
	return "starts"
}

func TestClassification(t *testing.T) {
	for _, test := range []struct{ name, value, control, data string }{
		{"admin_api_uri", "http://a", "starts", "starts"},
		{"dns_valid_ttl", "NONE", "starts", "starts"},
		{"nginx_proxy_set", "$a b", "starts", "starts"},
		{"ssl", "on", "starts", "starts"},
		{"pg_ssl_verify", "on", "starts", "starts"},
		{"nginx_main_env", "TOKEN; env OTHER", "starts", "starts"},
		{"nginx_events_worker_connections", "4096", "starts", "starts"},
		{"nginx_http_proxy_buffers", "16 16k", "starts", "starts"},
		{"nginx_http_limit_req_zone", "$binary_remote_addr zone=a:1m rate=1r/s", "starts", "starts"},
		{"nginx_http_map", "$a $b { default 0; }", "starts", "starts"},
		{"nginx_admin_auth_basic", "off", "starts", "starts"},
		{"cluster_ocsp", "off", "starts", "starts"},
		{"lua_ssl_protocols", "TLSv1.1 TLSv1.2 TLSv1.3", "starts", "starts"},
		{"nginx_sproxy_limit_conn", "a 1", "starts", "starts"}, // stream_listen is off

		{"nginx_http_brotli", "on", "warns", "warns"},
		{"nginx_http_proxy_intercept_errors", "on", "starts", "warns"},
		{"nginx_location_proxy_set_header", "A b", "starts", "warns"},
		{"nginx_upstream_keepalive", "60", "starts", "warns"},
		{"keyring_enabled", "on", "warns", "starts"},
		{"lua_ssl_verify_depth", "3", "warns", "warns"},
		{"route_match_calculation", "other", "starts", "warns"},

		{"nginx_admin_auth_basic", "realm", "stops", "starts"},
		{"nginx_status_auth_request", "/auth", "stops", "stops"},
		{"nginx_http_limit_req", "zone=a", "stops", "stops"},
		{"nginx_http_proxy_ssl_name", "pinned.test", "starts", "stops"},
		{"nginx_proxy_ssl_ocsp", "on", "starts", "stops"},
		{"nginx_proxy_ssl_ciphers", "HIGH", "starts", "stops"},
		{"nginx_http_proxy_ssl_crl", "/a.crl", "starts", "stops"},
		{"nginx_http_lua_ssl_trusted_certificate", "/a.crt", "stops", "stops"},
		{"nginx_http_grpc_ssl_verify", "on", "starts", "starts"},
		{"nginx_http_grpc_ssl_verify", "off", "starts", "warns"},
		{"nginx_proxy_modsecurity", "on", "starts", "stops"},
		{"nginx_proxy_never_heard_of", "1", "starts", "stops"},
		{"nginx_main_deny", "all", "stops", "stops"},
		{"nginx_wasm_tls_trusted_certificate", "/a.crt", "starts", "stops"},
		{"cluster_ocsp", "optional", "stops", "starts"},
		{"admin_gui_auth", "basic-auth", "stops", "starts"},
		{"lua_ssl_protocols", "TLSv1.3", "stops", "stops"},
		{"route_validation_strategy", "path", "stops", "starts"},
		{"untrusted_lua", "strict", "stops", "stops"},
		{"enforce_rbac", "both", "stops", "starts"},
		{"vaults", "off", "starts", "stops"},

		// Supported directives with invalid values.
		{"nginx_admin_deny", "10.0.0.0/33", "stops", "starts"},
		{"nginx_proxy_allow", "10.0.0.1, 10.0.0.2", "starts", "stops"},
		{"nginx_http_add_header", "A two words", "stops", "stops"},
		{"nginx_proxy_add_header", "Content-Length 1", "starts", "stops"},
		{"nginx_proxy_proxy_next_upstream", "error http_501", "starts", "stops"},
		{"nginx_status_ssl_verify_client", "yes", "stops", "stops"},
		{"nginx_admin_include", "/not/there.conf", "stops", "starts"},
		{"nginx_proxy_include", "not-there/*.conf", "starts", "stops"},
	} {
		file, variable := writeSettingsFile(t, test.name+" = "+test.value), []string{"KONG_" + strings.ToUpper(test.name) + "=" + test.value}
		for plane, want := range map[settings.Plane]string{settings.ControlPlane: test.control, settings.DataPlane: test.data} {
			if inFile, inEnv := startupOutcome(t, plane, test.name, nil, "-c", file),
				startupOutcome(t, plane, test.name, variable); inFile != want || inEnv != want {
				t.Errorf("%s = %s: the %s %s with a file and %s with a variable, want: %s", test.name, test.value, plane, inFile, inEnv, want)
			}
			if got := startupOutcome(t, plane, test.name, []string{"SLUICE_" + strings.TrimPrefix(variable[0], "KONG_")}); got != want {
				t.Errorf("%s = %s: the %s %s with a SLUICE_ variable, want: %s", test.name, test.value, plane, got, want)
			}

			if want != "stops" {
				continue
			}
			for _, args := range [][]string{{"--ignore_settings", "other, " + test.name}, {"kong", "health"}, {"migrate"}} {
				if got := startupOutcome(t, plane, test.name, variable, args...); got != "warns" {
					t.Errorf("%s with %v: the %s %s, want a warning", test.name, args, plane, got)
				}
			}
		}
	}
}

func TestIncludedDirectivesAreClassified(t *testing.T) {
	include := func(text string) string { return "include " + writeSettingsFile(t, text) + ";" }
	cycle := writeSettingsFile(t, "")
	if err := os.WriteFile(cycle, []byte("include "+cycle+";"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct{ text, name, want string }{
		{"location /a { location /a/b {" + include(include("add_header A b;")) + "} }", "nginx_http_location", "warns"},
		{"location /a {" + include(include("deny all;")) + "}", "nginx_http_location", "stops"},
		{"location /a { include missing.conf; }", "nginx_http_location", "stops"},
		{"location /a { include " + cycle + "; }", "nginx_http_location", "stops"},
		{"server { listen 9542;" + include("deny all;") + "}", "nginx_http_server", "warns"},
		{"server { listen 9542;" + include("listen 8443;") + "}", "nginx_http_server", "stops"},
		{"location /x { deny all; }", "nginx_http_location", "stops"},
		{"location = /health { access_log off; add_header A b; return 200 ok; }", "nginx_http_location", "warns"},
		{"location /a { root /srv; location /a/old { return 301 /new; } }", "nginx_http_location", "warns"},
		{"location /status { stub_status; allow ::1; deny all; } location @e { return 500; }", "nginx_http_location", "warns"},
		{"location = /50x.html { internal; root /srv; }", "nginx_http_location", "warns"},
		{"location /a { root /srv; location /a/b { return 404; } }", "nginx_http_location", "stops"},
		{"location / { return 301 https://$host$request_uri; }", "nginx_http_location", "stops"},
		{"location /a { if ($arg_a) { return 302 /login; } }", "nginx_http_location", "stops"},
		{"location /admin { return 302 /login; }", "nginx_http_location", "stops"},
		{"location = / { return 302 /app; }", "nginx_http_location", "warns"},
		{"location = /a { internal; }", "nginx_http_location", "stops"},
		{`if ($host = a) { return 403; }`, "nginx_http_if", "stops"},
		{"access_by_lua_block { ngx.exit(403) }", "nginx_http_access_by_lua_block", "stops"},
		{"server { listen 9542; location / { deny all; } }", "nginx_http_server", "warns"},
		{"server { listen [::]:8443 ssl; server_name a; return 403; }", "nginx_http_server", "stops"},
		{"sendfile on\ndeny all;", "nginx_http_sendfile", "stops"},
		{"allow ::1; } deny all;", "nginx_http_include", "stops"},
		{"ssl_verify_depth 1; ssl_verify_depth 2;", "nginx_http_ssl_verify_depth", "stops"},
		{"expires 1d;", "nginx_http_expires", "warns"},
		{"upstream u { server a:1; } geo $g { default 0; }", "nginx_http_upstream", "starts"},
	} {
		environ := []string{"KONG_NGINX_HTTP_INCLUDE=" + writeSettingsFile(t, test.text)}
		if got := startupOutcome(t, settings.DataPlane, test.name, environ); got != test.want {
			t.Errorf("%s: %s, want: %s", test.text, got, test.want)
		}
		for _, listed := range []string{test.name, "KONG_NGINX_HTTP_INCLUDE"} {
			if _, err := load(t, settings.DataPlane, environ, "--ignore_settings", listed); err != nil {
				t.Errorf("%s with ignore_settings = %s: %v", test.text, listed, err)
			}
		}
	}

	// A setting's value can contain another directive after a semicolon. That directive is classified
	// even if the setting belongs to the other plane.
	environ := []string{"KONG_NGINX_HTTP_CLIENT_MAX_BODY_SIZE=1m; auth_basic realm"}
	if got := startupOutcome(t, settings.ControlPlane, "nginx_http_auth_basic", environ); got != "stops" {
		t.Errorf("a directive behind a value: %s", got)
	}
}

// Both planes start with the settings that are typical of Kong's Helm chart and Compose file.
func TestKongDeploymentsStart(t *testing.T) {
	common := `database=off nginx_daemon=off nginx_worker_processes=2 prefix=/kong_prefix/ router_flavor=traditional kic=on anonymous_reports=off
		admin_access_log=/dev/stdout admin_error_log=/dev/stderr admin_gui_access_log=/dev/stdout admin_gui_error_log=/dev/stderr
		portal_api_access_log=/dev/stdout portal_api_error_log=/dev/stderr proxy_access_log=/dev/stdout proxy_error_log=/dev/stderr
		proxy_stream_error_log=/dev/stderr status_access_log=off status_error_log=/dev/stderr cluster_listen=off stream_listen=off
		admin_api_uri=http://admin.test cluster_telemetry_listen=off smtp_mock=on pg_host=db pg_port=5432 pg_user=kong pg_database=kong
		vitals=off portal=off keyring_enabled=off license_data={} lua_package_path=/opt/?.lua;; port_maps=80:8000`
	enterprise := ` enforce_rbac=on admin_gui_auth=basic-auth admin_gui_auth_conf={} admin_gui_session_conf={} admin_gui_ssl_cert=/a admin_gui_ssl_cert_key=/a
		portal_gui_ssl_cert=/a portal_api_ssl_cert_key=/a nginx_admin_ssl_verify_client=on nginx_admin_ssl_client_certificate=/ca.crt`
	for text, ownWarnings := range map[string]int{common: 0, common + enterprise: 1} {
		var environ []string
		var file strings.Builder
		for pair := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(pair, "=")
			environ = append(environ, "KONG_"+strings.ToUpper(name)+"="+value)
			file.WriteString(pair + "\n")
		}
		for _, o := range []settings.Options{{Environ: environ, Files: []string{}}, {Files: []string{writeSettingsFile(t, file.String())}}} {
			control, data, err := settings.LoadSingle(o)
			if err != nil {
				t.Fatal(err)
			}
			if len(control.Warnings()) != 1+ownWarnings || len(data.Warnings()) != 1 || data.Warnings()[0] != control.Warnings()[ownWarnings] {
				t.Errorf("warnings:\n%q\n%q", control.Warnings(), data.Warnings())
			}
		}
	}
}

func TestIgnoreSettingsKeepsRestrictions(t *testing.T) {
	s := mustLoad(t, settings.ControlPlane, []string{
		"KONG_ENFORCE_RBAC=both",
		"SLUICE_IGNORE_SETTINGS=enforce_rbac,nginx_admin_deny",
		"KONG_NGINX_ADMIN_DENY=all",
	})
	if !s.Bool("enforce_rbac") || len(s.Server(settings.AdminServer).Access) != 1 || len(s.Warnings()) != 2 {
		t.Errorf("enforce_rbac = %v, warnings: %q", s.Bool("enforce_rbac"), s.Warnings())
	}
}

// Up to 0.8.0, a node started with this directive only if ignore_settings listed it, and never read its file.
func TestIgnoredPluginCAsStayIgnored(t *testing.T) {
	const name = "nginx_proxy_lua_ssl_trusted_certificate"
	include := writeSettingsFile(t, "lua_ssl_trusted_certificate /absent.crt;")

	for _, args := range [][]string{
		{"--" + name + "=/absent.crt", "--ignore_settings=" + name},
		{"--" + name + "=/absent.crt", "--ignore_settings=lua_ssl_trusted_certificate"},
		{"--nginx_location_lua_ssl_trusted_certificate=/absent.crt", "--ignore_settings=nginx_location_lua_ssl_trusted_certificate"},
		{"--nginx_proxy_include=" + include, "--ignore_settings=" + name},
		{"--nginx_proxy_include=" + include, "--ignore_settings=nginx_proxy_include"},
	} {
		s := mustLoad(t, settings.DataPlane, nil, args...)
		if w := s.Warnings(); s.IsSet(name) || len(w) != 1 || !strings.Contains(w[0], "skipped because ignore_settings lists it") {
			t.Errorf("%q: IsSet() = %t with the warnings %q, want false and one warning that it is skipped", args, s.IsSet(name), w)
		}
	}
}

func TestRepeatedLineIsReported(t *testing.T) {
	s := mustLoad(t, settings.DataPlane, nil, "-c", writeSettingsFile(t, "nginx_proxy_deny = ::1\nnginx_proxy_deny = ::2\n"))
	if w := s.Warnings(); len(w) != 1 || !strings.Contains(w[0], "first; deny second") {
		t.Errorf("warnings: %q", w)
	}
}

func TestEverySettingUnderBothPrefixes(t *testing.T) {
	for _, plane := range []settings.Plane{settings.ControlPlane, settings.DataPlane} {
		for _, k := range settings.Keys(plane) {
			if k.Default == "" || strings.ContainsAny(k.Name, "<*") {
				continue
			}
			name := strings.ToUpper(k.Name)
			for variable, value := range map[string]string{name: k.Default, name + "_FILE": writeSettingsFile(t, k.Default)} {
				for _, prefix := range []string{"KONG_", "SLUICE_"} {
					s := mustLoad(t, plane, []string{prefix + variable + "=" + value})
					if got := s.Source(k.Name); got != "environment "+prefix+variable {
						t.Errorf("with %s%s, the setting is from %s", prefix, variable, got)
					}
				}
			}
		}
	}
}
