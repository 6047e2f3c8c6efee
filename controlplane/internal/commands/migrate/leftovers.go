package migrate

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// leftovers reads entities as Kong reads its tables. A row stays as it was last written, perhaps for an older schema
// or by a migration, and Kong adapts it to the current schema on each read, without validating it.
type leftovers struct {
	// version is Kong's version, or "" if unknown.
	version string
	// luaPlugins names the plugins that have the same schema.lua as in Kong.
	luaPlugins []string
	// dropped has the paths of the fields that were left out.
	dropped map[string]bool
	// cleaned has the entities that were changed, by entityKey. If it is nil, they are not collected.
	cleaned map[string]json.RawMessage
}

// clean removes the leftovers from an entity.
func (l *leftovers) clean(s *schema.Schema, o schema.Object) {
	if l.cleaned == nil || o["id"] == nil {
		l.cleanEntity(s, o)
		return
	}
	before := schema.Clone(o)
	l.cleanEntity(s, o)
	if !reflect.DeepEqual(before, o) {
		l.cleaned[entityKey(s.Name, o)], _ = schema.EncodeJSON(o) // it was decoded from JSON
	}
}

func (l *leftovers) cleanEntity(s *schema.Schema, o schema.Object) {
	l.cleanFields(s.Name, s.Fields, o)
	if s.Subschema == nil {
		return
	}
	name := schema.GetString(o, s.SubschemaKey)
	sub, known := s.Subschema(name)
	if !known {
		return
	}
	if config, ok := o["config"].(schema.Object); ok {
		l.upgradeConfig(name, config)
	}
	for i := range sub.Fields {
		if f := &sub.Fields[i]; f.Name == "config" && o["config"] != nil {
			o["config"] = l.cleanValue(name, f, o["config"])
		}
	}
}

func (l *leftovers) cleanFields(path string, fields []schema.Field, o schema.Object) {
	for i := range fields {
		f := &fields[i]
		value, given := o[f.Name]
		allowsEmpty := f.LenMin != nil && *f.LenMin == 0
		switch {
		case !given, f.Abstract:
		case value == nil && f.Required && !f.Auto:
			delete(o, f.Name) // so that the default applies
		case value == "" && f.Type == schema.String && !allowsEmpty:
			o[f.Name] = nil
		default:
			o[f.Name] = l.cleanValue(path+"."+f.Name, f, value)
		}
	}
}

// cleanValue returns a value without leftovers. Lua has one empty table for {} and [], so migrations swap the two.
func (l *leftovers) cleanValue(path string, f *schema.Field, value any) any {
	wantsList := f.Type == schema.Array || f.Type == schema.Set
	wantsObject := f.Type == schema.Record || f.Type == schema.Map
	list, _ := value.([]any)
	object, _ := value.(schema.Object)
	switch {
	case wantsList && isEmptyTable(value):
		return []any{}
	case wantsObject && isEmptyTable(value):
		return schema.Object{}
	case wantsList && f.Elements != nil:
		for i := range list {
			list[i] = l.cleanValue(path, f.Elements, list[i])
		}
	case f.Type == schema.Map && f.Values != nil:
		for key := range object {
			object[key] = l.cleanValue(path, f.Values, object[key])
		}
	case f.Type == schema.Record:
		l.dropUnknown(path, f, object)
		l.cleanFields(path, f.Fields, object)
	}

	return value
}

func isEmptyTable(value any) bool {
	switch value := value.(type) {
	case []any:
		return len(value) == 0
	case schema.Object:
		return len(value) == 0
	}
	return false
}

// dropUnknown removes the members of a record that have no effect in Kong: those that are null, and those that the
// schema of a Lua plugin lacks. Any other is left to be refused, because Kong may know it and deny requests by it.
func (l *leftovers) dropUnknown(path string, record *schema.Field, o schema.Object) {
	plugin, _, _ := strings.Cut(path, ".")
	for name, value := range o {
		isField := slices.ContainsFunc(record.Fields, func(f schema.Field) bool { return f.Name == name })
		isShorthand := slices.ContainsFunc(record.Shorthands, func(s schema.Shorthand) bool { return s.Field.Name == name })
		if isField || isShorthand {
			continue
		}
		if value == nil || slices.Contains(l.luaPlugins, plugin) {
			l.drop(path, o, name)
		}
	}
}

// drop removes a member of the record at a path, if the member is present.
func (l *leftovers) drop(path string, o schema.Object, name string) {
	if _, given := o[name]; given {
		delete(o, name)
		l.dropped[path+"."+name] = true
	}
}

func (l *leftovers) warnings() []string {
	if len(l.dropped) == 0 {
		return nil
	}
	return []string{"left out fields that have no effect in Kong: " + strings.Join(slices.Sorted(maps.Keys(l.dropped)), ", ")}
}
