package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kong/go-kong/kong"
)

// Kong lacks the record dns. However a file spells it, a second sync changes nothing, and neither does a sync of the dump.
func TestDeckKnowsTheDefaultsOfARecordThatKongLacks(t *testing.T) {
	t.Parallel()
	const file = `{_format_version: "3.0", plugins: [{name: acme, enabled: false, config: {account_email: a@b.co, api_uri: "http://127.0.0.1:9", %s}}]}`
	const server = `rfc2136: {server: "127.0.0.1:9", tsig_key_name: key, tsig_secret: YQ==}`
	configs := []string{
		`domains: [a.test]`,
		`dns: {provider: rfc2136, ` + server + `}`,
		`dns: {provider: rfc2136, propagation_timeout: 120, propagation_delay: 0, resolvers: null, cloudflare: null, ` + server + `}`,
		`dns: {provider: cloudflare, cloudflare: {api_token: t}}, profile: shortlived`,
		`dns: {provider: route53, route53: {hosted_zone_id: Z1}}`,
		`domains: [b.test]`,
	}

	for _, at := range []struct{ version, workspace string }{{"3.9", ""}, {"3.9", "team"}, {"3.15", ""}} {
		c := newCluster(t, 0, "--kong_version", at.version)
		c.must("POST", "/workspaces", object{"name": "team"}, 201)
		d := newDeck(t, c.base)
		client, err := kong.NewClient(&c.base, kong.HTTPClientWithHeaders(nil, http.Header{"User-Agent": {"decK/v1.65.0"}}))
		if err != nil {
			t.Fatal(err)
		}
		client.SetWorkspace(at.workspace)
		d.client = client

		for _, config := range configs {
			content := fmt.Sprintf(file, config)
			if got := d.sync(content); got.Created+got.Updated != 1 {
				t.Errorf("%v, %s: the first sync did %+v, want one change", at, config, got)
			}
			if got := d.sync(content); got != (syncCounts{}) {
				t.Errorf("%v, %s: the second sync did %+v, want nothing", at, config, got)
			}

			dump := d.dump()
			if got := d.sync(dump); got != (syncCounts{}) {
				t.Errorf("%v, %s: the sync of the dump did %+v, want nothing", at, config, got)
			}
			if strings.Contains(dump, "profile:") != strings.Contains(config, "profile:") {
				t.Errorf("%v, %s: got the dump %s, want a profile only if it is set", at, config, dump)
			}
			if at.version == "3.15" { // it always shows dns
				continue
			}

			if got, want := strings.Contains(dump, "dns:"), strings.HasPrefix(config, "dns:"); got != want {
				t.Errorf("%v, %s: the dump has dns = %t, want %t", at, config, got, want)
			}
			if strings.Contains(string(c.get("/schemas/plugins/acme").body), `"dns"`) {
				t.Errorf("%v, %s: another client is shown dns", at, config)
			}
		}
	}
}
