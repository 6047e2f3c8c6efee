package plugins_test

import (
	"cmp"
	"net"
	"testing"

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
