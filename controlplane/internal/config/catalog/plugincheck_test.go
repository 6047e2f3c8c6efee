package catalog_test

import (
	"errors"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestLoadCheckLeavesOnlyVaultValuesToDataPlanes(t *testing.T) {
	const reference = "{vault://env/password}"
	badPassword := schema.Violate("config.redis.password", "unusable")
	badPort := schema.Violate("config.redis.port", "unusable")

	for _, c := range []struct {
		name, password            string
		buildError                error
		disabled, custom, refused bool
	}{
		{name: "literal", password: "p", buildError: badPassword, refused: true},
		{name: "disabled", password: "p", buildError: badPassword, disabled: true},
		{name: "reference", password: reference, buildError: badPassword},
		{name: "beside a reference", password: reference, buildError: badPort, refused: true},
		{name: "unnamed field", password: reference, buildError: errors.New("unusable")},
		{name: "custom with a literal", password: "p", buildError: badPort, custom: true, refused: true},
		{name: "custom with a reference", password: reference, buildError: badPort, custom: true},
	} {
		p := *plugins.Bundled().ByName("rate-limiting")
		p.Build = pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) { return pdk.Phases{}, c.buildError })
		if c.custom {
			p.Schema = &schema.Schema{Name: p.Name, Fields: p.Schema.Fields}
		}

		check := catalog.PluginLoadCheck(nil)
		config := schema.Object{"redis": schema.Object{"password": c.password, "port": 1}}
		err := check(plugins.NewRegistry([]*pdk.Plugin{&p}).Set, schema.Object{"name": p.Name, "enabled": !c.disabled, "config": config})
		if (err != nil) != c.refused {
			t.Errorf("%s: got %v, want refused %t", c.name, err, c.refused)
		}
		if got, want := catalog.IsBesideReference(err), c.refused && c.password == reference; got != want {
			t.Errorf("%s: IsBesideReference = %t, want %t", c.name, got, want)
		}
	}
}
