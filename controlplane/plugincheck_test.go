package controlplane

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestOnlyStoredMistakesAreTolerated(t *testing.T) {
	const (
		plugin = `{"name":"forward-auth","config":{"url":"http://a","headers":{"a":"{vault://env/a}"},`
		stored = plugin + `"mode":"opa","method":"GET"}}`
	)
	p := &pluginCheck{build: catalog.PluginLoadCheck(nil), stored: [][]byte{[]byte(stored)}}
	for body, want := range map[string]bool{stored: true, plugin + `"path_spelling":"decoded"}}`: false} {
		o, err := schema.DecodeObject([]byte(body))
		if err != nil {
			t.Fatal(err)
		}
		if err := p.check(plugins.Bundled().Set, o); (err == nil) != want {
			t.Errorf("check(%s) = %v, want accepted = %t", body, err, want)
		}
	}
}
