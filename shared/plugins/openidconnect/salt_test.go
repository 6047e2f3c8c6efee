package openidconnect_test

import (
	"testing"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect"
)

// Nodes of every version get the same salt, and so share the cluster cache.
func TestDefaultSaltDoesNotReachNodes(t *testing.T) {
	p := newProvider(t)
	for members, want := range map[string]string{
		``: "", `"cache_tokens_salt":null`: "", `"cache_tokens_salt":"sluice"`: "", `"cache_tokens_salt":"own"`: "own",
	} {
		stored := must(pdktest.Config(openidconnect.Plugin, p.config(members)))
		served := must(openidconnect.Plugin.Schema.CompleteConfig(stored))
		if got := gjson.GetBytes(served, "cache_tokens_salt").Str; got != want {
			t.Errorf("{%s}: a node gets the salt %q, want %q", members, got, want)
		}
	}
}

func TestSessionOutlivesTheSalt(t *testing.T) {
	p := newProvider(t)
	jar := cookieJar{}
	p.gateway(``).withCookies(jar).login(200, home)
	p.gateway(`"cache_tokens_salt":"own"`).withCookies(jar).expect(200, home)
}
