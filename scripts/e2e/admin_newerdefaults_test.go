package e2e

import (
	"strings"
	"testing"
)

// Kong 3.15's default values are accepted but not stored, so the next dump is still valid for Kong 3.9.
// A target's failover is stored only if it is given.
func TestNewerKongDefaultsAreNotStored(t *testing.T) {
	t.Parallel()
	const file = `
_format_version: "3.0"
partials: []
custom_plugins: []
ai_models: []
services:
- {name: s, host: u, tls_sans: {dnsnames: [], uris: []}}
upstreams:
- name: u
  sticky_sessions_cookie_path: /
  targets: [{target: "127.0.0.1:1"}]
plugins:
- {name: cors, partials: []}
`
	c := newCluster(t, 0)
	c.must("POST", "/config", file, 201, yamlContent)
	d := newDeck(t, c.base)
	d.sync(file)
	dumps := d.dump() + c.get("/config").text("config")
	for _, field := range []string{"partials", "tls_sans", "sticky", "failover"} {
		if strings.Contains(dumps, field) {
			t.Errorf("%s is in\n%s", field, dumps)
		}
	}
	c.expectBadRequest("POST", "/config", `{"_format_version":"3.0","ai_models":[{}]}`, "not supported by Sluice")

	const jwk = `{"kid":"k","kty":"OKP","crv":"Ed25519","x":"AAAA","x5t":"abc"}`
	c.expectBadRequest("POST", "/keys", object{"kid": "k", "jwk": jwk, "x5t": "other"}, "x5t")
	if got := c.must("POST", "/keys", object{"kid": "k", "jwk": jwk, "x5t": "abc"}, 201).text("x5t"); got != "abc" {
		t.Errorf("x5t is %q", got)
	}
}
