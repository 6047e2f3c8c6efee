package declarative_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func saveDocument(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kong.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// runEachReading runs a test with documents as they are and as "apply" sends them, each whole and split.
func runEachReading(t *testing.T, test func(t *testing.T, load func(w *fixture, text string) error)) {
	runWholeAndSplit(t, func(t *testing.T) {
		load := func(w *fixture, document io.Reader) error {
			_, _, err := w.Load(t.Context(), "", document, "", false)
			return err
		}
		test(t, func(w *fixture, text string) error { return load(w, strings.NewReader(text)) })
		test(t, func(w *fixture, text string) error {
			files, err := declarative.ReadFiles(t.Context(), []string{saveDocument(t, text)})
			if err != nil {
				return err
			}
			return load(w, bytes.NewReader(files.JSON))
		})
	})
}

// first returns the only entity of a kind.
func (w *fixture) first(kind string) schema.Object {
	w.t.Helper()
	page, err := w.c.List(w.t.Context(), w.kinds.ByKind(kind), catalog.ListOptions{})
	if err != nil || len(page.Entities) != 1 {
		w.t.Fatalf("got %v and %v, want one of %s", page, err, kind)
	}
	return page.Entities[0]
}

// wantValues compares the values at paths such as "routes.strip_path" with their JSON.
func (w *fixture) wantValues(want map[string]string) {
	w.t.Helper()
	for path, text := range want {
		kind, field, _ := strings.Cut(path, ".")
		if got, _ := schema.EncodeJSON(schema.Get(w.first(kind), field)); string(got) != text {
			w.t.Errorf("%s = %s, want %s", path, got, text)
		}
	}
}

func refusalOf(err error) string {
	if lines := declarative.LinesOf(err); lines != nil {
		return strings.Join(lines, "\n")
	}
	return fmt.Sprint(err)
}

func TestTextFieldTakesPlainScalarAsTyped(t *testing.T) {
	const document = header + `_info: {select_tags: [TEXT], defaults: {route: {name: TEXT, preserve_host: yes}}}
_plugin_configs: {named: {body: TEXT, status_code: 0x1F7}}
consumer_groups: [{name: TEXT}]
consumers:
- username: TEXT
  custom_id: TEXT
  groups: [TEXT]
  keyauth_credentials:
  - key: TEXT
acls:
- {consumer: TEXT, group: TEXT}
routes:
- headers: {x-v: [TEXT]}
  strip_path: off
  plugins:
  - {name: request-termination, _config: named, consumer: {username: TEXT}}
`
	texts := []string{
		"20240101", "-5", "007", "0100", "089", "0x1F", "0o17", "1_000", "1.10", "1.0", "1e3", "12e999", ".inf",
		"123456789012345678901234567890", "true", "False", "no", "ON", "2024-01-01",
	}
	runEachReading(t, func(t *testing.T, load func(*fixture, string) error) {
		w := newFixture(t)
		for _, text := range texts {
			if err := load(w, strings.ReplaceAll(document, "TEXT", text)); err != nil {
				t.Fatalf("%s: %s", text, refusalOf(err))
			}
			quoted := `"` + text + `"`
			w.wantValues(map[string]string{
				"consumers.username": quoted, "consumers.custom_id": quoted, "consumers.tags": "[" + quoted + "]", "consumer_groups.name": quoted,
				"keyauth_credentials.key": quoted, "acls.group": quoted, "routes.name": quoted, "routes.headers.x-v": "[" + quoted + "]",
				"plugins.config.body": quoted, "plugins.config.status_code": "503", "routes.strip_path": "false", "routes.preserve_host": "true",
			})
			if err := load(w, header); err != nil { // the next text has another tag
				t.Fatal(err)
			}
		}
	})
}

func TestNumberInJSONIsNoText(t *testing.T) {
	runEachReading(t, func(t *testing.T, load func(*fixture, string) error) {
		err := load(newFixture(t), `{"_format_version":"3.0","consumers":[{"custom_id":1.0}]}`)
		if got := refusalOf(err); !strings.Contains(got, "custom_id: expected a string") {
			t.Errorf("got %s, want a refusal", got)
		}
	})
}

func TestAliasMayBeTextAndNumber(t *testing.T) {
	const document = header + "services:\n- {host: a, tags: &list [0x1F4]}\n" +
		"upstreams:\n- {name: u, healthchecks: {passive: {healthy: {http_statuses: *list}}}}\n"
	runEachReading(t, func(t *testing.T, load func(*fixture, string) error) {
		w := newFixture(t)
		if err := load(w, document); err != nil {
			t.Fatal(err)
		}
		w.wantValues(map[string]string{"services.tags": `["0x1F4"]`, "upstreams.healthchecks.passive.healthy.http_statuses": "[500]"})
	})
}

func TestNullIsTheDefault(t *testing.T) {
	const document = header + `services:
- host: a
  port:
  read_timeout: null
  routes:
  - paths: [/]
    strip_path: null
    path_handling: ~
plugins:
- name: jwt
  config:
    # key_claim_name: kid
`
	runEachReading(t, func(t *testing.T, load func(*fixture, string) error) {
		w := newFixture(t)
		if err := load(w, document); err != nil {
			t.Fatal(refusalOf(err))
		}
		w.wantValues(map[string]string{
			"services.port": "80", "services.read_timeout": "60000", "routes.strip_path": "true", "routes.path_handling": `"v0"`,
			"plugins.config.key_claim_name": `"iss"`,
		})

		if err := load(w, document+"    uri_param_names: null\n    run_on_preflight: null\n"); err != nil {
			t.Fatal(refusalOf(err))
		}
		w.wantValues(map[string]string{"plugins.config.uri_param_names": "null", "plugins.config.run_on_preflight": "true"})
	})
}

func TestMisreadYAMLIsRefused(t *testing.T) {
	const start = header + "_ignore:\n- &guarded {plugins: [{name: key-auth}]}\n- &text a\nroutes:\n- paths: [/]\n"
	const limit = "  plugins: [{name: rate-limiting, config: {minute: %s}}]\n"
	runEachReading(t, func(t *testing.T, load func(*fixture, string) error) {
		w := newFixture(t)
		for rest, want := range map[string]string{
			"  <<: guarded\n":                 "7:3: << merges only mappings",
			"  <<: [*guarded, other]\n":       "7:3: << merges only mappings",
			"  <<: *text\n":                   "7:3: << merges only mappings",
			"  <<:\n":                         "7:3: << merges only mappings",
			"  name: !ENV API_KEY\n":          "7:9: unknown tag",
			"  name: ! a\n":                   "7:9: unknown tag",
			"  name: !!binary YQ==\n":         "7:9: unknown tag",
			"  tags: !include [a]\n":          "7:9: unknown tag",
			"  headers: !!str {a: [b]}\n":     "7:12: unknown tag",
			"  !key name: a\n":                "7:3: unknown tag",
			fmt.Sprintf(limit, "0100"):        "config.minute: expected a number; write the number without quotes or a leading zero",
			fmt.Sprintf(limit, ".inf"):        "config.minute: expected a number",
			"\tname: a\n":                     "7:1: found a tab",
			"  \tname: a\n":                   "found a tab",
			"  plugins:\n\t- name: cors\n":    "8:1: found a tab",
			"x-common: &common {a: b}\n":      "x-common: unknown field; if it holds YAML anchors, move it under the key _ignore",
			"shared: {a: &a b}\n":             "move it under the key _ignore",
			"  x-common: &common {a: b}\n":    "move it under the key _ignore",
			"  methods: [get]\n":              "methods.1: invalid value: get; write GET",
			"  protocols: [http, HTTPS]\n":    "; write https",
			"  <<: [*guarded]\n":              "<nil>",
			"  name: !!str 5\n":               "<nil>",
			"  name: a\t# after a tab\n":      "<nil>",
			"  regex_priority: !!int '007'\n": "<nil>",
		} {
			if got := refusalOf(load(w, start+rest)); !strings.Contains(got, want) || strings.Contains(got, "API_KEY") {
				t.Errorf("%q: got %s, want %s", rest, got, want)
			}
		}
	})
}

func TestFileDoesNotInheritTransform(t *testing.T) {
	paths := []string{saveDocument(t, header+"_transform: true\n"), saveDocument(t, documentWithPassword("", kongHashOfBob))}
	files, err := declarative.ReadFiles(t.Context(), paths)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := newFixture(t).load(string(files.JSON)); !strings.Contains(refusalOf(err), "to each file") {
		t.Errorf("got %s, want the password to be refused", refusalOf(err))
	}
}

// consumersWith returns a document in which the consumer 137 has a mistake, and the number of the mistake's last line.
func consumersWith(mistake, padding string) (text string, line int) {
	var b strings.Builder
	b.WriteString(header + "consumers:\n")
	for i := 1; i <= 250; i++ {
		fmt.Fprintf(&b, "# %s\n- custom_id: c%d\n  keyauth_credentials:\n  - key: secret%[2]d\n", padding, i)
		if i == 137 {
			b.WriteString(mistake + "\n")
			line = strings.Count(b.String(), "\n")
		}
	}
	return b.String(), line
}

func TestErrorNamesLineAndEntity(t *testing.T) {
	for _, mistake := range []string{
		"  tags: 5",
		"  colour: red",
		"    ttl: soon",
		"  - key: secret1",
		"  - [a]",
		"  groups: [nobody]",
		"  acls:\n  - {}",
		"  plugins:\n  - name: rate-limiting\n    config:\n      minute: many",
		"  _comment: a\n  username: [a]",
	} {
		for _, padding := range []string{"", strings.Repeat("x", 20<<10)} { // the second makes a file that is streamed
			text, line := consumersWith(mistake, padding)
			path := saveDocument(t, text)
			in, err := declarative.Open(t.Context(), []string{path})
			if err != nil {
				t.Fatal(err)
			}
			defer in.Close()

			var recorded declarative.Recorder
			_, _, err = newFixture(t).Load(t.Context(), "", io.TeeReader(strings.NewReader(text), &recorded), "", false)
			lines := declarative.LinesOf(err)
			for start, located := range map[string][]string{path + ":": in.Locate(t.Context(), lines...), "line ": recorded.Locate(lines)} {
				isComplete := func(got string) bool {
					return strings.HasPrefix(got, fmt.Sprintf("%s%d: ", start, line)) && strings.Contains(got, `"c137"`) && !strings.Contains(got, "secret1")
				}
				if !slices.ContainsFunc(located, isComplete) {
					t.Errorf("%q in %d bytes: got %q, want line %d and the consumer c137", mistake, len(text), located, line)
				}
			}
		}
	}
}

func TestLinesInLargeJSON(t *testing.T) {
	consumers := make([]schema.Object, 250)
	for i := range consumers {
		consumers[i] = schema.Object{"_comment": strings.Repeat("x", 20<<10), "tags": []string{"a"}}
	}
	text, err := json.MarshalIndent(schema.Object{"a": 1, "consumers": consumers, "z": 1}, "", "\t")
	if err != nil {
		t.Fatal(err)
	}

	in, err := declarative.NewInput("f", bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	got := in.Locate(t.Context(), "consumers[2]: tags.1: bad", "consumers[250]: bad", "z: bad", "absent: bad")
	want := []string{"f:13: consumers[2]: tags.1: bad", "f:1498: consumers[250]: bad", "f:1505: z: bad", "f: absent: bad"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// FuzzLocate checks that no text or message breaks the search for lines.
func FuzzLocate(f *testing.F) {
	f.Add("a:\n- b: 1\n  c: [2]\n-\n", "a[1]: c.1: bad")
	f.Add(`{"a":[{"b":1},2],"c":{}}`, "a.2: bad")
	f.Fuzz(func(t *testing.T, text, message string) {
		if line := declarative.FindLines(strings.NewReader(text), []string{message})[0]; line < 0 || line > len(text)+1 {
			t.Errorf("got line %d in %q", line, text)
		}
	})
}
