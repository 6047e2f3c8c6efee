package schema_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestUnsupportedAndExtraFields(t *testing.T) {
	flag := func(name string, def bool) schema.Field {
		return schema.Field{Name: name, Type: schema.Boolean, Default: def}
	}
	s := &schema.Schema{Name: "long", Fields: []schema.Field{schema.PluginConfig(
		flag("off", false).AsRequired().AsUnsupported(),
		schema.ArrayOf(schema.OneOf("a", "b")).Named("list").Defaults([]any{"a", "b"}).Except("b").AsExtra(),
		schema.OneOf("x", "y").Named("mode").Except("y"),
		schema.RecordOf(flag("on", true)).Named("cloud").AsUnsupported().AsExtra(),
		schema.RecordOf().Named("opaque").AsUnsupported().AsExtra(),
		flag("newer", true).AsRequired().AsExtra(),
	)}}

	const plain, completed = `{"off":false}`, `{"list":["a","b"],"newer":true,"off":false}`
	for _, tt := range []struct{ in, stored, built, refused string }{
		{in: `{}`, stored: plain, built: completed},
		{in: `{"off":null,"cloud":null,"newer":null}`, stored: plain, built: completed},
		{in: `{"off":false,"list":["b","a"],"cloud":{"on":true},"opaque":{"k":null},"newer":true}`, stored: plain, built: completed},
		{in: `{"newer":false}`, stored: `{"newer":false,"off":false}`, built: `{"list":["a","b"],"newer":false,"off":false}`},
		{in: `{"off":true}`, refused: "config.off: not supported by Sluice"},
		{in: `{"cloud":{"on":false}}`, refused: `on = "not supported by Sluice"`},
		{in: `{"cloud":{"typo":1}}`, refused: `typo = "unknown field"`},
		{in: `{"opaque":{"k":1}}`, refused: "config.opaque: not supported by Sluice"},
		{in: `{"mode":"y"}`, refused: "config.mode: 'y' is not supported by Sluice"},
		{in: `{"list":["b"]}`, refused: "config.list: 'b' is not supported by Sluice"},
	} {
		t.Run(tt.in, func(t *testing.T) {
			config, err := schema.DecodeObject([]byte(tt.in))
			if err != nil {
				t.Fatal(err)
			}

			o, err := s.Process(schema.Object{"config": config}, schema.Insert, nil)
			if tt.refused != "" {
				if err == nil || !strings.Contains(err.Error(), tt.refused) {
					t.Fatalf("got %v, want %q", err, tt.refused)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}

			stored, _ := schema.EncodeJSON(o["config"])
			built, _ := s.CompleteConfig(stored)
			if string(stored) != tt.stored || string(built) != tt.built {
				t.Errorf("stored %s and built %s, want %s and %s", stored, built, tt.stored, tt.built)
			}
			if got := schema.Get(s.Read(o), "config.newer"); got == true {
				t.Error("the response has an extra field at its default")
			}
		})
	}
}

func TestDefaultingNulls(t *testing.T) {
	on := schema.Field{Name: "on", Type: schema.Boolean, Default: true}
	s := &schema.Schema{Name: "long", Fields: []schema.Field{schema.PluginConfig(
		on, on.Named("none"), on.Named("required").AsRequired(),
		schema.RecordOf(on).Named("record").AsRequired(), schema.ArrayOf(schema.RecordOf(on)).Named("list"),
	).DefaultingNulls("none")}}
	config := schema.Object{"on": nil, "none": nil, "required": nil, "record": nil, "list": []any{schema.Object{"on": nil}}}
	o, err := s.Process(schema.Object{"config": config}, schema.Insert, nil)
	if err != nil {
		t.Fatal(err)
	}
	stored, _ := schema.EncodeJSON(o["config"])
	if want := `{"list":[{"on":null}],"none":null,"on":null,"record":{"on":true},"required":true}`; string(stored) != want {
		t.Errorf("stored %s, want %s", stored, want)
	}
	built, _ := s.CompleteConfig(stored)
	if want := `{"list":[{"on":true}],"none":null,"on":true,"record":{"on":true},"required":true}`; string(built) != want {
		t.Errorf("built %s, want %s", built, want)
	}
}
