package migrate

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// staleFields names the fields of plugins that drop has removed.
type staleFields map[string]bool

// drop removes the members of a record that are not among its fields and hold nothing. Kong's tables keep a config as
// it was last written, with fields that Kong has since removed. One that has a value is left to be refused.
func (dropped staleFields) drop(path string, record *schema.Field, o schema.Object) {
	for name, value := range o {
		i := slices.IndexFunc(record.Fields, func(f schema.Field) bool { return f.Name == name })
		isShorthand := slices.ContainsFunc(record.Shorthands, func(s schema.Shorthand) bool { return s.Field.Name == name })
		list, isList := value.([]any)
		isUnset := value == nil || name == "functions" && isList && len(list) == 0 // Kong 2's default in pre-function
		if i < 0 && !isShorthand && isUnset {
			delete(o, name)
			dropped[path+"."+name] = true
		}
		if inner, ok := value.(schema.Object); ok && i >= 0 && record.Fields[i].Type == schema.Record {
			dropped.drop(path+"."+name, &record.Fields[i], inner)
		}
	}
}

// dropFromPlugin calls drop for the config of a plugin entity.
func (dropped staleFields) dropFromPlugin(plugins *schema.Schema, plugin schema.Object) {
	name := schema.GetString(plugin, "name")
	sub, known := plugins.Subschema(name)
	config, _ := plugin["config"].(schema.Object)
	if !known {
		return
	}
	for i := range sub.Fields {
		if f := &sub.Fields[i]; f.Name == "config" && f.Type == schema.Record {
			dropped.drop(name, f, config)
		}
	}
}

func (dropped staleFields) warnings() []string {
	if len(dropped) == 0 {
		return nil
	}
	return []string{"left out unknown fields without a value: " + strings.Join(slices.Sorted(maps.Keys(dropped)), ", ")}
}
