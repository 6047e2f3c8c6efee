package requesttransformer

import (
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/template"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// pairPattern matches an entry of the form "name:value".
const pairPattern = "^[^:]+:.*$"

func entriesField(name, match string, check func(v any) error) schema.Field {
	element := schema.Field{Type: schema.String, Match: match}
	if check != nil {
		element.Check = check
		element.CheckName = "entry"
	}
	return schema.ArrayOf(element).Named(name).AsRequired().Defaults([]any{})
}

// checkValue requires an entry with a name and a value.
func checkValue(v any) error {
	text, _ := v.(string)
	name, value := schema.SplitEntry(text)
	if value == "" {
		return fmt.Errorf("key '%s' has no value", name)
	}
	return template.Check(value)
}

// checkHeader requires a valid header name and a valid template.
func checkHeader(v any) error {
	if err := schema.HeaderEntry(false)(v); err != nil {
		return err
	}
	text, _ := v.(string)
	_, value := schema.SplitEntry(text)
	return template.Check(value)
}

// operationField returns the schema of one operation, such as add or rename, whose entries have the
// form "name:value".
func operationField(name, description string, header func(v any) error, more ...schema.Field) schema.Field {
	fields := append([]schema.Field{
		entriesField("body", "", checkValue),
		entriesField("headers", pairPattern, header),
		entriesField("querystring", "", checkValue),
	}, more...)
	return schema.RecordOf(fields...).Named(name).AsRequired().Described(description).
		ReachingWhen(schema.ReachEnvironment|schema.ReachAllTraffic, func(config schema.Object) bool { return template.RunsLua(config[name]) })
}

var pluginSchema = schema.Describe(requestTransformerDescriptions, &schema.Schema{
	Name:      "request-transformer",
	Normalize: template.CheckSize,
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		template.WithClaims(schema.PluginConfig(
			schema.HTTPMethod().Named("http_method").Described("Method of the upstream request. Unset keeps the client's."),
			schema.RecordOf(entriesField("body", "", nil), entriesField("headers", "", schema.HeaderEntry(false)), entriesField("querystring", "", nil)).
				Named("remove").AsRequired().Described("Names to remove."),
			operationField("rename", "Names to change, as old:new.", schema.HeaderEntry(true)),
			operationField("replace", "Values to set only if present, as name:value.", checkHeader,
				schema.Field{Name: "uri", Type: schema.String, Check: template.Check, CheckName: "template"}.
					Described(
						"Replaces the whole upstream path, including the service's path. Arguments after a ? precede the client's query, and replace those of the same names.",
					)),
			operationField("add", "Values to set only if absent, as name:value.", checkHeader),
			operationField("append", "Values to add alongside existing ones, as name:value.", checkHeader),
		)).With(schema.Public, "remove rename").With(schema.PublicName, "replace add append").With(schema.PublicURL, "replace.uri"),
	},
})

// entry is a name and the template of its value.
type entry struct {
	name  string
	value *template.Template
	index int // position in the config's list
}

// entryNames returns the names of the entries to remove. Like Kong, it ignores anything after a colon.
func entryNames(list []string) []string {
	out := make([]string, len(list))
	for i, text := range list {
		out[i], _ = schema.SplitEntry(text)
	}
	return out
}

// compileEntries parses "name:value" entries, skipping those without a value. It appends the
// expressions that need Lua to scripts.
func compileEntries(list []string, scripts *[]string) ([]entry, error) {
	var out []entry
	for i, text := range list {
		name, value := schema.SplitEntry(text)
		if value == "" {
			continue
		}
		t, err := template.Parse(value, scripts)
		if err != nil {
			return nil, err
		}
		out = append(out, entry{strings.TrimSpace(name), t, i})
	}
	return out, nil
}
