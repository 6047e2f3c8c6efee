package controlplane

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// This file generates inputs from the schemas.

const (
	subjectID = "0a0a0a0a-0000-4000-8000-000000000001"
	parentID  = "0a0a0a0a-0000-4000-8000-000000000002"
)

// inputSubject is an entity kind, or one plugin or vault.
type inputSubject struct {
	name string
	def  *entity.Def
	// base is a valid entity.
	base schema.Object
}

func mustObject(t *testing.T, text string) schema.Object {
	t.Helper()
	o, err := schema.DecodeObject([]byte(text))
	if err != nil {
		t.Fatalf("decode %s: %v", text, err)
	}
	return o
}

// inputSubjects returns all that both the Admin API and documents can write, and a document with their parents.
func inputSubjects(t *testing.T) (all []inputSubject, parents string) {
	kinds := entity.NewKinds(entity.Options{
		Plugins:      plugins.Bundled().Schema,
		PartialSlots: plugins.Bundled().PartialSlots(),
		Extra:        plugins.Bundled().Entities(),
	})
	ca := tlstest.Issue(t, tlstest.Options{CA: true})
	pair := fmt.Sprintf(`"cert":%q,"key":%q`, ca.PEM, ca.KeyPEM)

	// bases holds what validation needs besides any value in each required field.
	bases := map[string]string{
		"ca_certificates":  fmt.Sprintf(`"cert":%q`, ca.PEM),
		"certificates":     pair,
		"keys":             fmt.Sprintf(`"pem":{"private_key":%q}`, ca.KeyPEM),
		"services":         `"protocol":"https"`,
		"routes":           `"paths":["/s"]`,
		"consumers":        `"username":"s"`,
		"partials":         `"type":"redis-ee","config":{}`,
		"plugins":          `"name":"ip-restriction","config":{"deny":["192.0.2.1"]}`,
		"custom_plugins":   `"schema":"return {fields = {}}","handler":"return {PRIORITY = 1}"`,
		"cloned_plugins":   `"ref":"acl"`,
		"vaults":           `"name":"env"`,
		"vault hcv":        `"token":"t"`,
		"degraphql_routes": `"uri":"/s","query":"{a}"`,
	}

	add := func(name string, def *entity.Def, members string) {
		base := mustObject(t, "{"+members+"}")
		base["id"] = subjectID
		fillRequired(def.Schema.FieldsOf(base), base)
		all = append(all, inputSubject{name, def, base})
	}

	for _, def := range kinds.All() {
		s := def.Schema
		needsWasm := s.Name == "filter_chains"
		if !s.NoAdmin && !s.NotExported && !s.Runtime && !needsWasm && def != entity.Workspaces {
			add(s.Name, def, bases[s.Name])
		}
	}
	for _, p := range plugins.All {
		add(p.Name, kinds.ByKind("plugins"), fmt.Sprintf(`"name":%q,"config":%s`, p.Name, cmp.Or(string(plugintest.Of(t, p.Name).Example), "{}")))
	}
	for _, name := range entity.VaultNames() {
		add("vault "+name, entity.Vaults, fmt.Sprintf(`"name":%q,"config":{%s}`, name, bases["vault "+name]))
	}

	return all, fmt.Sprintf(`{"_format_version":"3.0","services":[{"id":%[1]q,"host":"p"}],"routes":[{"id":%[1]q,"paths":["/p"]}],
		"consumers":[{"id":%[1]q,"username":"p"}],"consumer_groups":[{"id":%[1]q,"name":"p"}],"upstreams":[{"id":%[1]q,"name":"p"}],
		"key_sets":[{"id":%[1]q,"name":"p"}],"certificates":[{"id":%[1]q,%[2]s}],"ca_certificates":[{"id":%[1]q,"cert":%[3]q}]}`,
		parentID, pair, tlstest.Issue(t, tlstest.Options{CA: true}).PEM)
}

// fillRequired gives a value to each required field that o lacks.
func fillRequired(fields []schema.Field, o schema.Object) schema.Object {
	for _, f := range fields {
		if record, ok := o[f.Name].(schema.Object); ok {
			fillRequired(f.Fields, record)
		}
		if o[f.Name] != nil || !f.Required || f.Default != nil || f.Auto || f.Type == schema.Record {
			continue
		}
		if values := sampleValues(f); len(values) > 0 {
			o[f.Name] = values[len(values)-1]
		}
	}
	return o
}

// sampleValues returns values other than the default that a field accepts by itself.
func sampleValues(f schema.Field) []any {
	var values []any
	switch {
	case f.OneOf != nil:
		values = slices.Concat(f.OneOf, f.OneOfExtra)
	case f.Type == schema.Boolean:
		values = []any{f.Default != true}
	case f.Type == schema.Integer, f.Type == schema.Number:
		values = []any{7, 0.5, 404, 3001, 3}
	case f.Type == schema.Foreign:
		values = []any{schema.Object{"id": parentID}}
	case f.Type == schema.Record:
		values = []any{fillRequired(f.Fields, schema.Object{})}
	case f.Elements != nil:
		for _, v := range sampleValues(*f.Elements) {
			values = append(values, []any{v})
		}
	case f.Values != nil:
		for _, v := range sampleValues(*f.Values) {
			values = append(values, schema.Object{"sample": v})
		}
	default:
		values = []any{"sample", "/sample", "https://url.test:81/u", "sample:81", "192.0.2.7", "PUT", "Lax", "Type.field", "return", "{}", parentID, "other"}
	}

	f.Name = "value"
	alone := &schema.Schema{Fields: []schema.Field{f}}
	return slices.DeleteFunc(values, func(v any) bool {
		_, err := alone.Process(schema.Object{f.Name: v}, schema.Insert, nil)
		return err != nil || sameValue(v, f.Default)
	})
}

func sameValue(a, b any) bool { return fmt.Sprint(a) == fmt.Sprint(b) }

// inputField is a field or shorthand that holds no record.
type inputField struct {
	schema.Field
	// records enclose it, outermost first. A list or map of records stands for its first element.
	records   []schema.Field
	shorthand *schema.Shorthand
}

func (s inputSubject) fields() []inputField {
	all := fieldsBelow(schema.Field{Fields: s.def.Schema.FieldsOf(s.base), Shorthands: s.def.Schema.Shorthands}, nil)
	// The kind's own subject covers the fields outside config.
	return slices.DeleteFunc(all, func(f inputField) bool { return s.name != s.def.Kind() && !strings.HasPrefix(f.path(), "config.") })
}

func fieldsBelow(record schema.Field, records []schema.Field) (all []inputField) {
	for _, f := range record.Fields {
		element := cmp.Or(f.Elements, f.Values, &f)
		switch {
		case f.Unsupported, f.Timestamp, f.Hidden, f.Name == "id" && records == nil:
		case element.Type == schema.Record:
			all = append(all, fieldsBelow(*element, append(slices.Clip(records), f))...)
		default:
			all = append(all, inputField{f, records, nil})
		}
	}
	for _, s := range record.Shorthands {
		all = append(all, inputField{s.Field, records, &s})
	}
	return all
}

func (f inputField) path() string {
	var names []string
	for _, r := range f.records {
		names = append(names, r.Name)
	}
	return strings.Join(append(names, f.Name), ".")
}

// recordIn returns the record of an entity that holds the field, and creates it if it is missing.
func (f inputField) recordIn(o schema.Object) schema.Object {
	for _, r := range f.records {
		name := r.Name
		fresh := func() any { return fillRequired(cmp.Or(r.Elements, r.Values, &r).Fields, schema.Object{}) }
		if r.Elements != nil {
			if list, _ := o[name].([]any); len(list) == 0 {
				o[name] = []any{fresh()}
			}
			o = o[name].([]any)[0].(schema.Object)
			continue
		}
		if r.Values != nil {
			if o[name] == nil {
				o[name] = schema.Object{}
			}
			o = o[name].(schema.Object)
			name = "sample"
		}
		if o[name] == nil {
			o[name] = fresh()
		}
		o = o[name].(schema.Object)
	}
	return o
}

// inputValue is a value for one field.
type inputValue struct {
	inputField
	value any
}

func (v inputValue) addTo(o schema.Object) schema.Object {
	o = schema.Clone(o)
	v.recordIn(o)[v.Name] = v.value
	return o
}

// targets returns what the value asks to store, by path within its record.
func (v inputValue) targets() schema.Object {
	switch s := v.shorthand; {
	case s == nil:
		return schema.Object{v.Name: v.value}
	case s.Expand == nil:
		return schema.Object{strings.Join(cmp.Or(s.Deprecation, s.Field.Deprecation).ReplacedWith[0].Path, "."): v.value}
	}
	expanded, _ := v.shorthand.Expand(v.value) // a write has accepted the value
	targets := schema.Object{}
	for name, value := range expanded {
		members, isRecord := value.(schema.Object)
		if !isRecord {
			targets[name] = value
		}
		for member, value := range members {
			targets[name+"."+member] = value
		}
	}
	return targets
}

// competesWith reports whether v is a shorthand for the other field, or both choose modes of an entity.
func (v inputValue) competesWith(other inputField) bool {
	if v.shorthand == nil {
		return v.OneOf != nil && other.OneOf != nil && v.records == nil && other.records == nil && v.Name < other.Name
	}
	relative, inRecord := strings.CutPrefix(other.path(), strings.TrimSuffix(v.path(), v.Name))
	_, isTarget := v.targets()[relative]
	return inRecord && isTarget
}
