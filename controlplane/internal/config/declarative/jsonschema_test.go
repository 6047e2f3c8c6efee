package declarative_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// Besides these tests, fixture.load checks each document that loads against the JSON Schema, and gateway.dumpWith each dump.

func jsonSchemaOf(d *dialect.Dialect) (any, error) {
	var text bytes.Buffer
	bundled := plugins.Bundled()
	filters := entity.FilterRules{Names: []string{"filter", "my_filter"}} // those of configtest and of the manual
	kinds := entity.NewKinds(entity.Options{Plugins: bundled.Schema, PartialSlots: bundled.PartialSlots(), Extra: bundled.Entities(), Filters: filters})

	s := declarative.New(declarative.Options{Plugins: bundled.Set, Kinds: kinds})
	if err := s.WriteJSONSchema(&text, d); err != nil {
		return nil, err
	}
	return jsonschema.UnmarshalJSON(&text)
}

// compiledSchema also checks the schema against that of draft 7.
var compiledSchema = sync.OnceValues(func() (*jsonschema.Schema, error) {
	document, err := jsonSchemaOf(nil)
	if err != nil {
		return nil, err
	}

	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("urn:sluice", document); err != nil {
		return nil, err
	}
	return compiler.Compile("urn:sluice")
})

// schemaError returns why the JSON Schema refuses a document, or nil.
func schemaError(t *testing.T, document any) error {
	t.Helper()
	compiled, err := compiledSchema()
	if err != nil {
		t.Fatal(err)
	}
	return compiled.Validate(document)
}

// readAsEditor parses a file without expanding its templates.
func readAsEditor(text string) (any, error) {
	var document any
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return nil, err
	}

	encoded, err := json.Marshal(document)
	if err != nil {
		return nil, err
	}
	return jsonschema.UnmarshalJSON(bytes.NewReader(encoded))
}

// wantSchemaAccepts ignores a text that only Sluice's parser reads, such as one with a template in a flow mapping.
func wantSchemaAccepts(t *testing.T, text string) {
	t.Helper()
	if len(text) > 256<<10 { // the tests of large documents repeat a few entities
		return
	}

	document, err := readAsEditor(text)
	if err != nil {
		return
	}
	if err := schemaError(t, document); err != nil {
		t.Errorf("the JSON Schema refuses a valid document: %v\n%.2000s", err, text)
	}
}

func TestJSONSchemaAgreesWithLoaderOnForms(t *testing.T) {
	t.Setenv("DECK_N", "5")
	t.Setenv("DECK_ON", "true")
	t.Setenv("DECK_PLUGIN", "cors")
	g := newGateway(t, nil)
	const service = "services: [{name: s, host: h}]\n"

	for text, want := range map[string]bool{
		"_format_version: 1.1\nroutes: [{paths: ['/a.*']}]": true,
		"_format_version: '2.1'":                            true,
		"_format_version: 3":                                true,
		"_format_version: '4.0'":                            false,

		"_comment: [a]\n_ignore: [&a {b: c}]\n_konnect: {a: b}\nsessions: [{}]\nlicenses: []\nroutes:\nconsumers: {}": true,
		"licenses: [{}]":      false,
		"servces: []":         false,
		"services: {name: s}": false,

		"_info: {select_tags: [a], defaults: {route: {strip_path: false}}, default_lookup_tags: {routes: [b]}, newer: 1}": true,
		"_info: {select_tags: a}": false,

		"services: [{url: 'http://h', routes: [{paths: [/a], plugins: [{name: cors, _comment: c}]}]}]": true,
		"services: [{url: 'http://h', routes: [{pahts: [/a]}]}]":                                       false,
		"services: [{url: 'http://h', targets: [{target: h}]}]":                                        false,
		"services: [{host: h, port: 70000}]":                                                           false,
		"services: [{host: h, port: '80'}]":                                                            false,
		"services: [{host: h, protocol: htp}]":                                                         false,
		"services: [{host: h, enabled: off}]":                                                          true,
		"upstreams: [{name: u, targets: ['h:80', {target: 'h:81'}]}]":                                  true,

		service + "routes: [{paths: [/a], service: s}, {paths: [/b], service: {name: s, host: ignored}}]": true,
		service + "routes: [{paths: [/a], service: [s]}]":                                                 false,

		"consumer_groups: [{name: a}, {name: b, consumers: [u]}]\nconsumers: [{username: u, groups: [{name: a}], consumer_groups: [b]}]": true,
		"consumers: [{username: u, username_lower: u, type: 0, keyauth_credentials: [k, {key: l, ttl: 60}]}]":                            true,
		"consumers: [{username: u, keyauth_credentials: [{kye: k}]}]":                                                                    false,

		"_info: {consumer_group_policy_overrides: true}\nconsumer_groups: [{name: a, plugins: [{config: {limit: [1], window_size: [1]}}]}]": true,

		service + "custom_entities: [{type: degraphql_routes, fields: {service: s, uri: /a, query: '{a}'}}]": true,
		service + "custom_entities: [{type: degraphql_routes, fields: {service: s, url: /a, query: '{a}'}}]": false,
		"graphql_ratelimiting_advanced_cost_decoration: [{type_path: Query.a}]":                              true,

		"_plugin_configs: {c: {minute: 1}}\nplugins: [{name: rate-limiting, _config: c}]": true,
		"plugins: [{name: rate-limiting, config: {minute: 1, redis_host: h, redis: []}}]": true,
		"plugins: [{name: rate-limiting, config: {minuet: 1}}]":                           false,
		"plugins: [{name: key-atuh}]":                                                     false,
		"services: [{host: h, routes: [{paths: [/a], plugins: [{name: key-atuh}]}]}]":     false,
		"cloned_plugins: [{name: second, ref: key-auth}]\nplugins: [{name: second}]":      true,
		"plugins: [{config: {}}]":                                                         false,
		"plugins: [{name: key-auth, consumer: u}]\nconsumers: [{username: u}]":            false,
		"vaults: [{name: env, prefix: mine, config: {prefx: A}}]":                         false,
		"partials: [{type: redis-ce, config: {hots: h}}]":                                 false,

		"partials: [{name: r, type: redis-ce, config: {host: h}}]\n" +
			"plugins: [{name: rate-limiting, config: {day: 1, policy: redis}, partials: [{name: r}]}]": true,

		"services:\n- host: h\n  port: ${{ env \"DECK_N\" }}\n  enabled: ${{ env \"DECK_ON\" | toBool }}": true,
		"plugins:\n- name: ${{ env \"DECK_PLUGIN\" }}\n  config:\n    max_age: 1${{ env \"DECK_N\" }}":    true,
	} {
		if !strings.HasPrefix(text, "_format_version") {
			text = "_format_version: '3.0'\n" + text
		}
		document, err := readAsEditor(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}

		if err := schemaError(t, document); (err == nil) != want {
			t.Errorf("Validate(%q) = %v, want valid = %v", text, err, want)
		}
		if err := g.loadError(text); (err == nil) != want {
			t.Errorf("Load(%q) = %v, want valid = %v", text, err, want)
		}
	}
}

func (g *gateway) loadError(text string) error {
	document, err := declarative.Render(strings.NewReader(text))
	if err != nil {
		return err
	}
	_, err = g.Preview(g.context(), "", document, false, false)
	return err
}

func TestJSONSchemaHasDescriptionsAndDefaults(t *testing.T) {
	for d, protocols := range map[*dialect.Dialect]string{nil: "[http https]", dialect.Of("3.15"): "[https]"} {
		document, err := jsonSchemaOf(d)
		if err != nil {
			t.Fatal(err)
		}

		field := schema.Get(document.(schema.Object), "definitions.routes.properties.protocols").(schema.Object)
		if got := fmt.Sprint(field["default"]); got != protocols {
			t.Errorf("Kong %s: the default of protocols is %s, want %s", d.Version(), got, protocols)
		}
		if want := configtest.Kinds().ByKind("routes").Schema.Field("protocols").Description; field["description"] != want {
			t.Errorf("the description of protocols is %v, want %s", field["description"], want)
		}
	}
}

// embeddedTexts finds the texts that may be declarative files, by the extension of the file that has them.
var embeddedTexts = map[string][]*regexp.Regexp{
	".md":   {regexp.MustCompile("(?s)```(?:yaml|json)\n(.*?)```"), hereDocument},
	".sh":   {hereDocument},
	".go":   {regexp.MustCompile("`([^`]*_format_version[^`]*)`")},
	".yml":  {wholeFile},
	".yaml": {wholeFile},
}

var (
	hereDocument = regexp.MustCompile(`(?s)<<'?EOF'?[^\n]*\n(.*?)\nEOF`)
	wholeFile    = regexp.MustCompile(`(?s)^(.*_format_version.*)$`)
)

// The manual's whole files must be accepted. Fragments and tests' documents may be wrong on purpose, so the loader decides.
func TestJSONSchemaAcceptsTheRepositorysFiles(t *testing.T) {
	testkit.Integration(t)
	g := newGateway(t, nil)
	accepted := 0

	check := func(path, text string) {
		isWhole := strings.HasPrefix(text, "_format_version") || strings.Contains(text, "\n_format_version")
		isManuals := isWhole && filepath.Ext(path) == ".md"

		document, err := readAsEditor(text)
		if err == nil {
			err = schemaError(t, document)
		}
		if !strings.Contains(text, "_format_version") {
			text = "_format_version: '3.0'\n" + text
		}

		switch {
		case err == nil:
			accepted++
		case isManuals, document != nil && g.loadError(text) == nil:
			t.Errorf("%s: an editor refuses this file: %v\n%s", path, err, text)
		}
	}

	g.check(filepath.WalkDir("../../../..", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains([]string{".git", ".run", "bin", "node_modules"}, entry.Name()) {
			return filepath.SkipDir
		}
		patterns := embeddedTexts[filepath.Ext(path)]
		if err != nil || patterns == nil {
			return err
		}

		content, err := os.ReadFile(path)
		if filepath.Ext(path) != ".md" && !bytes.Contains(content, []byte("_format_version")) {
			return err
		}
		for _, pattern := range patterns {
			for _, found := range pattern.FindAllSubmatch(content, -1) {
				check(path, string(found[1]))
			}
		}
		return err
	}))

	t.Logf("accepted %d files", accepted)
	if accepted < 100 {
		t.Errorf("found %d files, want at least 100", accepted)
	}
}
