package configtest

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// attempts is the number of random changes that are tried on an entity.
const attempts = 8

// linkedFields are valid only together with other entities or fields, so they keep the values of the skeleton.
var linkedFields = strings.Fields(`name type snis certificates ca_certificates listeners partials ordering condition expression protocol rsa_public_key
	schema handler role ref`)

// awkwardTexts need care in YAML, templates or JSON.
var awkwardTexts = []any{"a", "x-b", "/c", "no", "null", "1e3", "007", "k: v", "#d", " e ", "f\ng\n", "é\u2028", "${{ h }}", "'\"", "10.0.0.1", "", "~"}

// vary makes random valid changes to an entity.
func (g generator) vary(s *schema.Schema, e schema.Object) {
	fields := slices.DeleteFunc(slices.Clone(s.FieldsOf(e)), func(f schema.Field) bool {
		identifies := f.Unique || slices.Contains(s.CacheKey, f.Name)
		return identifies || f.Auto || f.Type == schema.Foreign || slices.Contains(linkedFields, f.Name)
	})
	config := slices.IndexFunc(fields, func(f schema.Field) bool { return f.Name == "config" })
	for i := 0; i < attempts && len(fields) > 0; i++ {
		f := &fields[g.IntN(len(fields))]
		if config >= 0 && i > 1 {
			f = &fields[config]
		}
		g.try(s, e, func(e schema.Object) { e[f.Name] = g.value(f, e[f.Name]) })
	}
}

// try changes an entity if it stays valid.
func (g generator) try(s *schema.Schema, e schema.Object, change func(schema.Object)) {
	changed := schema.Clone(e)
	change(changed)
	in := maps.Clone(changed)
	for i := range s.Fields {
		if f := &s.Fields[i]; f.Type == schema.Foreign && in[f.Name] != nil {
			in[f.Name] = schema.Object{"id": uuids.NamespaceOID.String()}
		}
	}
	for _, d := range dialect.All() {
		out, err := d.Input(s, schema.Declare).Process(in, schema.Declare, nil)
		if err != nil || (s.Name == "plugins" && g.builds(out) != nil) {
			return
		}
	}
	maps.Copy(e, changed)
}

// value draws a value for a field. Of a record, it changes one member.
func (g generator) value(f *schema.Field, old any) any {
	switch {
	case f.Hidden, f.Auto:
		return old
	case f.Name == "protocols":
		return []any{"http", "https"}[g.IntN(2):]
	case g.IntN(10) == 0:
		return nil
	case len(f.OneOf) > 0:
		return f.OneOf[g.IntN(len(f.OneOf))]
	case f.Type == schema.Boolean:
		return g.IntN(2) == 0
	case f.Type == schema.Integer:
		return []int64{0, 1, 7, 302, 60000}[g.IntN(5)]
	case f.Type == schema.Number:
		return []float64{0, 0.1, 2, 1e9}[g.IntN(4)]
	case f.Elements != nil:
		return []any{g.value(f.Elements, nil), g.value(f.Elements, nil)}[:g.IntN(3)]
	case f.Values != nil:
		return schema.Object{"on": g.value(f.Values, nil)}
	case len(f.Fields) > 0:
		record := schema.Object{}
		members, _ := old.(schema.Object)
		maps.Copy(record, members)
		member := &f.Fields[g.IntN(len(f.Fields))]
		record[member.Name] = g.value(member, record[member.Name])
		return record
	}

	return awkwardTexts[g.IntN(len(awkwardTexts))]
}
