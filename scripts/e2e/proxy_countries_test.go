package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// One node's file is truncated, and another node has no setting. Neither skips the rule, and each is a problem.
func TestCountriesWithBadData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := writeCountries(t, dir, "192.0.2.0/24", "FR")
	accessLog := filepath.Join(dir, "access.log")
	pluginLog := filepath.Join(dir, "plugin.log")
	french := headers{"X-Real-IP", "192.0.2.1"}

	c := newCluster(t, 0)
	n := c.addNode("--trusted_ips=127.0.0.1", "--geoip_database="+path,
		"--nginx_http_log_format=geo 'country=$sluice_country,$geoip2_country_code'", "--proxy_access_log="+accessLog+" geo")
	unset := c.addNode()
	c.addService("shop", newEcho(t, "backend").URL, "/shop")
	c.must("POST", "/plugins", object{"name": "file-log", "config": object{"path": pluginLog}}, 201)
	c.must("POST", "/routes/shop/plugins", object{"name": "geo-restriction", "config": object{"deny": []string{"FR"}}}, 201, waitForAll)

	n.must("GET", "/shop", nil, 200)
	n.must("GET", "/shop", nil, 403, french)
	unset.must("GET", "/shop", nil, 503)

	if err := os.Truncate(path, 100); err != nil {
		t.Fatal(err)
	}
	eventually(t, 2*time.Minute, func() error {
		accessLines, _ := os.ReadFile(accessLog)
		pluginLines, _ := os.ReadFile(pluginLog)
		seen := string(slices.Concat(accessLines, pluginLines, c.get("/clustering/problems").body))
		for _, want := range []string{
			"country=FR,FR", `"sluice_country":"FR"`, "it is not set, but a config of geo-restriction needs it", "the last good data stays in use: read " + path,
		} {
			if !strings.Contains(seen, want) {
				return fmt.Errorf("the logs and problems lack %s: %s", want, seen)
			}
		}
		return nil
	})
	n.must("GET", "/shop", nil, 200)
	n.must("GET", "/shop", nil, 403, french)
}
