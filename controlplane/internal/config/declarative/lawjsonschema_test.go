package declarative_test

import (
	"maps"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestLawJSONSchemaAcceptsDocumentsAndExports(t *testing.T) {
	testkit.Integration(t)
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		document := configtest.Generate(t, o)
		g.apply(document)
		g.check(schemaError(t, document))

		var export strings.Builder
		g.check(g.WriteExport(t.Context(), &export, o.Workspace))
		exported, err := readAsEditor(export.String())
		g.check(err)
		g.check(schemaError(t, exported))
	})
}

func TestJSONSchemaAcceptsManifests(t *testing.T) {
	fixture := plugintest.NewFixture(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1})
	port := regexp.MustCompile(`"\$\w*PORT"`)

	for _, name := range plugins.Bundled().Names() {
		for _, text := range configsOf(plugintest.Of(t, name)) {
			expanded := port.ReplaceAllString(fixture.Expand(text), "1")
			expanded = strings.ReplaceAll(expanded, `"$REDIS"`, `{"host":"h"}`)

			config, err := schema.DecodeObject([]byte(expanded))
			if err == nil {
				err = schemaError(t, schema.Object{"plugins": []any{schema.Object{"name": name, "config": config}}})
			}
			if err != nil {
				t.Errorf("%s %s: %v", name, text, err)
			}
		}
	}
}

func configsOf(m *plugintest.Manifest) []plugintest.JSON {
	configs := []plugintest.JSON{m.Example, m.Form}
	for _, c := range m.Cases {
		configs = append(configs, c.Config)
	}
	for _, c := range m.Calls {
		configs = append(configs, c.Config)
	}
	for _, c := range m.Redis {
		configs = append(configs, c.Config)
	}

	for _, c := range m.Logins {
		configs = append(configs, c.Config)
	}
	for _, c := range m.Changes {
		configs = append(configs, c.Config)
	}
	for _, c := range m.Denials {
		configs = append(configs, c.Config)
	}
	for _, c := range []*plugintest.PerCaller{m.Cache, m.Limiter} {
		if c != nil {
			configs = append(configs, c.Config)
		}
	}

	if m.Benchmark != nil {
		configs = append(configs, m.Benchmark.Config)
	}
	return slices.DeleteFunc(configs, func(c plugintest.JSON) bool { return len(c) == 0 })
}

// sampleValues has values of every type, and those that Lua, vaults and ranges make special.
var sampleValues = []any{
	nil, true, false, int64(-1), int64(0), int64(1), int64(302), int64(70000), 0.5, "", "a", "5", "true", "{vault://env/a}",
	[]any{},
	[]any{nil},
	[]any{"a"},
	[]any{int64(1)},
	[]any{"{vault://env/a}"},
	[]any{schema.Object{}},
	schema.Object{},
	schema.Object{"misspelled": nil},
	schema.Object{"misspelled": "a"},
}

// Each field of each kind and plugin gets a template, the values that it declares, and one sample value for every eight seeds.
func TestLawJSONSchemaAcceptsValidFields(t *testing.T) {
	testkit.Integration(t)
	document := configtest.Generate(t, configtest.Options{Filters: true})
	for _, name := range entity.VaultNames() {
		document["vaults"] = append(document["vaults"].([]any), schema.Object{"name": name, "prefix": "other"})
	}

	random := rand.New(rand.NewPCG(1, 0))
	for _, def := range configtest.Kinds().All() {
		for _, e := range configtest.List(document, def.Kind()) {
			for _, f := range def.Schema.Fields {
				if f.Type == schema.Foreign && e[f.Name] != nil {
					e[f.Name] = schema.Object{"id": uuids.NamespaceOID.String()}
				}
			}

			whole := schema.Field{Fields: def.Schema.FieldsOf(e), Shorthands: def.Schema.Shorthands}
			if def.Kind() == "plugins" {
				e["enabled"] = false // which allows more values
			}
			eachPlace(whole, e, func(v any) any { return v }, func(f schema.Field, entityWith func(any) any) {
				checkPlace(t, def, f, entityWith, random)
			})
		}
	}
}

func checkPlace(t *testing.T, def *entity.Def, f schema.Field, entityWith func(any) any, random *rand.Rand) {
	t.Helper()
	refusal := func(v any) error { return schemaError(t, schema.Object{def.Kind(): []any{entityWith(v)}}) }
	loads := func(v any) bool {
		e, isObject := entityWith(v).(schema.Object)
		_, err := def.Schema.Process(e, schema.Declare, nil)
		return isObject && err == nil
	}

	if err := refusal(`${{ env "DECK_A" }}`); err != nil {
		t.Errorf("%s: %s refuses a template: %v", def.Kind(), f.Name, err)
	}

	values := slices.Concat(f.OneOfExtra, f.UnsupportedValues)
	if f.Referenceable {
		values = append(values, "{vault://env/a}")
	}
	order := random.Perm(len(sampleValues))
	for _, i := range order[:min(len(order), int(*lawSeeds/8))] {
		values = append(values, sampleValues[i])
	}

	for _, v := range values {
		if err := refusal(v); err != nil && loads(v) {
			t.Errorf("%s: %s refuses the valid value %#v: %v", def.Kind(), f.Name, v, err)
		}
	}

	misspelled := schema.Object{"misspelled": "a"}
	if len(f.Fields) > 0 && !f.Unsupported && refusal(misspelled) == nil && refusal(int64(1)) != nil {
		t.Errorf("%s: %s accepts a misspelled field", def.Kind(), f.Name)
	}
}

// eachPlace visits a field and all below it. entityWith returns the whole entity with another value in that place.
func eachPlace(f schema.Field, current any, entityWith func(any) any, visit func(schema.Field, func(any) any)) {
	visit(f, entityWith)

	if f.Elements != nil {
		var first any
		if list, _ := current.([]any); len(list) > 0 {
			first = list[0]
		}
		element := f.Elements.Named(f.Name + "[]")
		element.UnsupportedValues = f.UnsupportedValues
		eachPlace(element, first, func(v any) any { return entityWith([]any{v}) }, visit)
	}

	if f.Values != nil {
		key := "a"
		if f.Keys != nil && len(f.Keys.OneOf) > 0 {
			key = f.Keys.OneOf[0].(string)
		}
		eachPlace(f.Values.Named(f.Name+"{}"), nil, func(v any) any { return entityWith(schema.Object{key: v}) }, visit)
	}

	members := slices.Clone(f.Fields)
	for _, s := range f.Shorthands {
		members = append(members, s.Field)
	}
	record, _ := current.(schema.Object)
	for _, member := range members {
		eachPlace(member, record[member.Name], func(v any) any {
			changed := schema.Object{}
			maps.Copy(changed, record)
			changed[member.Name] = v
			return entityWith(changed)
		}, visit)
	}
}
