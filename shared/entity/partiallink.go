package entity

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// FindPartial returns the stored form of the partial that a link names, or nil.
type FindPartial func(id, name string) (schema.Object, error)

// LinkPartials resolves a plugin's links to partials before the plugin is passed to Process. It does
// not modify its arguments.
//
// linked is a copy of the input in which each link has its ID, name and path, and the partials' values
// are copied into the config. base is the stored plugin; for an Update, the values of its previous
// partials are removed.
func (k *Kinds) LinkPartials(in schema.Object, op schema.Op, stored schema.Object, find FindPartial) (linked, base schema.Object, err error) {
	var kept schema.Object // the stored plugin, for an Update
	if op == schema.Update {
		kept = stored
	}
	if in["partials"] == nil && kept["partials"] == nil {
		return in, stored, nil
	}

	given, replaced := in["partials"]
	if !replaced {
		given = kept["partials"]
	}
	plugins := k.ByKind("plugins").Schema
	if why := plugins.Partial(schema.Object{"partials": given}); why != nil {
		return nil, nil, (&schema.Violation{Fields: why}).Bounded()
	}

	linked = schema.Clone(in)
	base = stored
	if kept["partials"] != nil {
		kept = k.withoutPartials(kept)
		base = kept
	}
	linked["partials"] = nil

	name := cmp.Or(schema.GetString(in, "name"), schema.GetString(kept, "name"))
	plugin, known := plugins.Subschema(name)
	links, _ := given.([]any)
	disabled := in["enabled"] == false || kept["enabled"] == false
	refusedByName := !known && !disabled
	if len(links) == 0 || refusedByName {
		return linked, base, nil
	}

	slot, ok := k.PartialSlot(name)
	if !known || !ok || slot.recordField(plugin) == nil {
		return nil, nil, schema.Violate("partials", "plugin '"+name+"' does not take partials")
	}
	links, configs, err := slot.resolveLinks(links, find)
	if err != nil {
		return nil, nil, err
	}
	linked["partials"] = links

	if slot.isList() {
		k.appendConfigs(slot, linked, kept, configs)
		return linked, base, nil
	}

	// Reject values that conflict with the partial only for POST and PATCH. A PUT body or declarative
	// file may be an export that still has the partial's old values.
	strict := op == schema.Insert || op == schema.Update
	return linked, base, slot.copyPartialConfig(plugin, linked, k.partialFields(slot), configs[0], strict)
}

// resolveLinks returns links with id, name and path, and the configs of their partials.
func (s PartialSlot) resolveLinks(given []any, find FindPartial) (links []any, configs []schema.Object, err error) {
	for i, v := range given {
		link, _ := v.(schema.Object)
		id := schema.GetString(link, "id")
		name := schema.GetString(link, "name")
		partial, err := find(id, name)
		why := ""
		switch {
		case err != nil:
			return nil, nil, err
		case id == "" && name == "":
			why = "expected the id or name of a partial"
		case partial == nil:
			why = "partial '" + cmp.Or(id, name) + "' does not exist"
		case partial["type"] != s.Type:
			why = fmt.Sprintf("expected a partial of type %s, not %v", s.Type, partial["type"])
		case link["path"] != nil && link["path"] != s.Path:
			why = "path must be " + s.Path
		case i > 0 && !s.isList():
			why = "only one partial can fill " + s.Path
		}

		if why != "" {
			return nil, nil, &schema.Violation{Fields: schema.Object{"partials": append(make([]any, i), schema.Shorten(why))}}
		}

		config, _ := partial["config"].(schema.Object)
		links = append(links, schema.Object{"id": partial["id"], "name": partial["name"], "path": s.Path})
		configs = append(configs, config)
	}

	return links, configs, nil
}

// partialFields returns the fields that a partial in the slot sets.
func (k *Kinds) partialFields(s PartialSlot) []schema.Field {
	if sub, ok := k.ByKind("partials").Schema.Subschema(s.Type); ok {
		return sub.Field("config").Fields
	}
	return nil
}

// multiTargetFields are the fields of a model partial that apply only to plugins with several targets.
var multiTargetFields = []string{"weight", "description", "metadata"}

// copyPartialConfig copies a partial's config into the slot of the plugin in. If strict is set, it rejects inline
// values that differ from both the partial's value and the default.
func (s PartialSlot) copyPartialConfig(plugin *schema.Schema, in schema.Object, fields []schema.Field, config schema.Object, strict bool) error {
	record := s.recordField(plugin)
	values := recordAt(in, s.pathParts())
	for _, f := range fields {
		if findMemberField(record, f.Name) == nil && slices.Contains(multiTargetFields, f.Name) {
			continue
		}

		v, set := config[f.Name]
		// Deprecated spellings, such as config.redis_host, are the same field.
		inline := extractShorthandValues(&schema.Field{Fields: plugin.Fields}, in, append(s.pathParts(), f.Name))
		inline = append(inline, values[f.Name])
		if strict && slices.ContainsFunc(inline, func(given any) bool { return conflictsWithPartial(&f, given, v) }) {
			return schema.Violate(s.Path+"."+f.Name, "is set by a partial: change the partial, or remove it from partials")
		}

		delete(values, f.Name)
		if set {
			values[f.Name] = v
		}
	}

	for _, shorthand := range record.Shorthands {
		if !strict && shorthand.Expand != nil {
			delete(values, shorthand.Field.Name)
		}
	}
	return nil
}

// extractShorthandValues removes the deprecated shorthands of a path from o, and returns their values.
func extractShorthandValues(record *schema.Field, o schema.Object, path []string) (values []any) {
	for ; record != nil && len(path) > 0; path = path[1:] {
		for _, s := range record.Shorthands {
			if d := cmp.Or(s.Deprecation, s.Field.Deprecation); d != nil && len(d.ReplacedWith) > 0 && slices.Equal(d.ReplacedWith[0].Path, path) {
				values = append(values, expandedValue(&s, o[s.Field.Name], path))
				delete(o, s.Field.Name)
			}
		}
		record = findMemberField(record, path[0])
		o, _ = o[path[0]].(schema.Object)
	}
	return values
}

// expandedValue returns what the value of a shorthand means for the field at path.
func expandedValue(s *schema.Shorthand, v any, path []string) any {
	if s.Expand == nil {
		return v
	}
	fields, err := s.Expand(v)
	if err != nil {
		return v
	}
	return schema.Get(fields, strings.Join(path, "."))
}

// conflictsWithPartial reports whether an inline value is not null, not the field's default, and not
// the partial's value.
func conflictsWithPartial(f *schema.Field, given, partial any) bool {
	if members, ok := given.(schema.Object); ok && f.Type == schema.Record {
		want, _ := partial.(schema.Object)
		return slices.ContainsFunc(f.Fields, func(m schema.Field) bool { return conflictsWithPartial(&m, members[m.Name], want[m.Name]) })
	}
	return given != nil && !reflect.DeepEqual(given, partial) && fmt.Sprint(given) != fmt.Sprint(f.Default)
}

// appendConfigs appends the partials' configs to the plugin's list at the slot. It first drops elements
// that equal one of these configs, because they are copies left by an export.
func (k *Kinds) appendConfigs(s PartialSlot, in, kept schema.Object, configs []schema.Object) {
	parent, name := s.listParentAndName(in)
	given, ok := parent[name]
	if !ok && kept != nil {
		before, _ := s.listParentAndName(schema.Clone(kept))
		given = before[name]
	}

	list, ok := given.([]any)
	wrongType := !ok && given != nil
	if wrongType || len(list) > schema.MaxRecords {
		return // Process refuses it
	}

	list = slices.DeleteFunc(list, func(e any) bool {
		o, err := k.ByKind("partials").Schema.Process(schema.Object{"type": s.Type, "config": e}, schema.Insert, nil)
		return err == nil && slices.ContainsFunc(configs, func(c schema.Object) bool { return reflect.DeepEqual(o["config"], c) })
	})

	for _, config := range configs {
		list = append(list, config)
	}
	parent[name] = list
}

// withoutPartials returns a copy of a stored plugin without the values that were copied from its
// partials.
func (k *Kinds) withoutPartials(stored schema.Object) schema.Object {
	out := schema.Clone(partialSlots(k.PartialSlot).withoutPartialElements(stored))
	if slot, ok := k.PartialSlot(schema.GetString(stored, "name")); ok && !slot.isList() {
		fields := &schema.Field{Fields: k.partialFields(slot)}
		maps.DeleteFunc(recordAt(out, slot.pathParts()), func(name string, _ any) bool { return findMemberField(fields, name) != nil })
	}
	return out
}

// withoutPartialElements returns a stored plugin without the list elements that come from partials.
// Responses omit these, because a client would write them back as the plugin's own.
func (s partialSlots) withoutPartialElements(stored schema.Object) schema.Object {
	slot, _ := s(schema.GetString(stored, "name"))
	if !slot.isList() {
		return stored
	}
	out := schema.Clone(stored)
	parent, name := slot.listParentAndName(out)
	links, _ := out["partials"].([]any)
	list, _ := parent[name].([]any)
	parent[name] = nil
	if len(list) > len(links) {
		parent[name] = list[:len(list)-len(links)]
	}
	return out
}

// listParentAndName returns the record that holds the slot's list, and the list's name.
func (s PartialSlot) listParentAndName(plugin schema.Object) (schema.Object, string) {
	steps := s.pathParts()
	return recordAt(plugin, steps[:len(steps)-1]), steps[len(steps)-1]
}

// recordAt returns the record at a path, creating it if it is absent. A value of another type is left
// for Process to reject.
func recordAt(o schema.Object, path []string) schema.Object {
	for _, name := range path {
		next, ok := o[name].(schema.Object)
		if !ok {
			next = (schema.Object{})
			if o[name] == nil {
				o[name] = next
			}
		}
		o = next
	}
	return o
}
