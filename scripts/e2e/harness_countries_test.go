package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// writeCountries writes a database in which one network has a country, and returns its path.
func writeCountries(t *testing.T, dir, cidr, code string) string {
	t.Helper()
	content, err := plugintest.CountryDatabase(maps.All(map[string]string{cidr: code}))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "countries.mmdb")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
