// Package responsetransformer is the plugin response-transformer: it edits the headers of
// answers, and the members of those that are JSON objects. It takes out, renames, replaces
// what is there, adds what is not, and appends, in this order. Which headers are there is
// asked once, as in Kong: one that is taken out is not added anew.
package responsetransformer

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is response-transformer.
var Plugin = &pdk.Plugin{
	Name:     "response-transformer",
	Priority: 800,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
}

const pair = "^[^:]+:.*$"

func list(name, match string) schema.Field {
	return schema.ArrayOf(schema.Field{Type: schema.String, Match: match}).Named(name).AsRequired().Defaults([]any{})
}

func renamed() schema.Field {
	return schema.ArrayOf(schema.Field{Type: schema.String, Match: pair, Check: schema.HeaderEntry(true), CheckName: "entry"}).
		Named("headers").AsRequired().Defaults([]any{})
}

func types() schema.Field {
	return schema.ArrayOf(schema.OneOf("boolean", "number", "string")).Named("json_types").AsRequired().Defaults([]any{}).
		Described("Types of the values in json, in the same order. Defaults to string.")
}

func step(name, description string, fields ...schema.Field) schema.Field {
	return schema.RecordOf(fields...).Named(name).AsRequired().Described(description)
}

var pluginSchema = schema.Describe(responseTransformerDescriptions, &schema.Schema{
	Name: "response-transformer",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			step("remove", "Names to remove.", list("json", ""), list("headers", "")),
			step("rename", "Names to change, as old:new.", list("json", pair), renamed()),
			step("replace", "Values to set only if present, as name:value.", list("json", pair), types(), list("headers", pair)),
			step("add", "Values to set only if absent, as name:value.", list("json", pair), types(), list("headers", pair)),
			step("append", "Values to add alongside existing ones, as name:value.", list("json", pair), types(), list("headers", pair)),
		),
	},
})

type stepConfig struct {
	JSON      []string `json:"json"`
	JSONTypes []string `json:"json_types"`
	Headers   []string `json:"headers"`
}

type config struct {
	Remove  stepConfig `json:"remove"`
	Rename  stepConfig `json:"rename"`
	Replace stepConfig `json:"replace"`
	Add     stepConfig `json:"add"`
	Append  stepConfig `json:"append"`
}

// entry is a name with a value, which for members may be JSON that is no string.
type entry struct {
	name, value string
	raw         bool
}

// names of what is taken out; what follows a colon is nothing to Kong.
func names(texts []string) []string {
	out := make([]string, len(texts))
	for i, text := range texts {
		out[i], _ = schema.SplitEntry(text)
	}
	return out
}

// entries takes "name:value" apart. types are those of members, nil for headers. What is no
// number but should be one is left out.
func entries(texts, types []string) []entry {
	out := make([]entry, 0, len(texts))
	for i, text := range texts {
		name, value := schema.SplitEntry(text)
		e := entry{name: strings.TrimSpace(name), value: value}
		if i < len(types) {
			switch types[i] {
			case "number":
				n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
				if err != nil {
					continue
				}
				b, err := json.Marshal(n)
				if err != nil {
					continue
				}
				if literal := []byte(strings.TrimSpace(value)); len(literal) > 15 && json.Valid(literal) {
					b = literal // a float64 may round it
				}
				e.value, e.raw = string(b), true
			case "boolean":
				e.value, e.raw = strconv.FormatBool(strings.TrimSpace(value) == "true"), true
			}
		}
		out = append(out, e)
	}
	return out
}

// headers takes apart "name:value", or "old:new" for renamed ones. What answers get has hyphens.
func headers(texts []string, renamed bool) []entry {
	out := entries(texts, nil)
	for i := range out {
		name := &out[i].name
		if renamed {
			name = &out[i].value
		}
		*name = pdk.Dashed(*name)
	}
	return out
}

// edits of the headers, or of the members.
type edits struct {
	remove                       []string
	rename, replace, add, append []entry
}

func (e *edits) empty() bool {
	return len(e.remove)+len(e.rename)+len(e.replace)+len(e.add)+len(e.append) == 0
}

type plugin struct {
	headers, members edits
	slot             int
	editor           payload.Editor
	log              hclog.Logger
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{
		headers: edits{
			names(c.Remove.Headers), headers(c.Rename.Headers, true), headers(c.Replace.Headers, false), headers(c.Add.Headers, false),
			headers(c.Append.Headers, false),
		},
		members: edits{
			names(c.Remove.JSON), entries(c.Rename.JSON, nil), entries(c.Replace.JSON, c.Replace.JSONTypes), entries(c.Add.JSON, c.Add.JSONTypes),
			entries(c.Append.JSON, c.Append.JSONTypes),
		},
	}
	phases := pdk.Phases{HeaderFilter: p.headerFilter}
	if !p.members.empty() {
		p.slot, p.editor, p.log = env.Slot(), p.newEditor(), env.Logger()
		phases.BodyFilter = p.bodyFilter
	}
	return phases, nil
}

// fields are the headers as the upstream sent them.
type fields []pdk.Field

func (f fields) has(name string) bool {
	return slices.ContainsFunc(f, func(field pdk.Field) bool { return called(field, name) })
}

func (f fields) get(name string) string {
	for _, field := range f {
		if called(field, name) {
			return field.Value
		}
	}
	return ""
}

// called tells whether a header is the one that somebody names, maybe with underscores for hyphens.
func called(field pdk.Field, name string) bool {
	return pdk.EqualFold(field.Name, name) || pdk.EqualFold(field.Name, pdk.Dashed(name))
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	h := &x.Response.Header
	var room [24]pdk.Field
	before := fields(append(room[:0], h.Fields()...))
	for _, name := range p.headers.remove {
		h.Del(h.Named(name))
	}
	for _, r := range p.headers.rename {
		if !before.has(r.name) {
			continue
		}
		h.Del(r.value)
		for i := range before {
			if called(before[i], r.name) {
				h.Add(r.value, before[i].Value)
			}
		}
		h.Del(h.Named(r.name))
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
	if !p.members.empty() {
		if err := p.prepareBody(x, before); err != nil {
			return p.withhold(x, err)
		}
	}
	return nil
}
