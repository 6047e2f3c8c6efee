package catalog_test

import (
	"cmp"
	"maps"
	"net"
	"reflect"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// A config is as valid with vault references as with literals. The configs are those of the manifests, and
// all that differ from an example in one field.
func TestEveryConfigValidatesAlikeWithReferences(t *testing.T) {
	testkit.Integration(t)
	registry := plugins.NewRegistry(plugins.All)
	def := entity.NewKinds(entity.Options{Plugins: registry.Schema}).ByKind("plugins")
	load := catalog.PluginLoadCheck(nil)
	validate := func(name string, config any) error {
		o, err := def.Schema.Process(schema.Object{"name": name, "config": config}, schema.Insert, nil)
		if err != nil {
			return err
		}
		return load(registry.Set, o)
	}

	for _, p := range plugins.All {
		f := p.Schema.Field("config")
		configs := manifestConfigs(t, p.Name)
		for i := range configs {
			configs[i] = plugintest.MapSecrets(f, configs[i], resolveSample)
		}

		example := withOptionalSecrets(f, configs[0], func(config any) bool { return validate(p.Name, config) == nil })
		for _, config := range append(configs, neighbors(f, example)...) {
			referring := plugintest.MapSecrets(f, config, func(string) string { return "{vault://env/secret}" })
			if reflect.DeepEqual(config, referring) {
				continue
			}

			want := validate(p.Name, config)
			if want != nil && strings.Contains(want.Error(), "all or none of these fields") {
				continue // Kong skips this rule for a reference, and such configs run
			}
			if got := validate(p.Name, referring); (got == nil) != (want == nil) {
				t.Errorf("%s: got %v with references, but %v with literals", p.Name, got, want)
			}
		}
	}
}

// sampleSecret is a header entry, a line of htpasswd, and long enough for any HMAC.
var sampleSecret = "a:{PLAIN}" + strings.Repeat("b", 64)

// resolveSample replaces references, and secrets that are too short to be keys.
func resolveSample(text string) string {
	if schema.IsReference(text) || strings.Contains(text, "secret") {
		return sampleSecret
	}
	return text
}

// withOptionalSecrets sets each unset password of a config with which it stays valid.
func withOptionalSecrets(f *schema.Field, config any, valid func(any) bool) schema.Object {
	out := maps.Clone(config.(schema.Object))
	for _, member := range f.Fields {
		freeForm := strings.HasSuffix(member.Name, "secret") || strings.HasSuffix(member.Name, "password")
		if !member.Referenceable || !freeForm || out[member.Name] != nil {
			continue
		}
		out[member.Name] = sampleSecret
		if !valid(out) {
			delete(out, member.Name)
		}
	}
	return out
}

// manifestConfigs returns a plugin's configs, starting with its example.
func manifestConfigs(t *testing.T, plugin string) (configs []any) {
	t.Helper()
	m := plugintest.Of(t, plugin)
	texts := []plugintest.JSON{m.Example, m.Form}
	for _, c := range m.Cases {
		texts = append(texts, c.Config)
	}
	for _, login := range m.Logins {
		texts = append(texts, login.Config)
	}
	for _, d := range m.Denials {
		texts = append(texts, d.Config)
	}
	fixture := plugintest.NewFixture(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9})
	servers := strings.NewReplacer("$PEER", "127.0.0.1:9", `"$LDAP_PORT"`, "9")
	for _, text := range texts {
		o, err := schema.DecodeObject([]byte(servers.Replace(fixture.Expand(cmp.Or(text, "{}")))))
		if err != nil {
			t.Fatal(err)
		}
		configs = append(configs, o)
	}
	return configs
}

// neighbors returns the values of a field that differ from value in one place.
func neighbors(f *schema.Field, value any) (out []any) {
	switch {
	case f.Type == schema.Record:
		record, _ := value.(schema.Object)
		for _, member := range f.Fields {
			if record[member.Name] != nil {
				without := maps.Clone(record)
				delete(without, member.Name)
				out = append(out, without)
			}
			for _, other := range neighbors(&member, record[member.Name]) {
				changed := schema.Object{}
				maps.Copy(changed, record)
				changed[member.Name] = other
				out = append(out, changed)
			}
		}
	case f.Elements != nil:
		var first any
		if list, _ := value.([]any); len(list) > 0 {
			first = list[0]
		}
		for _, element := range neighbors(f.Elements, first) {
			out = append(out, []any{element})
		}
	case f.Values != nil:
		for _, element := range neighbors(f.Values, nil) {
			out = append(out, schema.Object{"a": element})
		}
	case f.OneOf != nil:
		return f.OneOf
	case f.Type == schema.Boolean:
		return []any{true, false}
	case f.Type == schema.String && value == nil:
		alone := &schema.Schema{Name: "field", Fields: []schema.Field{f.Named("value")}}
		for _, text := range []string{sampleSecret, "a", "http://127.0.0.1:9/a"} {
			if _, err := alone.Process(schema.Object{"value": text}, schema.Insert, nil); err == nil {
				return []any{text}
			}
		}
	}
	return out
}
