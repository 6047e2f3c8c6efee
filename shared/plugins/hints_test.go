package plugins_test

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestHintsNameRealFieldsAndValues(t *testing.T) {
	for _, p := range plugins.All {
		t.Run(p.Name, func(t *testing.T) {
			config := p.Schema.Field("config")
			if h := config.Hints; h.Summary == "" || h.Category == "" || len(h.First) == 0 {
				t.Fatalf("hints = %+v, want a summary, a category and the first fields", h)
			}
			checkHints(t, config)
		})
	}
}

// formFields returns the fields that the hints of a record can name, by path.
func formFields(record *schema.Field) map[string]*schema.Field {
	all := map[string]*schema.Field{}
	for i := range record.Fields {
		f := &record.Fields[i]
		if f.Unsupported || f.Hidden {
			continue
		}
		if f.Type != schema.Record || f.Hints != nil {
			all[f.Name] = f
			continue
		}
		for name, member := range formFields(f) {
			all[f.Name+"."+name] = member
		}
	}
	return all
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		same, _ := path.Match(pattern, name)
		inside, _ := path.Match(pattern+".*", name)
		return same || inside
	})
}

// checkHints checks the hints of a record and of the records inside it.
func checkHints(t *testing.T, record *schema.Field) {
	t.Helper()
	fields := formFields(record)
	for _, f := range fields {
		for _, inner := range []*schema.Field{f, f.Elements, f.Values} {
			if inner != nil && inner.Type == schema.Record {
				checkHints(t, inner)
			}
		}
	}

	h := record.Hints
	if h == nil {
		return
	}

	// Each pattern must match a field that none of the earlier patterns has taken.
	checkPaths := func(patterns, earlier []string) {
	next:
		for _, pattern := range patterns {
			for name := range fields {
				if matchesAny([]string{pattern}, name) && !matchesAny(earlier, name) {
					continue next
				}
			}
			t.Errorf("%s: %q matches no field", record.Name, pattern)
		}
	}

	checkPaths(h.First, nil)
	checkPaths(h.Multiline, nil)
	placed := h.First
	for _, g := range h.Groups {
		checkPaths(g.Fields, placed)
		placed = slices.Concat(placed, g.Fields)
	}

	for _, c := range h.Conditions {
		checkPaths(c.Fields, nil)
		checkCondition(t, fields, c.If, c.Is)
		if matchesAny(c.Fields, c.If) {
			t.Errorf("%s hides itself", c.If)
		}
	}

	for _, w := range h.Warnings {
		for name := range strings.FieldsSeq(w.Unset) {
			checkCondition(t, fields, name, nil)
		}
		if w.If != "" {
			checkCondition(t, fields, w.If, w.Is)
		}
	}

	for name, f := range fields {
		needed := f.Required && f.Default == nil && !f.Auto && f.Type != schema.Record && !strings.Contains(name, ".")
		if needed && !matchesAny(h.First, name) {
			t.Errorf("%s is required, but not among the first fields", name)
		}
		if f.CheckName == "redis_deployment" && !slices.ContainsFunc(h.Conditions, func(c schema.FieldCondition) bool { return matchesAny(c.Fields, name) }) {
			t.Errorf("%s is shown even if Redis is not chosen", name)
		}
	}
}

func checkCondition(t *testing.T, fields map[string]*schema.Field, name string, values []string) {
	t.Helper()
	f := fields[name]
	if f == nil {
		t.Errorf("there is no field %q", name)
		return
	}
	for _, v := range values {
		enum := f
		if f.Elements != nil {
			enum = f.Elements
		}
		if !slices.Contains(slices.Concat(enum.OneOf, enum.OneOfExtra), any(v)) || slices.Contains(f.UnsupportedValues, any(v)) {
			t.Errorf("%s does not accept %q", name, v)
		}
	}
}
