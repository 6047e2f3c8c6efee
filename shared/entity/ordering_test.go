package entity_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestOrderingAndConditionAreChecked(t *testing.T) {
	plugin := &schema.Schema{Name: "p", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}}
	def := entity.Plugins(func(name string) (*schema.Schema, bool) { return plugin, name == "p" }, expression.Validate)
	with := func(field string, v any) schema.Object {
		return schema.Object{"name": "p", "config": schema.Object{}, field: v}
	}

	for _, good := range []schema.Object{
		with("ordering", nil), with("condition", nil), with("condition", `http.path ^= "/a" && http.headers.x == "1"`),
		with("ordering", schema.Object{"before": schema.Object{"access": []any{"p"}}}),
	} {
		if _, err := def.Schema.Process(good, schema.Insert, nil); err != nil {
			t.Errorf("%v: %v", good, err)
		}
	}

	for _, bad := range []struct {
		in   schema.Object
		want string
	}{
		{with("condition", "http.path =="), "condition"},
		{with("condition", `nothing == "1"`), "condition"},
		{with("condition", 1), "condition"},
		{with("ordering", schema.Object{"before": schema.Object{"log": []any{"p"}}}), "expected one of: access"},
		{with("ordering", schema.Object{"before": schema.Object{"access": []any{"q"}}}), "plugin 'q' not enabled"},
		{with("ordering", schema.Object{"around": schema.Object{}}), "unknown field"},
		{with("ordering", "first"), "ordering"},
	} {
		if _, err := def.Schema.Process(bad.in, schema.Insert, nil); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%v: got %v, want %s", bad.in, err, bad.want)
		}
	}
}
