package plugins_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// nonDefault returns a value that is valid for f, but not its default.
func nonDefault(f *schema.Field) any {
	if i := slices.IndexFunc(f.OneOf, func(v any) bool { return v != f.Default }); i >= 0 {
		return f.OneOf[i]
	}
	switch f.Type {
	case schema.Boolean:
		return f.Default != true
	case schema.Integer, schema.Number:
		return int64(7)
	case schema.Array, schema.Set:
		return []any{nonDefault(f.Elements)}
	case schema.Map:
		return schema.Object{"k": nonDefault(f.Values)}
	case schema.Record:
		if len(f.Fields) == 0 {
			return schema.Object{"undeclared": "x"}
		}
		return schema.Object{f.Fields[0].Name: nonDefault(&f.Fields[0])}
	}
	return cmp.Or(map[string]string{"url": "http://a.test", "path": "/a"}[f.CheckName], "other")
}

// eachUnsupported calls yield with each copy of value in which one field has an unsupported value.
func eachUnsupported(f *schema.Field, value any, path string, yield func(path string, changed any)) {
	if f.Unsupported {
		yield(path, nonDefault(f))
		return
	}
	for _, v := range f.UnsupportedValues {
		if f.Elements != nil {
			v = []any{v}
		}
		yield(path, v)
	}
	if list, _ := value.([]any); len(list) > 0 && f.Elements != nil {
		eachUnsupported(f.Elements, list[0], path, func(path string, v any) { yield(path, []any{v}) })
	}
	record, given := value.(schema.Object)
	if !given {
		record, _ = f.Default.(schema.Object)
	}
	for _, member := range f.Fields {
		eachUnsupported(&member, record[member.Name], path+"."+member.Name, func(path string, v any) {
			changed := schema.Object{}
			maps.Copy(changed, record)
			changed[member.Name] = v
			yield(path, changed)
		})
	}
}

func TestDisabledPluginsKeepUnsupportedValues(t *testing.T) {
	s := entity.Plugins(plugins.Bundled().Schema, nil).Schema
	isUnsupported := func(err error) bool { return strings.Contains(fmt.Sprint(err), schema.MsgUnsupported) }

	tested := 0
	for _, p := range plugins.All {
		example, err := schema.DecodeObject([]byte(cmp.Or(string(plugintest.Of(t, p.Name).Example), "{}")))
		if err != nil {
			t.Fatal(err)
		}

		eachUnsupported(p.Schema.Field("config"), example, p.Name, func(path string, config any) {
			if _, err := s.Process(schema.Object{"name": p.Name, "config": config}, schema.Insert, nil); err == nil {
				return // the field's feature is off
			}
			if strings.HasSuffix(path, ".genai_category") {
				return // it contradicts the route_type of the example
			}

			tested++
			stored, err := s.Process(schema.Object{"name": p.Name, "config": config, "enabled": false}, schema.Insert, nil)
			if err != nil {
				t.Errorf("%s, disabled: %v", path, err)
				return
			}

			if _, err := s.Process(schema.Object{"enabled": true}, schema.Update, stored); !isUnsupported(err) {
				t.Errorf("%s, enabled by an update: got %v, want %q", path, err, schema.MsgUnsupported)
			}

			shown := s.Read(stored)
			body, _ := s.Encode(stored)
			want, _ := schema.EncodeJSON(shown)
			if got, ok := s.AppendResponse(nil, body); ok && !bytes.Equal(got, want) {
				t.Errorf("%s: AppendResponse = %s, want %s", path, got, want)
			}

			shown["enabled"] = true
			if _, err := s.Process(shown, schema.Declare, stored); !isUnsupported(err) {
				t.Errorf("%s, enabled in a dump: got %v, want %q", path, err, schema.MsgUnsupported)
			}
		})
	}

	t.Logf("tested %d values", tested)
	if tested == 0 {
		t.Error("no plugin has an unsupported value")
	}
}
