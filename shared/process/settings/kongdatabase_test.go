package settings_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

func TestDatabaseSelection(t *testing.T) {
	const on = "SLUICE_USE_KONG_DATABASE=on "
	const db = "postgres://kong@db:5432/kong?connect_timeout=5&sslmode=disable"
	empty := t.TempDir()
	stored := "SLUICE_PREFIX=" + filepath.Dir(createFile(t, t.TempDir(), settings.StoreFile)) + " "
	for _, c := range []struct{ environ, url, unused string }{
		{"", "", ""},
		{on, "postgres://kong@127.0.0.1:5432/kong?connect_timeout=5&sslmode=disable", ""},
		{
			on + "KONG_PG_HOST=::1 KONG_PG_PORT=1 KONG_PG_PASSWORD={vault://env/p} P=a@b KONG_PG_TIMEOUT=1 KONG_PG_SSL=on KONG_PG_SSL_VERIFY=on",
			"postgres://kong:a%40b@[::1]:1/kong?connect_timeout=1&sslmode=verify-full", "",
		},
		{on + "KONG_PG_HOST=/run/pg KONG_PG_SSL_VERIFY=on", "postgres://kong@/kong?connect_timeout=5&host=%2Frun%2Fpg&port=5432&sslmode=disable", ""},
		{on + "KONG_PG_HOST=db KONG_DATABASE=off", "", ""},
		{on + "KONG_PG_HOST=db SLUICE_STORE_URL=postgres://other", "postgres://other", ""},
		{"KONG_PG_HOST=db KONG_DATABASE=off", "", ""},
		{"KONG_PG_HOST=db SLUICE_USE_KONG_DATABASE=off", "", ""},
		{"KONG_PG_HOST= KONG_PG_PORT=tcp://10.0.0.1:5432", "", ""},
		{"KONG_DATABASE=postgres", "", ""},
		{"KONG_PG_HOST=db", db, ""},
		{"KONG_DATABASE=postgres KONG_PG_HOST=db KONG_DECLARATIVE_CONFIG=kong.yml", db, ""},
		{"KONG_PG_HOST=db KONG_DECLARATIVE_CONFIG=kong.yml", "", ""},
		{"KONG_PG_PASSWORD=p", "postgres://kong:p@127.0.0.1:5432/kong?connect_timeout=5&sslmode=disable", ""},
		{stored + "KONG_PG_HOST=db", "", "ignored KONG_PG_HOST: the configuration is stored in a file"},
		{stored + "KONG_PG_PORT=x KONG_PG_PASSWORD_FILE=/absent KONG_PG_USER={vault://aws/user}", "", "KONG_PG_PASSWORD_FILE, KONG_PG_PORT, KONG_PG_USER"},
		{stored + "KONG_USE_KONG_DATABASE=on KONG_PG_HOST=db", db, ""},
		{"KONG_STORE_URL=postgres://other", "postgres://other", ""},
	} {
		environ := append(strings.Fields(c.environ), "KONG_PREFIX="+empty)
		single, _, err := settings.LoadSingle(settings.Options{Environ: environ, Files: []string{}})
		if err != nil {
			t.Fatalf("%s: %v", c.environ, err)
		}

		for _, s := range []*settings.Settings{single, mustLoad(t, settings.ControlPlane, environ)} {
			if got := s.String("store_url"); got != c.url {
				t.Errorf("%s: store_url = %q, want %q", c.environ, got, c.url)
			}
			if got := s.UnusedDatabase(); !strings.Contains(got, c.unused) || (got == "") != (c.unused == "") {
				t.Errorf("%s: UnusedDatabase() = %q, want %q in it", c.environ, got, c.unused)
			}
			if s.UsesKongDatabase() && (!s.IsSet("database") || len(s.Warnings()) > 0) {
				t.Errorf("%s: database is from %s with the warnings %q, want it implied and none", c.environ, s.Source("database"), s.Warnings())
			}
		}

		if data := mustLoad(t, settings.DataPlane, environ); data.UsesKongDatabase() || data.UnusedDatabase() != "" {
			t.Errorf("%s: a data plane has a database", c.environ)
		}
	}
}

func TestKongDatabaseSettingsAreValidatedWhenUsed(t *testing.T) {
	for variable, name := range map[string]string{"KONG_PG_PORT=x": "pg_port", "KONG_PG_PASSWORD_FILE=/absent": "pg_password", "KONG_PG_SSL=maybe": "pg_ssl"} {
		_, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Environ: []string{"SLUICE_USE_KONG_DATABASE=on", variable}, Files: []string{}})
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("Load with %s = %v, want an error that names %s", variable, err, name)
		}
	}
}

func TestKongFileSelectsItsDatabase(t *testing.T) {
	for text, want := range map[string]bool{"pg_host = db": true, "pg_password = kong": true, "pg_host =": false, "#pg_host = db": false} {
		s := mustLoad(t, settings.ControlPlane, nil, "--prefix", t.TempDir(), "-c", writeSettingsFile(t, text))
		if got := s.UsesKongDatabase(); got != want {
			t.Errorf("%q: UsesKongDatabase() = %t, want %t", text, got, want)
		}
	}
}

func TestStartupFileImpliesNoDatabase(t *testing.T) {
	for environ, want := range map[string]string{
		"":                                  "postgres",
		"KONG_DECLARATIVE_CONFIG=":          "postgres",
		"KONG_DECLARATIVE_CONFIG=kong.yml":  "off",
		"KONG_DECLARATIVE_CONFIG_STRING={}": "off",
		"KONG_DECLARATIVE_CONFIG=kong.yml KONG_DATABASE=postgres":      "postgres",
		"KONG_DECLARATIVE_CONFIG=kong.yml SLUICE_USE_KONG_DATABASE=on": "postgres",
	} {
		s := mustLoad(t, settings.ControlPlane, strings.Fields(environ))
		if got := s.String("database"); got != want || s.ImpliesNoDatabase() != (want == "off") {
			t.Errorf("%s: database = %s, implied = %t, want %s", environ, got, s.ImpliesNoDatabase(), want)
		}
	}
}
