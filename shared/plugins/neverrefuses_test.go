package plugins_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

func TestOnlyPluginsWithoutDenialsNeverRefuse(t *testing.T) {
	t.Parallel()
	for _, p := range plugins.All {
		want := p.Role == pdk.RolePolicy && !p.OnlyRefuses && plugintest.Of(t, p.Name).NoDenials != ""
		if p.NeverRefuses != want {
			t.Errorf("%s: NeverRefuses = %t, want %t", p.Name, p.NeverRefuses, want)
		}
	}
}
