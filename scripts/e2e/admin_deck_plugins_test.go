package e2e

import (
	"cmp"
	"encoding/json"
	"net"
	"net/http"
	"testing"

	"github.com/kong/go-kong/kong"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// deckRemedies holds the fields that the manual tells decK's users to set, by plugin.
var deckRemedies = map[string]plugintest.JSON{
	"datadog":               `{"metrics": [{"name": "latency", "stat_type": "timer"}]}`,
	"statsd":                `{"metrics": [{"name": "latency", "stat_type": "timer"}]}`,
	"oauth2":                `{"provision_key": "key"}`,
	"openid-connect":        `{"cache_tokens_salt": "sluice"}`,
	"response-ratelimiting": `{"limits": {"sms": {"second": null, "minute": 5, "hour": null, "day": null, "month": null, "year": null}}}`,
}

// For each plugin's example and cases, a second sync changes nothing, and neither does a sync of the dump.
func TestDeckSyncsEveryPluginOnce(t *testing.T) {
	t.Parallel()
	files := filesWithEveryPlugin(t)
	for _, version := range []string{"3.9", "3.15"} {
		c := newCluster(t, 0, "--kong_version", version)
		client, err := kong.NewClient(&c.base, kong.HTTPClientWithHeaders(nil, http.Header{"User-Agent": {"decK/v1.65.0"}}))
		if err != nil {
			t.Fatal(err)
		}
		d := &deck{t: t, client: client}

		for i, file := range files {
			if got := d.sync(file); i == 0 && int(got.Created) != len(plugins.All) {
				t.Errorf("%s: the first sync did %+v, want %d plugins created", version, got, len(plugins.All))
			}
			if got := d.sync(file); got != (syncCounts{}) {
				t.Errorf("%s, file %d: the second sync did %+v, want nothing", version, i, got)
			}
			if got := d.sync(d.dump()); got != (syncCounts{}) {
				t.Errorf("%s, file %d: the sync of the dump did %+v, want nothing", version, i, got)
			}
		}
	}
}

// filesWithEveryPlugin returns a file with every plugin's example, one with its first case, and so on.
// The plugins are disabled, because examples name outside hosts.
func filesWithEveryPlugin(t *testing.T) []string {
	t.Helper()
	fixture := plugintest.NewFixture(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9})
	lists := map[int][]object{}
	for _, p := range plugins.All {
		manifest := plugintest.Of(t, p.Name)
		texts := []plugintest.JSON{manifest.Example}
		for _, c := range manifest.Cases {
			texts = append(texts, c.Config)
		}

		for i, text := range texts {
			config := object{}
			for _, part := range []plugintest.JSON{text, deckRemedies[p.Name]} {
				if err := json.Unmarshal([]byte(fixture.Expand(cmp.Or(part, "{}"))), &config); err != nil {
					t.Fatal(err)
				}
			}
			lists[i] = append(lists[i], object{"name": p.Name, "enabled": false, "config": config})
		}
	}

	files := make([]string, len(lists))
	for i, list := range lists {
		text, err := json.Marshal(object{"_format_version": "3.0", "plugins": list})
		if err != nil {
			t.Fatal(err)
		}
		files[i] = string(text)
	}
	return files
}
