// Package responsetransformer implements the response-transformer plugin, which edits response headers
// and the members of JSON bodies. Operations run in the order remove, rename, replace, add,
// append. As in Kong, header presence is checked against the original response, so add does not restore
// a removed header.
package responsetransformer

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/jsonedit"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the response-transformer plugin.
var Plugin = &pdk.Plugin{
	Name:         "response-transformer",
	Priority:     800,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits: trait.Plugin{
		Cloneable: true,

		IgnoredInput: layout.RemovedRequestHeader,
		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Blind,
		Denials:      denials,
	},
}

const pairPattern = "^[^:]+:.*$"

func listField(name, match string) schema.Field {
	return schema.ArrayOf(schema.Field{Type: schema.String, Match: match}).Named(name).AsRequired().Defaults([]any{})
}

func removeHeadersField() schema.Field {
	return schema.ArrayOf(schema.MatchedHeaderName()).Named("headers").AsRequired().Defaults([]any{})
}

func renameHeadersField() schema.Field {
	return schema.ArrayOf(schema.Field{Type: schema.String, Match: pairPattern, Check: schema.HeaderEntry(true), CheckName: "entry"}).
		Named("headers").AsRequired().Defaults([]any{})
}

func jsonTypesField() schema.Field {
	return schema.ArrayOf(schema.OneOf("boolean", "number", "string")).Named("json_types").AsRequired().Defaults([]any{}).
		Described("Types of the values in json, in the same order. Defaults to string.")
}

func operationField(name, description string, fields ...schema.Field) schema.Field {
	return schema.RecordOf(fields...).Named(name).AsRequired().Described(description)
}

var pluginSchema = schema.Describe(responseTransformerDescriptions, &schema.Schema{
	Name: "response-transformer",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			operationField("remove", "Names to remove.", listField("json", ""), removeHeadersField()),
			operationField("rename", "Names to change, as old:new.", listField("json", pairPattern), renameHeadersField()),
			operationField("replace", "Values to set only if present, as name:value.",
				listField("json", pairPattern), jsonTypesField(), listField("headers", pairPattern)),
			operationField("add", "Values to set only if absent, as name:value.",
				listField("json", pairPattern), jsonTypesField(), listField("headers", pairPattern)),
			operationField("append", "Values to add alongside existing ones, as name:value.",
				listField("json", pairPattern), jsonTypesField(), listField("headers", pairPattern)),
		).With(schema.Public, "remove rename").With(schema.PublicName, "replace add append"),
	},
})

type stepConfig struct {
	JSON      []string `json:"json"`
	JSONTypes []string `json:"json_types"`
	Headers   []string `json:"headers"`
	// Only the advanced plugin has these.
	IfStatus  []string `json:"if_status"`
	Body      string   `json:"body"`
	Functions []string `json:"functions"`
}

type config struct {
	Remove  stepConfig `json:"remove"`
	Rename  stepConfig `json:"rename"`
	Replace stepConfig `json:"replace"`
	Add     stepConfig `json:"add"`
	Append  stepConfig `json:"append"`
}

// entry is a name and a value. If raw is set, value is a JSON number or boolean rather than a string.
type entry struct {
	name, value string
	raw         bool
}

// entryNames returns the names of the entries to remove. Like Kong, it ignores anything after a colon.
func entryNames(texts []string) []string {
	out := make([]string, len(texts))
	for i, text := range texts {
		out[i], _ = schema.SplitEntry(text)
	}
	return out
}

// parseEntries parses "name:value" entries. types holds the JSON types of the values, and is nil for
// headers. An entry of type number that is not a valid number is skipped.
func parseEntries(texts, types []string) []entry {
	out := make([]entry, 0, len(texts))
	for i, text := range texts {
		name, value := schema.SplitEntry(text)
		e := entry{name: strings.TrimSpace(name), value: value}
		if jsonType := jsonedit.TypeAt(types, i); jsonType != "string" {
			encoded, err := jsonedit.Encode(value, jsonType)
			if err != nil {
				continue
			}
			e.value = string(encoded)
			e.raw = true
		}
		out = append(out, e)
	}
	return out
}

// parseHeaderEntries parses "name:value" entries, or "old:new" if renamed is set. Underscores in the
// names sent to clients become hyphens.
func parseHeaderEntries(texts []string, renamed bool) []entry {
	out := parseEntries(texts, nil)
	for i := range out {
		name := &out[i].name
		if renamed {
			name = &out[i].value
		}
		*name = pdk.Hyphenate(*name)
	}
	return out
}

// edits holds the operations on the headers or on the JSON members.
type edits struct {
	remove                       []string
	rename, replace, add, append []entry
}

func (e *edits) isEmpty() bool {
	return len(e.remove)+len(e.rename)+len(e.replace)+len(e.add)+len(e.append) == 0
}

type plugin struct {
	headers, members  edits
	slot              int
	editor            payload.Editor
	removed, replaced jsonedit.Mask
	log               hclog.Logger
	// Only the advanced plugin has these.
	removedValues []valueRemoval
	replacement   []byte
	document      *documentRules // if not nil, it takes the place of editor
}

func (p *plugin) editsJSON() bool { return !p.members.isEmpty() || p.document != nil }
func (p *plugin) editsBody() bool { return p.editsJSON() || len(p.replacement) > 0 }

func newPlugin(c config) *plugin {
	p := &plugin{
		headers: edits{
			entryNames(c.Remove.Headers),
			parseHeaderEntries(c.Rename.Headers, true),
			parseHeaderEntries(c.Replace.Headers, false),
			parseHeaderEntries(c.Add.Headers, false),
			parseHeaderEntries(c.Append.Headers, false),
		},
		members: edits{
			entryNames(c.Remove.JSON),
			parseEntries(c.Rename.JSON, nil),
			parseEntries(c.Replace.JSON, c.Replace.JSONTypes),
			parseEntries(c.Add.JSON, c.Add.JSONTypes),
			parseEntries(c.Append.JSON, c.Append.JSONTypes),
		},
	}

	p.prepareEdits()
	return p
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := newPlugin(c)
	phases := pdk.Phases{HeaderFilter: p.headerFilter}
	if p.editsBody() {
		p.slot = env.Slot()
		p.log = env.Logger()
		phases.BodyFilter = bodyFilter(p.slot)
	}
	return phases, nil
}

// headerSnapshot is a copy of the response headers from before this plugin edits them.
type headerSnapshot []pdk.Field

func (f headerSnapshot) has(name string) bool {
	return slices.ContainsFunc(f, func(field pdk.Field) bool { return hasName(field, name) })
}

func (f headerSnapshot) get(name string) string {
	for _, field := range f {
		if hasName(field, name) {
			return field.Value
		}
	}
	return ""
}

// hasName reports whether the header has the given name, in which underscores may stand for hyphens.
func hasName(field pdk.Field, name string) bool {
	return pdk.EqualFold(field.Name, name) || pdk.EqualFold(field.Name, pdk.Hyphenate(name))
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	h := &x.Response.Header
	var buf [24]pdk.Field
	before := headerSnapshot(append(buf[:0], h.Fields()...))

	for _, name := range p.headers.remove {
		h.Del(h.ResolveName(name))
	}
	for _, r := range p.removedValues {
		r.apply(h)
	}

	for _, r := range p.headers.rename {
		if !before.has(r.name) {
			continue
		}
		h.Del(r.value)
		for i := range before {
			if hasName(before[i], r.name) {
				h.Add(r.value, before[i].Value)
			}
		}
		h.Del(h.ResolveName(r.name))
	}

	for _, r := range p.headers.replace {
		if before.has(r.name) {
			h.Set(r.name, r.value)
		}
	}
	for _, a := range p.headers.add {
		if !before.has(a.name) {
			h.Set(a.name, a.value)
		}
	}
	for _, a := range p.headers.append {
		h.Add(a.name, a.value)
	}

	if p.editsBody() {
		if err := p.prepareBody(x, before); err != nil {
			return p.failResponse(x, err)
		}
	}
	return nil
}
