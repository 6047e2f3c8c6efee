package declarative

import (
	"maps"
	"regexp"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file describes what flattener.addEntity reads as JSON Schema.

// entitySchema describes an entity with its children. declared is its schema in the gateway's dialect.
func (s *Service) entitySchema(def *entity.Def, declared *schema.Schema) schema.Object {
	properties := recordProperties(declared.Fields, declared.Shorthands)
	maps.Copy(properties, commentProperties())
	maps.Copy(properties, fileOnlyProperties(def))
	s.addChildProperties(def, properties)

	out := with(objectSchema(), closedObject(properties))
	if names := s.subschemaNames(def); len(names) > 0 {
		out["required"] = []any{declared.SubschemaKey}
		out["allOf"] = addSubschemas(declared, names, properties)
	}
	return out
}

// fileOnlyProperties returns the keys of an entity that are neither fields of its schema nor children.
func fileOnlyProperties(def *entity.Def) schema.Object {
	properties := schema.Object{}
	if def.Schema.TTL {
		properties["ttl"] = fieldSchema(schema.Field{Type: schema.Integer, Description: "Seconds until the entity expires; 0 means never."})
		properties[schema.ExpiresAt] = fieldSchema(schema.Field{Type: schema.Number, Description: "Expiry time, in Unix seconds."})
	}

	const exported = "Ignored, so that Kong Enterprise's exports load."
	switch def.Kind() {
	case "consumers":
		properties["username_lower"] = tolerated(exported)
		properties["type"] = tolerated(exported)
	case "plugins":
		properties["model"] = tolerated(exported)
		properties["_config"] = fieldSchema(schema.Field{
			Type:        schema.String,
			Description: "Name of an entry in _plugin_configs. The plugin's own config overrides single fields.",
		})
	}
	return properties
}

// addChildProperties adds the lists that can be nested in an entity.
func (s *Service) addChildProperties(def *entity.Def, properties schema.Object) {
	for _, child := range s.kinds {
		if nested, ok := membershipList(def, child.Kind()); ok {
			properties[nested.key] = membersSchema(nested)
		}
		if foreignField(child, def) == "" {
			continue
		}

		forms := []any{definitionOf(child.Kind())}
		if def.Kind() == "consumer_groups" && child.Kind() == "plugins" && s.names[kindOverrides] != nil {
			forms = append(forms, definitionOf(kindOverrides))
		}
		if child.Schema.EndpointKey != "" {
			forms = append(forms, schema.Object{"type": "string"}) // only the name
		}

		list := listSchema(anyOf(forms))
		if f := def.Schema.Field(child.Kind()); f != nil { // such as a certificate's snis
			properties[f.Name] = described(schema.Object{"anyOf": []any{list, fieldSchema(*f)}}, f.Description)
		} else {
			properties[child.Kind()] = described(list, "The "+child.Kind()+" that belong to this entity.")
		}
	}

	if nested, ok := membershipList(def, "groups"); ok {
		properties[nested.key] = membersSchema(nested)
	}
}

func membersSchema(nested nestedMembers) schema.Object {
	member := schema.Object{"type": []any{"string", "object"}}
	return described(listSchema(member), "Group memberships. Each is a "+nested.name+", or an object with id or "+nested.name+".")
}

// subschemaNames returns the values of the field that selects an entity's config, such as a plugin's name.
func (s *Service) subschemaNames(def *entity.Def) []string {
	switch def.Kind() {
	case "plugins":
		return s.o.Plugins.Names()
	case "vaults":
		return entity.VaultNames()
	case "partials":
		return []string{entity.PartialRedisCE, entity.PartialRedisEE, entity.PartialModel}
	}
	return nil
}

// addSubschemas limits an entity's properties to the names that have a subschema, and returns a condition for each.
func addSubschemas(declared *schema.Schema, names []string, properties schema.Object) (cases []any) {
	key := *declared.Field(declared.SubschemaKey)
	key.OneOf = nil
	key.OneOfExtra = nil

	for _, name := range names {
		sub, ok := declared.Subschema(name)
		if !ok {
			continue
		}
		key.OneOf = append(key.OneOf, name)

		own := recordProperties(sub.Fields, sub.Shorthands)
		if config := sub.Field("config"); config != nil && config.Hints != nil && config.Description == "" {
			described(own["config"].(schema.Object), config.Hints.Summary)
		}
		cases = append(cases, whenNamed(key.Name, name, schema.Object{"properties": own}))

		for _, shorthand := range sub.Shorthands {
			properties[shorthand.Field.Name] = schema.Object{"doNotSuggest": true}
		}
	}

	// A plugin that Sluice lacks loads while it is disabled.
	var lacking []string
	for _, name := range slices.Sorted(maps.Keys(declared.SubschemaErrors)) {
		if _, installed := declared.Subschema(name); !installed {
			lacking = append(lacking, name)
			key.UnsupportedValues = append(key.UnsupportedValues, name)
		}
	}
	if len(lacking) > 0 {
		cases = append(cases, whenMatches(key.Name, exactPattern(lacking), disabledSchema()))
	}

	properties[key.Name] = fieldSchema(key)
	return cases
}

func disabledSchema() schema.Object {
	const message = "Sluice does not have this plugin, so it needs enabled: false."

	enabled := schema.Object{"not": schema.Object{"const": true}}
	return schema.Object{"required": []any{"enabled"}, "properties": schema.Object{"enabled": enabled}, "errorMessage": message}
}

// whenNamed applies a schema to the objects whose key has the value name. It does not use const, which
// yaml-language-server matches as a prefix while it completes: rate-limiting would get the fields of rate-limiting-advanced.
func whenNamed(key, name string, then schema.Object) schema.Object {
	return whenMatches(key, "^"+regexp.QuoteMeta(name)+"$", then)
}

func whenMatches(key, pattern string, then schema.Object) schema.Object {
	value := schema.Object{"type": "string", "pattern": pattern}
	condition := schema.Object{"type": "object", "required": []any{key}, "properties": schema.Object{key: value}}
	return schema.Object{"if": condition, "then": then}
}

func definitionOf(kind string) schema.Object {
	return schema.Object{"$ref": "#/definitions/" + kind}
}
