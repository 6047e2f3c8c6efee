package plugins_test

import (
	"cmp"
	"net"
	"regexp"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

func TestManifestsHaveValidConfigs(t *testing.T) {
	fixture := plugintest.NewFixture(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}) // nothing connects to it
	for _, p := range plugins.All {
		t.Run(p.Name, func(t *testing.T) {
			m := plugintest.Of(t, p.Name)
			if (len(m.Cases) == 0) == (m.NoCases == "") {
				t.Error("the manifest needs either cases or no_cases")
			}
			if _, err := pdktest.Config(p, fixture.Expand(cmp.Or(m.Form, "{}"))); err != nil {
				t.Errorf("form: %v", err)
			}
			for i, c := range m.Cases {
				if _, err := pdktest.Config(p, fixture.Expand(c.Config)); err != nil {
					t.Errorf("cases[%d]: %v", i, err)
				}
			}
		})
	}
}

// The tests that pair plugins with other features cover only what the manifests declare.
func TestManifestsDeclareWhatRolesNeed(t *testing.T) {
	// No role tells a cache or limiter from other plugins, but its name or summary does.
	cache := regexp.MustCompile(`(?i)\bcaches?\b`)
	limiter := regexp.MustCompile(`(?i)rate.?limit|\blimits\b|quota`)
	for _, p := range plugins.All {
		m := plugintest.Of(t, p.Name)
		about := p.Name + " " + p.Schema.Field("config").Hints.Summary
		apart := len(m.Logins) > 0 && m.Logins[0].Cached != "together" && m.Logins[0].Counted != "together"
		for what, missing := range map[string]bool{
			"logins, the first of which keeps users apart": p.Role == pdk.RoleAuthentication && !apart,
			"a login with claims":                          p.Traits.VerifiesTokens && m.Logins[0].Claims == nil,
			"denials or no_denials":                        p.Role != pdk.RoleOptional && len(m.Denials)+len(m.Logins) == 0 && m.NoDenials == "",
			"cache or not_per_caller":                      cache.MatchString(about) && m.Cache == nil && m.NotPerCaller == "",
			"limiter or not_per_caller":                    limiter.MatchString(about) && m.Limiter == nil && m.NotPerCaller == "",
		} {
			if missing {
				t.Errorf("the manifest of %s needs %s", p.Name, what)
			}
		}
	}
}

func TestEveryManifestHasAPlugin(t *testing.T) {
	all, err := plugintest.Load()
	if err != nil {
		t.Fatal(err)
	}
	for name := range all {
		if plugins.Bundled().ByName(name) == nil {
			t.Errorf("%s has a manifest, but no line in plugins.All", name)
		}
	}
}
