package catalog

import (
	"github.com/sluice-gateway/sluice/shared/lua"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// PluginLoadCheck returns an Options.Check that checks whether a data plane could load a plugin config, by
// instantiating the plugin.
func PluginLoadCheck(registry *plugins.Registry, luaPool *lua.Pool) func(schema.Object) error {
	return func(o schema.Object) error {
		name, _ := o["name"].(string)
		p := registry.ByName(name)
		config, ok := o["config"].(schema.Object)
		if p == nil || !ok {
			return nil
		}
		if o["log_only"] == true {
			if err := p.CheckLogOnly(); err != nil {
				return schema.Violate("log_only", err.Error())
			}
		}
		hasReferences := false
		p.Schema.ReplaceReferences(schema.Object{"config": config}, func(reference string) string {
			hasReferences = true
			return reference
		})
		if hasReferences {
			return nil // only data planes can resolve vault references
		}
		raw, err := schema.EncodeJSON(config)
		if err != nil {
			return err
		}
		_, err = p.Instantiate(pdk.ValidatingEnv(nil, luaPool), raw)
		return err
	}
}
