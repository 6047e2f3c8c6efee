package declarative_test

import (
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"uuid"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

type fixture struct {
	*declarative.Service
	t     *testing.T
	store *bolt.Store
	c     *catalog.Catalog
	kinds *entity.Kinds
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	return newFixtureWithFilters(t, entity.FilterRules{})
}

func newFixtureWithFilters(t testing.TB, filters entity.FilterRules) *fixture {
	t.Helper()
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	defining, err := definitions.NewStore(st, plugins.Bundled().Set, plugins.Bundled().LoadUploaded)
	if err != nil {
		t.Fatal(err)
	}
	kinds := entity.NewKinds(entity.Options{
		Plugins:      defining.Plugins.Schema,
		PartialSlots: plugins.Bundled().PartialSlots(),
		Extra:        plugins.Bundled().Entities(),
		Filters:      filters,
	})
	defining.Kinds = kinds
	c, err := catalog.New(t.Context(), catalog.Options{Plugins: defining.Plugins, Store: defining, Kinds: kinds})
	if err != nil {
		t.Fatal(err)
	}
	w := &fixture{Service: declarative.New(declarative.Options{Plugins: defining.Plugins, Catalog: c, Kinds: kinds}), store: st, c: c, kinds: kinds}
	w.t, _ = t.(*testing.T)
	return w
}

func (w *fixture) load(text string) (schema.Object, error) {
	w.t.Helper()
	result, _, err := w.Load(w.t.Context(), "", strings.NewReader(text), "", false)
	if err == nil {
		wantSchemaAccepts(w.t, text)
	}
	o, _ := result.(schema.Object)
	return o, err
}

const nestedDocument = `
_format_version: "3.0"
_comment: a whole gateway
_plugin_configs:
  strict: {minute: 5, policy: local}
services:
- name: s
  _comment: not kept
  url: http://up.example/base
  routes:
  - name: r
    paths: [/a]
    plugins:
    - {name: rate-limiting, _config: strict, config: {hour: 7}}
- host: nameless.example
  routes: [{paths: [/b]}]
- host: nameless.example
  routes: [{paths: [/c]}]
consumers:
- username: u
  keyauth_credentials: [{key: k}]
  acls: [{group: g}]
upstreams:
- name: up.example
  targets: [{target: "127.0.0.1:80"}, {target: "127.0.0.1:81", weight: 10}]
plugins:
- {name: key-auth, service: s}
`

func TestNesting(t *testing.T) {
	w := newFixture(t)
	result, err := w.load(nestedDocument)
	if err != nil {
		t.Fatal(err)
	}
	for kind, n := range map[string]int{
		"services": 3, "routes": 3, "consumers": 1, "keyauth_credentials": 1, "acls": 1, "upstreams": 1, "targets": 2, "plugins": 2,
	} {
		if got, _ := result[kind].(schema.Object); len(got) != n {
			t.Errorf("%d %s, want %d", len(got), kind, n)
		}
	}
	found := false
	for _, v := range result["plugins"].(schema.Object) {
		p, _ := v.(schema.Object)
		if config, _ := p["config"].(schema.Object); p["name"] == "rate-limiting" {
			found = config["minute"] == int64(5) && config["hour"] == int64(7) && p["route"] != nil
		}
	}
	if !found {
		t.Errorf("the plugin has not what _plugin_configs says: %v", result["plugins"])
	}
}

// TestExportRoundTrip checks that exporting and re-importing changes nothing. In particular, passwords
// are not hashed again.
func TestExportRoundTrip(t *testing.T) {
	w := newFixture(t)
	if _, err := w.load(nestedDocument + "\nbasicauth_credentials: [{username: b, password: p, consumer: u}]\n"); err != nil {
		t.Fatal(err)
	}

	text, err := w.Export(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(text, "service:\n") {
		t.Error("references are not written as ids")
	}

	before, err := w.store.Position()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.load(text); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	if after, err := w.store.Position(); err != nil || after != before {
		t.Errorf("position %v after %v, %v", after, before, err)
	}

	other := newFixture(t)
	if _, err := other.load(text); err != nil {
		t.Fatal(err)
	}
	if p, err := other.store.Position(); err != nil || p.Root != before.Root {
		t.Errorf("another store has another root: %v", err)
	}

	if again, err := w.Export(t.Context(), ""); err != nil || again != text {
		t.Errorf("a second export differs: %v", err)
	}
}

func TestDocumentFormats(t *testing.T) {
	for name, text := range map[string]string{
		"YAML":           "_format_version: '3.0'\nservices: [{name: s, host: h}]",
		"JSON":           `{"_format_version":"3.0","services":[{"name":"s","host":"h"}]}`,
		"YAML in JSON":   `{"config":"_format_version: '3.0'\nservices: [{name: s, host: h}]"}`,
		"number":         "_format_version: 3.0\nservices: [{name: s, host: h}]",
		"anchors":        "_format_version: '3.0'\nx: &x {host: h}\nservices: [{<<: *x, name: s}]",
		"indented":       "\n    _format_version: '3.0'\n    services:\n    - name: s\n      host: h\n",
		"no children":    "_format_version: '3.0'\nservices:\n- name: s\n  host: h\n  routes:\n  plugins: {}\n",
		"words of YAML":  "_format_version: '3.0'\nservices: [{name: 'on', host: 'no', enabled: off}]",
		"dump of Kong":   "_format_version: '3.0'\n_transform: false\nparameters:\n- created_at: ~\n  key: cluster_id\n  value: x\nservices: [{name: s, host: h}]\nsessions: [{session_id: x}]",
		"empty document": `{"_format_version":"3.0"}`,
	} {
		w := newFixture(t)
		result, err := w.load(strings.Replace(text, "x: &x {host: h}\n", "_ignore: &x {host: h}\n", 1))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if services, _ := result["services"].(schema.Object); len(services) != 1 && name != "empty document" {
			t.Errorf("%s: %v", name, result)
		}
	}

	w := newFixture(t)
	result, err := w.load(`{"_format_version":"1.1","routes":[{"name":"r","paths":["/x\\d+","/plain","/a//%62/./c","/%7B%62%2f.*"]}]}`)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range result["routes"].(schema.Object) {
		r, _ := v.(schema.Object)
		if diff := cmp.Diff([]any{`~/x\d+`, "/plain", "/a/b/c", `~/\{b%2F.*`}, r["paths"]); diff != "" {
			t.Error(diff)
		}
	}
}

// TestDerivedIDsMatchKong checks that entities without IDs get the IDs that Kong derives.
func TestDerivedIDsMatchKong(t *testing.T) {
	result, err := newFixture(t).load(`
_format_version: "3.0"
services:
- name: s
  host: h
  routes:
  - name: r
    paths: [/a]
    plugins: [{name: cors}]
  plugins: [{name: key-auth}]
consumers:
- username: u
  acls: [{group: g}]
  basicauth_credentials: [{username: b, password: p}]
plugins:
- {name: key-auth, route: r}
- {name: prometheus, tags: null, service: null}
upstreams:
- name: up
  targets: [{target: "a:80"}]
targets:
- {upstream: up, target: "b:80"}
vaults: [{name: env, prefix: my-v}]
`)
	if err != nil {
		t.Fatal(err)
	}

	for kind, ids := range map[string][]string{
		"routes":                {"da7ba03a-f1be-52d4-8a7e-c8f32640689a"},
		"consumers":             {"006a59a7-8eb1-5cc5-9890-db96d542fcca"},
		"acls":                  {"87bb557c-dc75-5234-88ea-8d45c0c4701b"},
		"basicauth_credentials": {"af43ae62-d1f2-5e0d-b8b4-953ba7d80355"},
		"targets":               {"4428ad3c-3e10-5136-8429-e58812740a10", "8cc27fdb-9dd7-53f2-8087-c02f92ec945f"},
		"vaults":                {"406ad1d4-58d3-5300-9cb7-c52678f8d0a9"},
		"plugins": {
			"6b97930f-b4b2-51d3-8244-e657cc33dba5",
			"8d257a85-2ac0-5869-b244-e2882409f85d",
			"a9d11628-ce50-5f63-9767-909c411edf06",
			"bc58dce7-b685-563d-b1e3-c3dd731c22e7",
		},
	} {
		if got := slices.Sorted(maps.Keys(result[kind].(schema.Object))); !slices.Equal(got, ids) {
			t.Errorf("%s: got %v, want %v", kind, got, ids)
		}
	}
}

func TestInvalidDocuments(t *testing.T) {
	w := newFixture(t)
	if _, err := w.load(nestedDocument); err != nil {
		t.Fatal(err)
	}
	before, err := w.store.Position()
	if err != nil {
		t.Fatal(err)
	}

	for text, wantMessage := range map[string]string{
		`{}`:                                 `declarative config is invalid: {_format_version="required field missing"}`,
		`{"_format_version":"9.0"}`:          `{_format_version="expected one of: 1.1, 2.1, 3.0"}`,
		`{"_format_version":"3.0","foo":[]}`: `{foo="unknown field"}`,
		`{"_format_version":"3.0","services":[{"name":"x"}]}`:                                                                                    `{services={{host="required field missing"}}}`,
		`{"_format_version":"3.0","services":{"a":1}}`:                                                                                           `{services="expected an array"}`,
		`{"_format_version":"3.0","services":[7]}`:                                                                                               `{services={"expected a record"}}`,
		`{"_format_version":"3.0","services":[{"name":"d","host":"h"},{"name":"d","host":"h"}]}`:                                                 `{services={[2]="uniqueness violation: 'services' entity with name set to 'd' already declared"}}`,
		`{"_format_version":"3.0","routes":[{"name":"r","paths":["/x"],"service":"nope"}]}`:                                                      `{routes={r={"invalid reference 'service: nope' (no such entry in 'services')"}}}`,
		`{"_format_version":"3.0","services":[{"name":"s","host":"h","routes":[{"paths":["x"]}]}]}`:                                              `{services={{routes={{paths={`,
		`{"_format_version":"3.0","plugins":[{"name":"key-auth","_config":"none"}]}`:                                                             `no such entry in _plugin_configs: none`,
		`{"_format_version":"3.0","services":[{"name":"s","host":"h","routes":1}]}`:                                                              `{services={{routes="expected an array"}}}`,
		`{"_format_version":"3.0","services":[{"name":"s","host":"h","plugins":[{"name":"key-auth","consumer":"nope"}]}]}`:                       `{plugins={["1"]={"invalid reference 'consumer: nope' (no such entry in 'consumers')"}}}`,
		`{"_format_version":"3.0","routes":[{"name":"r-1","paths":["/x"],"service":{"id":"` + uuid.Nil().String() + `"}}]}`:                      `{routes={["r-1"]={"invalid reference 'service: {\"id\":\"00000000-0000-0000-0000-000000000000\"}' (no such entry in 'services')"}}}`,
		`{"_format_version":"3.0","consumers":[{"username":"a","custom_id":"x"},{"username":"b","custom_id":"x"}]}`:                              `{consumers={b="uniqueness violation: 'consumers' entity with custom_id set to 'x' already declared"}}`,
		`{"_format_version":"3.0","services":[{"id":"` + uuid.Max().String() + `","host":"h"},{"id":"` + uuid.Max().String() + `","host":"h"}]}`: `'services' entity with primary key set to 'ffffffff-ffff-ffff-ffff-ffffffffffff' already declared`,
		`{"_format_version":"3.0","foo":1,"services":[{"name":"x"}]}`:                                                                            `{foo="unknown field",services={{host="required field missing"}}}`,
		`{"_format_version":"3.0","services":[{"id":7,"name":"x","host":"h"}]}`:                                                                  `{services={{id="expected a string"}}}`,
		`{"_format_version":"3.0","consumers":[{}]}`:                                                                                             `{consumers={{["@entity"]={"at least one of these fields must be non-empty: 'custom_id', 'username'"}}}}`,
		"bad: [yaml": "failed parsing declarative configuration",
		"7":          "expected an object",
		"":           "expected an object",
		"a: 1\na: 2": "duplicate key",
	} {
		_, err := w.load(text)
		rejected, ok := errors.AsType[*declarative.Error](err)
		if !ok || !strings.Contains(rejected.Error(), wantMessage) {
			t.Errorf("%s: got %v, want %s", text, err, wantMessage)
			continue
		}

		body, _ := rejected.Body().(schema.Object)
		if body["code"] != int64(14) || body["name"] != "invalid declarative configuration" || body["fields"] == nil {
			t.Errorf("%s: body %v", text, body)
		}
		if after, err := w.store.Position(); err != nil || after != before {
			t.Errorf("%s: something changed", text)
		}
	}
}

func TestFlattenedErrors(t *testing.T) {
	w := newFixture(t)
	_, _, err := w.Load(t.Context(), "",
		strings.NewReader(`{"_format_version":"3.0","services":[{"name":"x","tags":["t"],"routes":[{"name":"r","paths":["bad"]}]}],
		"consumers":[{"username":"u","keyauth_credentials":[{"key":1}]}],"upstreams":[{"targets":[{"target":"a"}]}],"foo":1}`), "", true)
	rejected, ok := errors.AsType[*declarative.Error](err)
	if !ok {
		t.Fatalf("got %v", err)
	}
	if diff := cmp.Diff(schema.Object{"foo": "unknown field"}, rejected.Fields); diff != "" {
		t.Error(diff)
	}

	b, err := json.Marshal(rejected.Flattened)
	if err != nil {
		t.Fatal(err)
	}
	var got []map[string]any
	if err := json.Unmarshal(b, &got); err != nil {
		t.Fatal(err)
	}

	want := []map[string]any{
		{
			"entity": map[string]any{"name": "r", "paths": []any{"bad"}}, "entity_name": "r", "entity_type": "route",
			"errors": []any{map[string]any{"type": "field", "field": "paths.1", "message": "should start with: / (fixed path) or ~/ (regex path)"}},
		},
		{
			"entity": map[string]any{"name": "x", "tags": []any{"t"}}, "entity_name": "x", "entity_type": "service", "entity_tags": []any{"t"},
			"errors": []any{map[string]any{"type": "field", "field": "host", "message": "required field missing"}},
		},
		{ // its ID was generated only for its targets
			"entity": map[string]any{}, "entity_type": "upstream",
			"errors": []any{map[string]any{"type": "field", "field": "name", "message": "required field missing"}},
		},
		{
			"entity": map[string]any{"key": 1.0}, "entity_type": "keyauth_credential",
			"errors": []any{map[string]any{"type": "field", "field": "key", "message": "expected a string"}},
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestDuplicateEntity checks that the error for a duplicate entity names the ID that both derive.
func TestDuplicateEntity(t *testing.T) {
	_, _, err := newFixture(t).Load(t.Context(), "", strings.NewReader(`{"_format_version":"3.0","upstreams":[
		{"name":"up","targets":[{"target":"a:80"},{"target":"a:80","tags":["again"]}]}]}`), "", true)
	rejected, ok := errors.AsType[*declarative.Error](err)
	if !ok {
		t.Fatalf("got %v", err)
	}
	const id = "4428ad3c-3e10-5136-8429-e58812740a10"
	want := []any{schema.Object{
		"entity": schema.Object{"id": id, "target": "a:80", "tags": []any{"again"}}, "entity_id": id, "entity_tags": []any{"again"}, "entity_type": "target",
		"errors": []any{schema.Object{
			"type":    "entity",
			"message": "uniqueness violation: 'targets' entity with primary key set to '" + id + "' already declared",
		}},
	}}
	if diff := cmp.Diff(want, rejected.Flattened); diff != "" {
		t.Error(diff)
	}
}

func TestErrorsDoNotHideEachOther(t *testing.T) {
	const (
		service   = "- {name: a, host: a, plugins: [{name: cors}]}\n"
		duplicate = "'services' entity with name set to 'a' already declared"
	)
	for _, tt := range []struct{ name, services, other string }{
		{"nested entity", service + service, "'plugins' entity"},
		{"nested entity in a long list", strings.Repeat("- host: a\n", 2000) + service + service, "'plugins' entity"},
		{
			"reference",
			"- {name: a, host: a}\n- {name: a, host: a}\n- {name: b, host: a, client_certificate: 4428ad3c-3e10-5136-8429-e58812740a10}\n",
			"4428ad3c",
		},
	} {
		_, err := newFixture(t).load(header + "services:\n" + tt.services)
		if err == nil || !strings.Contains(err.Error(), duplicate) || !strings.Contains(err.Error(), tt.other) {
			t.Errorf("%s: got %v, want both %q and %q", tt.name, err, duplicate, tt.other)
		}
	}
}

// Unnamed entities are reported by their index, which those of different parents can share.
func TestReferenceErrorsAtOnePosition(t *testing.T) {
	_, err := newFixture(t).load(header + `services:
- {name: a, host: a, plugins: [{name: rate-limiting, consumer: x, config: {minute: 1}}]}
- {name: b, host: b, plugins: [{name: rate-limiting, consumer: z, config: {minute: 1}}]}
`)
	const want = `declarative config is invalid: {plugins={["1"]={` +
		`"invalid reference 'consumer: x' (no such entry in 'consumers')","invalid reference 'consumer: z' (no such entry in 'consumers')"}}}`
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

// FuzzLoad checks that every document is either loaded or rejected.
func FuzzLoad(f *testing.F) {
	for _, seed := range []string{
		nestedDocument, `{}`, `{"_format_version":"3.0","services":[{"name":"x"}]}`,
		"a: &a [*a]", "- 1", "_format_version: '3.0'\nservices: {}", "? [a]\n: b", "!!binary x",
	} {
		f.Add(seed)
	}
	w := newFixture(f)
	f.Fuzz(func(t *testing.T, text string) {
		_, _, err := w.Load(t.Context(), "", strings.NewReader(text), "", true)
		if _, ok := errors.AsType[*declarative.Error](err); err != nil && !ok {
			t.Errorf("error %v is no refusal", err)
		}
	})
}
