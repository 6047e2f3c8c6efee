package schema_test

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestDecodeLimited(t *testing.T) {
	text := []byte(`{"a":[1,{}]}`)
	if _, err := schema.DecodeLimited(text, 4); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if _, err := schema.DecodeLimited(text, 3); !errors.Is(err, schema.ErrTooManyValues) {
		t.Errorf("past the limit: %v", err)
	}
}

func TestRegexSizeLimit(t *testing.T) {
	for pattern, allowed := range map[string]bool{
		`/users/(?<id>[0-9a-f]{8}(-[0-9a-f]{4}){3})/[^/]{1,1000}$`: true,
		`(?i)/(?!admin)\p{L}{1,255}\S+`:                            true,
		strings.Repeat("crawler|", 8000):                           true,
		strings.Repeat("a{1000}", 3000):                            false,
		strings.Repeat("a{1000}", 9000):                            false,
		strings.Repeat(`\pL`, 20000):                               false,
		"(?i)" + strings.Repeat(`[B-\x{1e942}]`, 4000):             false,
		"(?i)(?=a)" + strings.Repeat(`[\W]`, 4000):                 false,
		"(?:(?:(?:(?:){1000}){1000}){1000}){1000}":                 false,
	} {
		if err := schema.CheckRegexSize(pattern); (err == nil) != allowed {
			t.Errorf("%.50s: got %v, want allowed = %v", pattern, err, allowed)
		}
	}
	if _, err := schema.CompileRegex(strings.Repeat("a{1000}", 101)); err != nil {
		t.Errorf("a stored pattern past the limit must still compile: %v", err)
	}
}

func TestProcessLimits(t *testing.T) {
	s := &schema.Schema{Name: "things", Fields: []schema.Field{
		schema.Tags(),
		schema.ArrayOf(schema.RouterPath()).Named("paths"),
		schema.ArrayOf(schema.RecordOf(schema.ValidRegex().Named("match"))).Named("rules"),
	}}
	unknown := schema.Object{}
	for i := range 5000 {
		unknown["f"+strconv.Itoa(i)] = true
	}
	for _, tt := range []struct {
		name string
		in   schema.Object
		want string
	}{
		{"bad elements", schema.Object{"tags": slices.Repeat([]any{schema.Object{}}, 5000)}, schema.MsgMoreErrors},
		{"unknown fields", unknown, schema.MsgMoreErrors},
		{"long value", schema.Object{"tags": []any{strings.Repeat(",", 1<<20)}}, "tags.1: "},
		{"many records", schema.Object{"rules": make([]any, schema.MaxRecords+1)}, "rules: length must be at most 10000"},
		{"many patterns", schema.Object{"paths": slices.Repeat([]any{"~/a{1000}"}, 3000)}, "for one entity"},
		{"nested pattern", schema.Object{"rules": []any{schema.Object{"match": strings.Repeat("a{1000}", 200)}}}, "too large"},
	} {
		_, err := s.Process(tt.in, schema.Insert, nil)
		if err == nil || !strings.Contains(err.Error(), tt.want) || len(err.Error()) > 8<<10 {
			t.Errorf("%s: got %.200v, want a short error with %q", tt.name, err, tt.want)
		}
	}
}
