package plugins_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// randomJSON returns an object or a list, or below the top level possibly a scalar.
func randomJSON(r *rand.Rand, depth int) any {
	kind := r.IntN(2 + depth)
	if kind > 1 {
		return []any{"text", 1.5, nil, true}[r.IntN(4)]
	}
	object := map[string]any{}
	list := []any{}
	for range r.IntN(4) {
		child := randomJSON(r, depth+1)
		object[[]string{"a", "b", "ab", "a.b", "b.a"}[r.IntN(5)]] = child
		list = append(list, child)
	}
	return []any{object, list}[kind]
}

// withoutMember returns a copy of v without the members whose keys, from the top down, spell name. It sets them to
// replacement instead unless that is "".
func withoutMember(v any, name, replacement string) any {
	switch v := v.(type) {
	case []any:
		list := []any{}
		for _, element := range v {
			list = append(list, withoutMember(element, name, replacement))
		}
		return list
	case map[string]any:
		object := map[string]any{}
		for key, child := range v {
			switch rest, leadsIn := strings.CutPrefix(name, key+"."); {
			case leadsIn:
				object[key] = withoutMember(child, rest, replacement)
			case key != name:
				object[key] = child
			case replacement != "":
				object[key] = replacement
			}
		}
		return object
	}
	return v
}

// transformJSON passes a body through a transformer, in the direction that it edits.
func transformJSON(p *pdktest.Plugin, name, body string) (result string, status int) {
	header := [][2]string{{"Content-Type", "application/json"}}
	if strings.HasPrefix(name, "request") {
		r := p.Do(pdktest.Request{Method: "POST", Header: header, Body: body})
		return r.Upstream.Body, r.Status
	}
	r := p.DoWith(pdktest.Request{}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{Header: header, Body: body} })
	return r.Body, r.Status
}

// buildTransformer builds a config in which LIST stands for the name of the lists for JSON.
func buildTransformer(t *testing.T, name, config string) *pdktest.Plugin {
	t.Helper()
	list := "json"
	if strings.HasPrefix(name, "request") {
		list = "body"
	}
	for _, p := range plugins.All {
		if p.Name == name {
			return pdktest.Build(t, pdktest.Options{Plugin: p, Config: "{" + strings.ReplaceAll(config, "LIST", list) + "}"})
		}
	}
	t.Fatalf("there is no plugin %s", name)
	return nil
}

// Every transformer removes or replaces each member that a name can mean, and nothing else.
func TestRemovalsReachListsAndPaths(t *testing.T) {
	for _, c := range []struct{ plugin, more string }{
		{"request-transformer", ""},
		{"request-transformer-advanced", ""},
		{"request-transformer-advanced", `,"dots_in_keys":false`},
		{"response-transformer", ""},
		{"response-transformer-advanced", ""},
		{"response-transformer-advanced", `,"dots_in_keys":false`},
	} {
		r := rand.New(rand.NewPCG(139, 2))
		for _, name := range []string{"a", "a.b", "a.b.a"} {
			for replacement, operation := range map[string]string{"": `"remove":{"LIST":["%s"]}`, "***": `"replace":{"LIST":["%s:***"]}`} {
				config := fmt.Sprintf(operation, name) + c.more
				p := buildTransformer(t, c.plugin, config)
				changed := 0
				for range 300 {
					document := randomJSON(r, 0)
					body, _ := json.MarshalIndent(document, "", " ")
					want := withoutMember(document, name, replacement)
					if !reflect.DeepEqual(document, want) {
						changed++
					}

					text, status := transformJSON(p, c.plugin, string(body))
					var got any
					if err := json.Unmarshal([]byte(text), &got); err != nil || !reflect.DeepEqual(got, want) {
						t.Fatalf("%s with %s turned %s into %d %s, want %v", c.plugin, config, body, status, text, want)
					}
				}
				if changed == 0 {
					t.Errorf("no document has %s", name)
				}
			}
		}
	}
}

func TestRemovalsBesideOtherRules(t *testing.T) {
	const refused = ""
	large := `"` + strings.Repeat("x", 8<<20) + `"`
	for _, c := range []struct{ plugins, config, body, want string }{
		{"request response", `"remove":{"LIST":["a"]}`, `[ {"b": 12345678901234567890} ]`, `[ {"b": 12345678901234567890} ]`},
		{"request response", `"remove":{"LIST":["a"]}`, `{"b":{"a":1}}`, `{"b":{"a":1}}`},
		{"request response", `"remove":{"LIST":["a"]}`, "\ufeff" + `[{"\u0061":1,"b":2,"a":3}]`, `[{"b":2}]`},
		{"request response", `"remove":{"LIST":["a[*].b","[*].c"]}`, `[{"a":[{"b":1}],"c":2}]`, `[{"a":[{}]}]`},
		{"request response", `"remove":{"LIST":["a.b"]}`, `{"a":{"b":1}`, refused},
		{"request response", `"remove":{"LIST":["a"]}`, `[{"a":1}] []`, refused},
		{"request response", `"remove":{"LIST":["a.b"]}`, `[1,`, `[1,`},
		{"request response", `"rename":{"LIST":["c:a"]},"replace":{"LIST":["a.b:x"]}`, `{"c":{"b":1}}`, `{"a":{"b":"x"}}`},
		{"request response", `"replace":{"LIST":["a.b:x"]},"append":{"LIST":["a.b:y"]}`, `{"a.b":1}`, `{"a.b":["x","y"]}`},
		{"request response", `"rename":{"LIST":["a:b"]},"add":{"LIST":["c.d:x"]}`, `[{"a":1}]`, `[{"a":1}]`},
		{"request-advanced response-advanced", `"remove":{"LIST":["a.b"]},"allow":{"LIST":["a"]}`, `{"a":{"b":1,"c":2},"d":3}`, `{"a":{"c":2}}`},
		{"request-advanced response-advanced", `"allow":{"LIST":["a.b"]}`, `{"a":{"b":1}}`, `{}`},
		{"request-advanced response-advanced", `"allow":{"LIST":["a"]}`, `[{"a":1}]`, refused},
		{"response", `"remove":{"LIST":["a"]},"replace":{"LIST":["b:x"]}`, `[{"a":[1],"c":` + large + `},[{"b":{}}]]`, `[{"c":` + large + `},[{"b":"x"}]]`},
		{"response", `"remove":{"LIST":["a.b"]},"replace":{"LIST":["a.c:x"]}`, `{"a":[{"b":` + large + `,"c":1}],"a.b":2}`, `{"a":[{"c":"x"}]}`},
		{"request", `"replace":{"LIST":["a:` + strings.Repeat("x", 200) + `"]}`, `[` + strings.Repeat(`{"a":1},`, 100_000) + `1]`, refused},
	} {
		for short := range strings.FieldsSeq(c.plugins) {
			direction, _, _ := strings.Cut(short, "-")
			name := direction + "-transformer" + strings.TrimPrefix(short, direction)
			got, status := transformJSON(buildTransformer(t, name, c.config), name, c.body)
			if status >= 400 {
				got = refused
			}
			if got != c.want {
				t.Errorf("%s with %.80s turned %.80s into %d %.80s, want %.80s", name, c.config, c.body, status, got, c.want)
			}
		}
	}
}
