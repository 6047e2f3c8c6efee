package declarative_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// marker is the secret that no message may have.
const marker = "Zq7xK9wP"

// markedValues have the marker in each part of a value that can be secret, in valid and invalid forms.
var markedValues = []any{
	marker,
	"a b\"\x01 " + marker + " (",
	"one " + marker + "\ntwo " + marker,
	marker + strings.Repeat(" é(", 500) + marker,
	"name:" + marker,
	"bad name:" + marker + "\n",
	"name:$(" + marker + " " + marker + ")",
	"https://user:" + marker + "@host.test/?q=" + marker,
	"bad://user:" + marker + "@ho st:port/",
	"/path ?q=" + marker,
	"{vault://no such/a?q=" + marker + "}",
	`http.headers.a == "` + marker + `" &&`,
	`http.headers.a ~ "(` + marker + `"`,
	`{"` + marker + `": ` + marker + `}`,
	`{"type": "` + marker + `", "$ref": "` + marker + `"}`,
	"-----BEGIN PRIVATE KEY-----\n" + marker + "\n-----END PRIVATE KEY-----",
	[]any{marker},
	schema.Object{"a": marker},
}

// placements returns, by path, a copy of old for each string in a field, which is replaced with v.
func placements(f *schema.Field, old, v any) map[string]any {
	out := map[string]any{}
	switch {
	case f.Elements != nil:
		list, _ := old.([]any)
		for path, element := range placements(f.Elements, append(list, nil)[0], v) {
			out["[]"+path] = []any{element}
		}
	case f.Values != nil:
		for path, value := range placements(f.Values, nil, v) {
			out[".*"+path] = schema.Object{"a": value}
			if key, ok := v.(string); ok {
				out[".KEY"+path] = schema.Object{key: value}
			}
		}
		if key, ok := v.(string); ok {
			out[".KEY"] = schema.Object{key: []any{false}}
		}
	case len(f.Fields) > 0:
		members := slices.Clone(f.Fields)
		for i := range f.Shorthands {
			members = append(members, f.Shorthands[i].Field)
		}
		record, _ := old.(schema.Object)
		for i := range members {
			name := members[i].Name
			for path, value := range placements(&members[i], record[name], v) {
				changed := schema.Object{}
				maps.Copy(changed, record)
				changed[name] = value
				out["."+name+path] = changed
			}
		}
	case !slices.Contains([]schema.Type{schema.Foreign, schema.Boolean, schema.Integer, schema.Number}, f.Type):
		out[""] = v
	}
	return out
}

// markedEntities returns, by path, the variants of an entity in which a diff would hide the marker.
func markedEntities(def *entity.Def, e schema.Object) map[string][]any {
	root := &schema.Field{Fields: def.Schema.FieldsOf(e), Shorthands: def.Schema.Shorthands}
	out := map[string][]any{}
	for _, v := range markedValues {
		for path, variant := range placements(root, e, v) {
			shown, _ := mask.Entity(def.Schema, variant.(schema.Object))
			if !strings.Contains(fmt.Sprint(shown), marker) {
				out[path] = append(out[path], variant)
			}
		}
	}
	return out
}

func TestLawMessagesHideWhatTheDiffMasks(t *testing.T) {
	testkit.Integration(t)
	pool, err := lua.NewPool(lua.Options{Machines: 1})
	g := newGateway(t, nil)
	g.check(err)
	g.restart(catalog.Options{Plugins: plugins.Bundled().Set, Check: catalog.PluginLoadCheck(pool)})
	document := configtest.Generate(t, configtest.Options{Filters: true})
	g.apply(document)

	tested := map[string]bool{}
	for _, def := range configtest.Kinds().All() {
		for _, e := range configtest.List(document, def.Kind()) {
			for path, variants := range markedEntities(def, e) {
				field := def.Kind() + path
				if strings.HasPrefix(path, ".config") {
					field = cmp.Or(schema.GetString(e, def.Schema.SubschemaKey), def.Kind()) + path
				}
				if tested[field] {
					continue
				}
				tested[field] = true
				for _, message := range g.messagesAbout(def, variants) {
					if at := strings.Index(message, marker); at >= 0 {
						t.Errorf("%s: a message has the secret: %.200q", field, message[max(0, at-100):])
						break
					}
				}
			}
		}
	}
	for _, field := range []string{"keyauth_credentials.key", "rate-limiting.config.redis.password", "services.url"} {
		if !tested[field] {
			t.Errorf("%s is not among the %d tested fields", field, len(tested))
		}
	}
}

// messagesAbout returns the errors and warnings for a document that has each entity twice, and those for a controller.
func (g *gateway) messagesAbout(def *entity.Def, entities []any) (messages []string) {
	document := schema.Object{"_format_version": "3.0", def.Kind(): slices.Concat(entities, entities)}
	_, err := g.Preview(g.context(), "", g.encode(document), true, false)
	messages = append(declarative.LinesOf(err), fmt.Sprint(err), g.warnings)
	if invalid, ok := errors.AsType[*declarative.Error](err); ok {
		messages = append(messages, fmt.Sprint(invalid.Body()))
	}
	for _, e := range entities {
		in := schema.Clone(e.(schema.Object))
		for i := range def.Schema.Fields {
			if f := &def.Schema.Fields[i]; f.Type == schema.Foreign && in[f.Name] != nil {
				in[f.Name] = schema.Object{"id": "00000000-0000-4000-8000-000000000001"}
			}
		}
		_, err := g.c.Prepare(def, in, nil)
		messages = append(messages, fmt.Sprint(err))
	}
	return messages
}

func TestErrorsOfFilesHideSecrets(t *testing.T) {
	t.Setenv("DECK_KEY", marker)
	g := newGateway(t, nil)
	for value, want := range map[string]string{
		marker + "\n  - key: " + marker:                                "with key set to '******' already declared",
		"Zq7\n  - key: Zq7":                                            "with key set to '******' already declared",
		"*" + marker:                                                   "unknown anchor",
		"!!int " + marker:                                              "expected a number",
		"!!bool " + marker:                                             "expected a boolean",
		"{" + marker + ": 1, " + marker + ": 2}":                       "duplicate key",
		"k\n  - {key:" + marker + "}":                                  "key:******: unknown field",
		`${{ env "DECK_KEY" | toInt }}`:                                "toInt: expected an integer",
		`${{ env "DECK_KEY" | toBool }}`:                               "toBool: expected a boolean",
		`${{ env "DECK_KEY" | toFloat }}`:                              "toFloat: expected a number",
		`${{ env "DECK_KEY" | env }}`:                                  "must start with DECK_",
		`${{ toInt (or (env "DECK_KEY") "` + marker + `") }}`:          `toInt (or (env "DECK_KEY") "******")`,
		`${{ "` + marker + `"x }}`:                                     "line 5",
		"k\nkeyauth_credentials: [{consumer: x, key: " + marker + "}]": "invalid reference",
	} {
		text, err := declarative.RenderBytes([]byte(keyDocument + value))
		if err == nil {
			_, err = g.diff(string(text))
		}
		_, unexpanded := g.diff(keyDocument + value)
		got := fmt.Sprint(err, declarative.LinesOf(err), unexpanded)
		if !strings.Contains(got, want) || strings.Contains(got, "Zq7") {
			t.Errorf("%s: got %s, want %q without the secret", value, got, want)
		}
	}
}
