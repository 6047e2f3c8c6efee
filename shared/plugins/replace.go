package plugins

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// IsReserved reports whether open-source Kong has a plugin with the name. Operators may use any other
// name already, so a custom plugin replaces a bundled one that has it.
func IsReserved(name string) bool { return pluginset.IsReserved(name) }

// yields reports whether a custom plugin may take the name of p, which is nil if the name is free.
func yields(p *pdk.Plugin) bool {
	return p == nil || (slices.Contains(All, p) && !IsReserved(p.Name))
}

// warnOfShadowed reports an installed plugin that does not run because winner has its name.
func warnOfShadowed(log hclog.Logger, winner *pdk.Plugin, ignored string) {
	hint := "to run it, install it under another name"
	if yields(winner) {
		hint = "to run it, add its name to the plugins setting"
	}
	log.Warn("an installed plugin is ignored, because another plugin has its name", "plugin", winner.Name, "ignored", ignored, "hint", hint)
}

// refusingForeignConfigs returns a copy of p that rejects a config in which more than half of the fields are
// unknown. Such a config was validated for another plugin with the same name, either before p replaced that plugin
// or on a control plane with different plugins. Fewer unknown fields may come from another version of p.
func refusingForeignConfigs(p *pdk.Plugin) *pdk.Plugin {
	guarded := *p
	guarded.Build = func(env pdk.Env, config json.RawMessage) (pdk.Phases, error) {
		given, err := storedFields(p.Schema, config)
		if err != nil {
			return pdk.Phases{}, fmt.Errorf("decode config: %w", err)
		}

		var unknown []string
		for name := range given {
			if !slices.ContainsFunc(p.Schema.Field("config").Fields, func(f schema.Field) bool { return f.Name == name }) {
				unknown = append(unknown, name)
			}
		}
		if 2*len(unknown) > len(given) {
			return pdk.Phases{}, schema.Violate("config."+slices.Min(unknown),
				"unknown field: the config is for another plugin named "+p.Name+"; install the same one on all nodes, or replace the config")
		}
		return p.Build(env, config)
	}

	return &guarded
}

// storedFields decodes a config without the defaults that [pdk.Plugin.Instantiate] adds to any config.
func storedFields(s *schema.Schema, config json.RawMessage) (schema.Object, error) {
	empty, err := s.CompleteConfig([]byte("{}"))
	if err != nil {
		return nil, err
	}
	added, err := schema.DecodeObject(empty)
	if err != nil {
		return nil, err
	}
	fields, err := schema.DecodeObject(config)
	maps.DeleteFunc(fields, func(name string, v any) bool { return reflect.DeepEqual(v, added[name]) })
	return fields, err
}
