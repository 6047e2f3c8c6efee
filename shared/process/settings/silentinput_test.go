package settings_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

func TestHashSignInAFile(t *testing.T) {
	for line, refused := range map[string]bool{
		"pg_user = ab#cd":                     true,
		"pg_password = abcd#":                 true,
		"pg_password = #abcd":                 true,
		"alert_webhook_url = https://a.test#": true,
		`pg_user = ab\#cd`:                    false,
		"pg_password =   #fill this in":       false,
		"pg_password =   ## note":             false,
		"pg_user = ab # cd":                   false,
		"pg_user = ab\t#cd":                   false,
		"pg_password =      # as in Kong's":   false,
		"#pg_user = ab#cd":                    false,
		"log_level = warn#no level has one":   false,
		"pg_port = 5432#neither has a number": false,
		"db_cache_ttl = 0#has no effect":      false,
	} {
		_, err := load(t, settings.ControlPlane, []string{"KONG_PG_HOST=db", "KONG_PREFIX=" + t.TempDir()}, "-c", writeSettingsFile(t, line))
		if (err != nil) != refused || (refused && !strings.Contains(err.Error(), `write \#`)) {
			t.Errorf("%s: got %v, want a refusal: %v", line, err, refused)
		}
	}
}

// TestPrefixesAreEquivalent also covers the settings without a default: a value is obeyed or refused alike.
func TestPrefixesAreEquivalent(t *testing.T) {
	prefix := "--prefix=" + t.TempDir()
	for _, plane := range []settings.Plane{settings.ControlPlane, settings.DataPlane} {
		for _, k := range settings.Keys(plane) {
			if !k.Own || k.Name == "log_format" { // see the next test
				continue
			}
			outcome := func(variable string) string {
				s, err := load(t, plane, []string{variable + "=" + strings.Repeat("ab", 32)}, prefix)
				if err != nil {
					return "refused"
				}
				return fmt.Sprint("obeyed: ", s.Source(k.Name) == "environment "+variable)
			}
			name := strings.ToUpper(k.Name)
			if got, want := outcome("KONG_"+name), outcome("SLUICE_"+name); got != want {
				t.Errorf("KONG_%s is %s, but SLUICE_%[1]s is %s", name, got, want)
			}
		}
	}
}

func TestLogFormatOfAnNginxTemplateIsIgnored(t *testing.T) {
	for value, want := range map[string]string{"$remote_addr $status": "text", "combined": "text", "json": "json"} {
		s := mustLoad(t, settings.DataPlane, []string{"KONG_LOG_FORMAT=" + value})
		isIgnored := strings.Contains(fmt.Sprint(s.Warnings()), "KONG_LOG_FORMAT")
		if s.String("log_format") != want || isIgnored != (value != want) {
			t.Errorf("%s: log_format is %s with the warnings %q, want %s", value, s.String("log_format"), s.Warnings(), want)
		}
	}
}

func TestGlobalCAMayBeRepeatedInABlock(t *testing.T) {
	for _, block := range []string{"admin", "status", "http"} {
		name := "nginx_" + block + "_lua_ssl_trusted_certificate"
		for value, want := range map[string]string{"/ca.crt": "starts", "/other.crt": "stops"} {
			environ := []string{"KONG_STATUS_LISTEN=127.0.0.1:1", "KONG_LUA_SSL_TRUSTED_CERTIFICATE=/ca.crt", "KONG_" + strings.ToUpper(name) + "=" + value}
			if got := startupOutcome(t, settings.ControlPlane, name, environ); got != want {
				t.Errorf("%s = %s: %s, want %s", name, value, got, want)
			}
		}
	}
}

func TestPort443WithoutSSLGetsAWarning(t *testing.T) {
	for flag, want := range map[string]bool{
		"--proxy_listen=0.0.0.0:80, 0.0.0.0:443":     true,
		"--proxy_listen=[::]:443 http2":              true,
		"--proxy_listen=0.0.0.0:80, 0.0.0.0:443 ssl": false,
		"--stream_listen=0.0.0.0:443":                false,
	} {
		warnings := mustLoad(t, settings.DataPlane, nil, flag).Warnings()
		if got := slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, "add the flag ssl") }); got != want {
			t.Errorf("%s: the warnings are %q, want one about ssl: %v", flag, warnings, want)
		}
	}
}
