package declarative

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file describes the top level of a file as JSON Schema, for editors.
//
// The schema must accept every file that loads, as an editor reads it: alone, as YAML 1.2 and with its templates. So it
// checks names, types, allowed values and ranges, but requires almost nothing, because a field can come from another
// file, _info.defaults, _plugin_configs or a partial. The Admin API's stricter schemas, in package render, do not fit.

// WriteJSONSchema writes a JSON Schema of declarative files, with the defaults of a dialect. It uses draft 7, which
// editors support best, and their keywords doNotSuggest, errorMessage and patternErrorMessage.
func (s *Service) WriteJSONSchema(w io.Writer, d *dialect.Dialect) error {
	definitions := schema.Object{}
	for _, def := range s.kinds {
		definitions[def.Kind()] = s.entitySchema(def, d.Input(def.Schema, schema.Declare))
	}

	root := closedObject(s.topLevelProperties())
	root["$schema"] = "http://json-schema.org/draft-07/schema#"
	root["title"] = "Sluice declarative file"
	root["type"] = "object"
	root["definitions"] = definitions
	s.allowDefinedNames(root, definitions)

	text, err := schema.EncodeJSON(root)
	if err != nil {
		return fmt.Errorf("encode JSON Schema: %w", err)
	}
	var indented bytes.Buffer
	if err := json.Indent(&indented, append(text, '\n'), "", "  "); err != nil {
		return fmt.Errorf("indent JSON Schema: %w", err)
	}

	_, err = indented.WriteTo(w)
	return err
}

// allowDefinedNames lets the configs in a file with a list of definitions have any name. In other files, an unknown name
// is still a mistake. Draft 7 cannot see the root from below, so a second walk through the nested lists checks those.
func (s *Service) allowDefinedNames(root, definitions schema.Object) {
	const walk = "installed_plugins"
	properties, _ := schema.Get(definitions, "plugins.properties").(schema.Object)
	installed, _ := properties["name"].(schema.Object)
	properties["name"] = described(schema.Object{"anyOf": []any{installed, schema.Object{"type": "string"}}}, schema.GetString(installed, "description"))

	lists := schema.Object{"plugins": schema.Object{"items": schema.Object{"properties": schema.Object{"name": installed}}}}
	for _, f := range s.names["plugins"].Schema.Fields {
		if f.Type == schema.Foreign {
			lists[f.Reference] = schema.Object{"items": definitionOf(walk)}
		}
	}
	definitions[walk] = schema.Object{"properties": lists}

	var hasDefinitions []any
	for _, kind := range entity.DefinitionKinds {
		hasDefinitions = append(hasDefinitions, schema.Object{"required": []any{kind}})
	}
	root["if"] = schema.Object{"anyOf": hasDefinitions}
	root["else"] = definitionOf(walk)
}

func (s *Service) topLevelProperties() schema.Object {
	properties := schema.Object{}
	for _, name := range metaKeys {
		properties[name] = tolerated("Ignored, so that Kong's exports load.")
	}
	for _, name := range unsupportedLists {
		properties[name] = with(listSchema(false), tolerated("Not supported: the list must be empty."))
	}

	for _, def := range s.kinds {
		properties[def.Kind()] = listSchema(definitionOf(def.Kind()))
	}
	if s.names[kindCosts] != nil {
		properties[keyCostTable] = with(listSchema(definitionOf(kindCosts)), tolerated("The name of "+kindCosts+" in Kong's exports."))
	}

	maps.Copy(properties, commentProperties())
	maps.Copy(properties, schema.Object{
		"_format_version": schema.Object{
			"description": `Version of the file format: "3.0". Older versions are converted.`,
			"default":     versions[len(versions)-1],
			"anyOf":       []any{schema.Object{"enum": versions}, schema.Object{"type": []any{"number", "null", "string"}, "pattern": templatePattern}},
		},
		"_workspace": fieldSchema(schema.Field{Type: schema.String, Description: "Workspace of the entities. It is created if it is missing."}),
		"_transform": schema.Object{
			"description": "false means that passwords are already hashed, as in an export.",
			"examples":    []any{true, false},
		},
		"_plugin_configs": schema.Object{"description": "Named configs. A plugin picks one with _config."},
		"_info":           infoSchema(),
		"config":          with(schema.Object{"type": "string"}, tolerated("A whole document as text, as in a request to POST /config.")),
		keyPartialLinks:   with(listSchema(objectSchema()), tolerated("Links between plugins and partials, as in Kong's exports.")),
		keyCustomEntities: described(listSchema(s.customEntitySchema()), "Entities of plugins, as decK writes them."),
	})
	return properties
}

// commentProperties returns the keys that the top level and every entity may have.
func commentProperties() schema.Object {
	return schema.Object{
		"_comment": schema.Object{"description": "Ignored."},
		"_ignore":  schema.Object{"description": "Ignored. A place for YAML anchors."},
	}
}

// infoSchema describes _info, in which an unknown field is only a warning.
func infoSchema() schema.Object {
	flag := func(description string) schema.Object {
		return fieldSchema(schema.Field{Type: schema.Boolean, Description: description})
	}
	texts := func(description string) schema.Object {
		return fieldSchema(schema.ArrayOf(schema.Field{Type: schema.String}).Described(description))
	}

	lookup := schema.Object{}
	for _, kind := range lookupKinds {
		lookup[kind] = texts("Tags of the " + kind + " outside the file that it may refer to.")
	}
	defaults := schema.Object{}
	for _, name := range defaultsNames {
		defaults[name] = described(objectSchema(), "Fields for each "+name+" that does not set them.")
	}

	return openObject("Default fields, and tags that limit the file to a part of the workspace.", schema.Object{
		"select_tags":                     texts("Limits the file to the entities with all these tags, and adds the tags to its entities."),
		"default_lookup_tags":             openObject("Tags of the entities outside the file that it may refer to.", lookup),
		"defaults":                        openObject("Default fields by kind of entity.", defaults),
		"skip_consumers":                  flag("Leaves consumers and consumer groups as they are, with their credentials and plugins."),
		"consumer_group_policy_overrides": flag("Reads the plugins below a consumer group as its rate limit overrides."),
		"skip_hash_for_basic_auth":        flag("Reads basic-auth passwords as Kong's hashes."),
		"keep_existing_ids":               flag("Lets an existing entity keep its ID if the file has another one for it."),
		"force_ids":                       texts("IDs to which keep_existing_ids does not apply."),
	})
}

// customEntitySchema describes an entry of keyCustomEntities.
func (s *Service) customEntitySchema() schema.Object {
	kinds := slices.Sorted(maps.Keys(s.names))

	properties := commentProperties()
	properties["id"] = fieldSchema(schema.Field{Type: schema.String, Description: "Unique ID."})
	properties["type"] = fieldSchema(schema.OneOf(kinds...).Described("Kind of the entity."))
	properties["fields"] = described(objectSchema(), "Fields of the entity.")

	var cases []any
	for _, kind := range kinds {
		cases = append(cases, whenNamed("type", kind, schema.Object{"properties": schema.Object{"fields": definitionOf(kind)}}))
	}

	entry := with(objectSchema(), closedObject(properties))
	entry["allOf"] = cases
	return entry
}
