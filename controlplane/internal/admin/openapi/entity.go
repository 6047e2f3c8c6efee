package openapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/render"
)

// Name suffixes of a kind's request schemas. The response schema has no suffix.
const (
	suffixNew    = ".new"
	suffixChange = ".change"
	// suffixReplace is like suffixNew, but the path may give the entity's name.
	suffixReplace = ".replace"
)

// Stored describes a field of an entity in a response.
func Stored(f *schema.Field) Schema { return adapt(render.Property(f, render.Answer), render.Answer) }

// StoredEntity describes an entity that has no subschemas in a response.
func StoredEntity(def *entity.Def) Schema {
	return adapt(render.JSONSchema(def.Schema, render.Answer), render.Answer)
}

// Input describes a request body that must have the required fields of s.
func Input(s *schema.Schema) Schema { return adapt(render.JSONSchema(s, render.Whole), render.Whole) }

// PartialInput describes a request body that may omit any field of s.
func PartialInput(s *schema.Schema) Schema {
	return adapt(render.JSONSchema(s, render.Partial), render.Partial)
}

// addKindSchemas adds the response and request schemas of a kind.
func (a *API) addKindSchemas(def *entity.Def) {
	forms := map[string]render.Form{"": render.Answer, suffixNew: render.Whole, suffixChange: render.Partial}
	if requiresEndpointKey(def) {
		forms[suffixReplace] = render.Whole
	}

	for suffix, form := range forms {
		base := render.JSONSchema(a.inDialect(def.Schema, form), form)
		if form != render.Answer {
			a.addReferenceKeys(base, def)
		}
		if def.Schema.TTL {
			propertiesOf(base)["ttl"] = Schema{
				"type": []any{"integer", "null"}, "minimum": 0, "maximum": 100_000_000, "description": "Seconds until the entity expires.",
			}
		}
		if form == render.Answer && def.Kind() == kindFilterChains { // a stored chain may name a filter that is no longer installed
			base = rewrite(base, func(s Schema) { delete(s, "enum") })
		}
		if suffix == suffixReplace {
			setRequired(base, def.Schema.EndpointKey, false)
		}

		variants := a.Variants(def)
		if len(variants) == 0 || form == render.Partial {
			a.addSchema(def.Kind()+suffix, adapt(base, form))
			continue
		}

		var one []any
		mapping := Schema{}
		for _, v := range variants {
			name := def.Kind() + "." + v.Name + suffix
			a.addSchema(name, adapt(a.withSubschema(base, def, a.inDialect(v, form), form), form))
			one = append(one, ref("schemas/"+name))
			mapping[v.Name] = "#/components/schemas/" + name
		}
		if def.Kind() == kindPlugins {
			one = append(one, a.addDefinedPlugin(base, mapping, suffix, form))
		}
		a.addSchema(def.Kind()+suffix, Schema{"oneOf": one, "discriminator": Schema{"propertyName": def.Schema.SubschemaKey, "mapping": mapping}})
	}
}

// addDefinedPlugin adds the schema of a config whose plugin the configuration defines, and returns a reference to it.
// installed has the names of all other plugins as its keys.
func (a *API) addDefinedPlugin(base, installed Schema, suffix string, form render.Form) Schema {
	out := adapt(schema.Clone(base), form) // first, as it would drop "not" from a response
	propertiesOf(out)["name"] = Schema{"type": "string", "not": Schema{"enum": slices.Sorted(maps.Keys(installed))}}
	propertiesOf(out)["config"] = Schema{"type": "object", "description": "The fields are those of /schemas/plugins/{name}."}

	name := "defined_plugin" + suffix
	a.addSchema(name, out)
	return ref("schemas/" + name)
}

// inDialect returns the schema of the bodies of a form in the Kong version that the API presents.
func (a *API) inDialect(s *schema.Schema, form render.Form) *schema.Schema {
	if form == render.Answer {
		return a.Dialect.Output(s)
	}
	return a.Dialect.Published(s)
}

func requiresEndpointKey(def *entity.Def) bool {
	key := def.Schema.Field(def.Schema.EndpointKey)
	return key != nil && key.Required && !key.Auto
}

// withSubschema returns a copy of base whose fields are overridden by a subschema, such as a plugin's.
func (a *API) withSubschema(base Schema, def *entity.Def, subschema *schema.Schema, form render.Form) Schema {
	out := schema.Clone(base)
	for i := range subschema.Fields {
		f := &subschema.Fields[i]
		propertiesOf(out)[f.Name] = render.Property(f, form)
	}
	propertiesOf(out)[def.Schema.SubschemaKey] = Schema{"type": "string", "const": subschema.Name}

	if slot, found := a.Kinds.PartialSlot(subschema.Name); found && def.Kind() == kindPlugins {
		leaveToPartial(out, slot, form)
	}

	config, _ := propertiesOf(out)["config"].(Schema)
	if form == render.Whole && requiredOf(config) != nil {
		setRequired(out, "config", true)
	}
	return out
}

// leaveToPartial makes the part of a plugin's config that a partial can fill optional.
func leaveToPartial(plugin Schema, slot entity.PartialSlot, form render.Form) {
	path, isList := strings.CutSuffix(slot.Path, "[]")
	steps := strings.Split(path, ".")
	name := steps[len(steps)-1]

	parent := plugin
	for _, step := range steps[:len(steps)-1] {
		parent, _ = propertiesOf(parent)[step].(Schema)
	}
	filled, found := propertiesOf(parent)[name].(Schema)
	if !found {
		return
	}

	switch {
	case isList:
		propertiesOf(parent)[name] = Nullable(filled)
		setRequired(parent, name, form == render.Answer)
	case form == render.Whole:
		propertiesOf(parent)[name] = rewrite(filled, func(s Schema) { delete(s, "required") })
	}
}

// addReferenceKeys adds the unique fields by which a foreign field can refer to an entity, besides its id.
func (a *API) addReferenceKeys(object Schema, def *entity.Def) {
	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		target := a.Kinds.ByKind(f.Reference)
		property, _ := propertiesOf(object)[f.Name].(Schema)
		keys := propertiesOf(property)
		if f.Type != schema.Foreign || target == nil || keys == nil {
			continue
		}

		for j := range target.Schema.Fields {
			if u := &target.Schema.Fields[j]; u.Unique && u.Type == schema.String {
				keys[u.Name] = String
			}
		}
	}
}

// valueConstraints do not hold in responses, where secrets may be masked and an earlier release may have stored the value.
var valueConstraints = []string{
	"minLength", "maxLength", "pattern", "format", "allOf", "not", "minimum", "maximum", "exclusiveMinimum",
	"minItems", "maxItems", "uniqueItems", "contains", "minProperties", "maxProperties", "propertyNames",
}

// adapt rewrites the JSON Schema of an entity so that client generators derive the right types from it.
func adapt(s Schema, form render.Form) Schema {
	return rewrite(s, func(s Schema) {
		if form == render.Answer {
			maps.DeleteFunc(s, func(keyword string, _ any) bool { return slices.Contains(valueConstraints, keyword) })
			return
		}

		describeDefault(s)
		properties := propertiesOf(s)
		if properties == nil {
			return
		}

		for _, name := range requiredOf(s) {
			properties[name.(string)] = withoutNull(properties[name.(string)].(Schema))
		}
		if s["anyOf"] != nil {
			typeAlternatives(s)
		}
	})
}

// describeDefault moves a default into the description. openapi-typescript would make the field required.
func describeDefault(s Schema) {
	value, found := s["default"]
	if !found {
		return
	}
	delete(s, "default")
	s["x-default"] = value

	if text, err := schema.EncodeJSON(value); err == nil {
		description, _ := s["description"].(string)
		s["description"] = strings.TrimSpace(description + " Default: " + string(text) + ".")
	}
}

// typeAlternatives rewrites the choice between required fields and a shorthand, such as a service's host and url.
// Generators read an anyOf beside properties, or one whose alternatives have no types, as any value.
func typeAlternatives(object Schema) {
	var alternatives []Schema
	for _, alternative := range object["anyOf"].([]any) {
		members := Members{}
		for _, name := range requiredOf(alternative.(Schema)) {
			members[name.(string)] = withoutNull(propertiesOf(object)[name.(string)].(Schema))
		}
		alternatives = append(alternatives, Open(members))
	}

	delete(object, "anyOf")
	object["allOf"] = []any{Either(alternatives...)}
}

// withoutNull returns the schema of a field that must not be null.
func withoutNull(s Schema) Schema {
	out := maps.Clone(s)
	if types, nullable := s["type"].([]any); nullable {
		out["type"] = types[0]
	}
	if values, found := s["enum"].([]any); found {
		out["enum"] = slices.DeleteFunc(slices.Clone(values), func(v any) bool { return v == nil })
	}
	if alternatives, found := s["anyOf"].([]any); found {
		out["anyOf"] = slices.DeleteFunc(slices.Clone(alternatives), func(v any) bool { return v.(Schema)["type"] == "null" })
	}
	return out
}
