package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// fieldTables renders the fields of a config as Markdown.
type fieldTables struct{ supported, unsupported, aliases []string }

var escapeMarkdown = strings.NewReplacer("*", `\*`, "<", `\<`)

func (t *fieldTables) addConfig(config *schema.Field) { t.addRecord("", config, nil) }

// addRecord adds table rows for the fields of a record. defaults is the record's default value, which
// overrides the defaults of its fields.
func (t *fieldTables) addRecord(prefix string, record *schema.Field, defaults any) {
	if record == nil {
		return
	}

	for _, s := range record.Shorthands {
		t.aliases = append(t.aliases, inlineCode(prefix+s.Field.Name))
	}

	for _, f := range record.Fields {
		name := prefix + f.Name
		if o, ok := defaults.(schema.Object); ok && o[f.Name] != nil {
			f.Default = o[f.Name]
		}

		if f.Unsupported {
			t.unsupported = append(t.unsupported, tableRow(inlineCode(name), "any but the default", defaultCell(f)))
			continue
		}
		allowed, rejected := enumValues(f)
		if len(rejected) > 0 {
			t.unsupported = append(t.unsupported, tableRow(inlineCode(name), strings.Join(rejected, ", "), defaultCell(f)))
		}

		text := escapeMarkdown.Replace(f.Description)
		if len(allowed) > 0 {
			text += " Values: " + strings.Join(allowed, ", ") + "."
		}
		if f.Between != nil {
			text += fmt.Sprintf(" Range: %s to %s.", inlineCode(f.Between[0]), inlineCode(f.Between[1]))
		}
		t.supported = append(t.supported, tableRow(inlineCode(name), typeCell(f), defaultCell(f), text))

		t.addRecord(name+".", &f, f.Default)
		t.addRecord(name+"[].", f.Elements, nil)
		t.addRecord(name+".NAME.", f.Values, nil)
	}
}

func (t *fieldTables) String() string {
	text := "\n## Fields\n\nThe [index](README.md) explains the marks.\n\n" +
		"| Field | Type | Default | Description |\n|---|---|---|---|\n" + strings.Join(t.supported, "")
	if t.aliases != nil {
		text += "\nOther field names: " + strings.Join(slices.Sorted(slices.Values(t.aliases)), ", ") + ".\n"
	}
	if t.unsupported != nil {
		text += "\n## Not supported by Sluice\n\nNull and the default are always accepted, so that dumps from Kong load.\n\n" +
			"| Field | Rejected values | Default |\n|---|---|---|\n" + strings.Join(t.unsupported, "")
	}
	return text
}

func enumValues(f schema.Field) (allowed, rejected []string) {
	if f.Elements != nil {
		allowed, rejected = enumValues(*f.Elements)
	}
	for _, v := range slices.Concat(f.OneOf, f.OneOfExtra) {
		allowed = append(allowed, inlineCode(v))
	}
	for _, v := range f.UnsupportedValues {
		rejected = append(rejected, inlineCode(v))
	}
	return slices.DeleteFunc(allowed, func(v string) bool { return slices.Contains(rejected, v) }), rejected
}

func typeCell(f schema.Field) string {
	text := string(f.Type)
	if inner := cmp.Or(f.Elements, f.Values); inner != nil {
		text += " of " + string(inner.Type)
		f.Referenceable = f.Referenceable || inner.Referenceable
		f.Encrypted = f.Encrypted || inner.Encrypted
	}
	if f.Referenceable {
		text += ", *vault*"
	}
	if f.Encrypted {
		text += ", *secret*"
	}
	if f.Extra {
		text += ", *extra*"
	}
	return text
}

func defaultCell(f schema.Field) string {
	switch {
	case f.Type == schema.Record:
		return ""
	case f.Auto, f.Encrypted && f.Default != nil: // a secret's default is random
		return "generated"
	case f.Default != nil && f.Default != schema.Null:
		return inlineCode(f.Default)
	case f.Required:
		return "*required*"
	}
	return ""
}

func inlineCode(v any) string {
	if s, ok := v.(string); ok && s != "" {
		return "`" + s + "`"
	}
	text, _ := json.Marshal(v) // schemas hold only JSON values
	return "`" + strings.ReplaceAll(string(text), `","`, `", "`) + "`"
}

func tableRow(cells ...string) string {
	for i, cell := range cells {
		cells[i] = strings.ReplaceAll(cell, "|", `\|`)
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}
