package requesttransformer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// pairPattern matches an entry of the form "name:value".
const pairPattern = "^[^:]+:.*$"

func entriesField(name, match string, check func(v any) error) schema.Field {
	element := schema.Field{Type: schema.String, Match: match}
	if check != nil {
		element.Check, element.CheckName = check, "entry"
	}
	return schema.ArrayOf(element).Named(name).AsRequired().Defaults([]any{})
}

// checkTemplate rejects templates that do not parse.
func checkTemplate(v any) error {
	text, _ := v.(string)
	if _, err := parseTemplate(text, new([]string)); err != nil {
		return fmt.Errorf("value '%s' is not in supported format, error:%w", text, err)
	}
	return nil
}

// checkValue requires an entry with a name and a value.
func checkValue(v any) error {
	text, _ := v.(string)
	name, value := schema.SplitEntry(text)
	if value == "" {
		return fmt.Errorf("key '%s' has no value", name)
	}
	return checkTemplate(value)
}

// checkHeader requires a valid header name and a valid template.
func checkHeader(v any) error {
	if err := schema.HeaderEntry(false)(v); err != nil {
		return err
	}
	text, _ := v.(string)
	_, value := schema.SplitEntry(text)
	return checkTemplate(value)
}

// operationField returns the schema of one operation, such as add or rename, whose entries have the
// form "name:value".
func operationField(name, description string, header func(v any) error, more ...schema.Field) schema.Field {
	fields := append([]schema.Field{entriesField("body", "", checkValue), entriesField("headers", pairPattern, header), entriesField("querystring", "", checkValue)}, more...)
	return schema.RecordOf(fields...).Named(name).AsRequired().Described(description).
		ReachingWhen(schema.ReachEnvironment|schema.ReachAllTraffic, func(config schema.Object) bool { return runsLua(config[name]) })
}

// runsLua reports whether a value holds a template that is evaluated as Lua code.
func runsLua(v any) bool {
	switch v := v.(type) {
	case schema.Object:
		return runsLua(slices.Collect(maps.Values(v)))
	case []any:
		return slices.ContainsFunc(v, runsLua)
	case string:
		// Parse both forms: replace.uri is a template as a whole, while in a "name:value" entry only
		// the value is.
		var scripts []string
		_, value := schema.SplitEntry(v)
		for _, text := range []string{v, value} {
			_, _ = parseTemplate(text, &scripts) // checkTemplate reports errors
		}
		return len(scripts) > 0
	}
	return false
}

// maxTemplateBytes is the maximum total size of a config's entries that contain templates.
const maxTemplateBytes = 1 << 20

// checkTemplateSize enforces the total size limits on a config's templates before any of them is
// compiled.
func checkTemplateSize(o schema.Object) error {
	var scripts []string
	size := 0
	for _, text := range appendTemplated(nil, o["config"]) {
		if size += len(text); size > maxTemplateBytes {
			return schema.Violate("config", fmt.Sprintf("templates are too large: the limit is %d bytes", maxTemplateBytes))
		}
		scripts = appendScripts(scripts, text)
	}
	if err := lua.CheckSize(scripts...); err != nil {
		return schema.Violate("config", err.Error())
	}
	return nil
}

// appendTemplated appends the strings in v that have templates.
func appendTemplated(texts []string, v any) []string {
	switch v := v.(type) {
	case schema.Object:
		for _, e := range v {
			texts = appendTemplated(texts, e)
		}
	case []any:
		for _, e := range v {
			texts = appendTemplated(texts, e)
		}
	case string:
		if hasTemplate(v) {
			texts = append(texts, v)
		}
	}
	return texts
}

// appendScripts appends the expressions of a text that may be Lua code, without compiling them.
func appendScripts(scripts []string, text string) []string {
	for _, rest, found := strings.Cut(text, "$("); found; _, rest, found = strings.Cut(rest, "$(") {
		inside, after, closed := cutAtClosingParen(rest)
		if !closed { // the end of this expression is unclear (a quoted parenthesis or a syntax error), so treat all remaining ones as Lua
			return append(scripts, strings.Split(rest, "$(")...)
		}
		if _, err := (&scanner{text: rest[:len(inside)+1]}).parseExpression(); err != nil {
			scripts = append(scripts, inside)
		}
		rest = after
	}
	return scripts
}

var pluginSchema = schema.Describe(requestTransformerDescriptions, &schema.Schema{
	Name:      "request-transformer",
	Normalize: checkTemplateSize,
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		schema.PluginConfig(
			schema.HTTPMethod().Named("http_method").Described("Method of the upstream request. Unset keeps the client's."),
			schema.RecordOf(entriesField("body", "", nil), entriesField("headers", "", schema.HeaderEntry(false)), entriesField("querystring", "", nil)).
				Named("remove").AsRequired().Described("Names to remove."),
			operationField("rename", "Names to change, as old:new.", schema.HeaderEntry(true)),
			operationField("replace", "Values to set only if present, as name:value.", checkHeader,
				schema.Field{Name: "uri", Type: schema.String, Check: checkTemplate, CheckName: "template"}.Described("Path of the upstream request.")),
			operationField("add", "Values to set only if absent, as name:value.", checkHeader),
			operationField("append", "Values to add alongside existing ones, as name:value.", checkHeader),
		).With(schema.Public, "remove rename").With(schema.PublicName, "replace add append").With(schema.PublicURL, "replace.uri"),
	},
})

// entry is a name and the template of its value.
type entry struct {
	name  string
	value *template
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
		t, err := parseTemplate(value, scripts)
		if err != nil {
			return nil, err
		}
		out = append(out, entry{strings.TrimSpace(name), t, i})
	}
	return out, nil
}
