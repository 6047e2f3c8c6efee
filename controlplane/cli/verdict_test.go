package cli

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// mistake is an entity to plant in a document, and a part of what each command must say about it.
type mistake struct{ kind, entity, want string }

// tolerated mistakes are in every document.
var tolerated = []mistake{
	{"services", `{"name":"query","url":"http://h/?a=b"}`, "].url: "},
	{"routes", `{"name":"planted","paths":["/planted/*"]}`, "is compared literally"},
	{"consumers", `{"username":"${NAME}"}`, "${NAME} is not expanded"},
	{"plugins", `{"name":"post-function","route":"planted","config":{"access":["ngx.exec('/')"]}}`, "ngx.exec is not supported"},
	{"plugins", `{"name":"request-transformer-advanced","route":"planted","config":{"remove":{"headers":[" x-b"]}}}`, "matches no header"},
	{"plugins", `{"name":"forward-auth","route":"planted","enabled":false,"config":{"url":"http://h","mode":"opa","method":"GET"}}`, "value of config.method"},
	{"plugins", `{"name":"kafka-log","route":"planted","enabled":false,"config":{"topic":"t"}}`, "value of name"},
	{"consumer_groups", `{"name":"partners "}`, "partners%20"},
}

var refused = []mistake{
	{"services", `{"name":"planted","host":"h","port":-1}`, "port: value should be"},
	{"routes", `{"name":"orphan","paths":["/orphan"],"service":"absent"}`, "invalid reference"},
	{"consumers", `{"username":"alice"}`, "declared twice"},
	{"plugins", `{"name":"absent"}`, "plugin 'absent'"},
	{"rutes", `{}`, "rutes: unknown field"},
	{"plugins", `{"name":"exit-transformer","route":"planted","config":{"functions":["return ("]}}`, "config.functions"},
	{"consumers", `{"username":"b","tags":["managed-by-sluice-controller","k8s-kind:KongConsumer"]}`, "the tag"},
}

// TestEveryCommandGivesTheSameVerdict compares each command that takes a configuration with diff. The first
// seeds give valid documents, and each later one has an error.
func TestEveryCommandGivesTheSameVerdict(t *testing.T) {
	testkit.Integration(t)
	t.Setenv("DECK_ON", "yes")
	for seed := range len(layouts) + len(refused) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			document := configtest.Generate(t, configtest.Options{
				Seed: uint64(seed), Workspace: []string{"", "team"}[seed/2%2], Tag: []string{"", "mine"}[random.IntN(2)], IDs: random.IntN(2) == 0,
			})
			for _, p := range configtest.List(document, "plugins") {
				if plugins.Bundled().ByName(p["name"].(string)).Background != nil {
					p["enabled"] = false // the control plane would call the hosts in its config
				}
			}
			info := schema.Object{"keep_existing_ids": true} // a dump may have the odd values that Generate writes
			if given, has := document["_info"].(schema.Object); has {
				maps.Copy(info, given)
			}
			document["_info"] = info

			mistakes := tolerated
			plant(t, document, mistakes)
			valid := seed < len(layouts)
			if !valid {
				mistakes = refused[seed-len(layouts):][:1]
				plant(t, document, mistakes)
			}
			g := newSubject(t, layouts[seed%len(layouts)](t, document), "--kong_version="+[]string{"3.9", "3.15"}[seed%2])
			compareCommands(t, g, valid, mistakes)
		})
	}
}

func TestEveryCommandRefusesUnreadableFiles(t *testing.T) {
	testkit.Integration(t)
	const header = "_format_version: '3.0'\n"
	for text, want := range map[string]string{
		header + "a: b: c\n":                         "kong.yml:2",
		header + "---\n" + header:                    "second YAML document",
		header + `_comment: ${{ env "DECK_UNSET" }}`: "kong.yml:2",
		"services: []":                               "kong.yml:1: _format_version",
	} {
		compareCommands(t, newSubject(t, save(t, t.TempDir(), "kong.yml", text)), false, []mistake{{want: want}})
	}
}

// A migration takes it, because the other gateway already serves it.
func TestEveryCommandButMigrateRefusesAVariableAsAKey(t *testing.T) {
	testkit.Integration(t)
	const text = "_format_version: '3.0'\nconsumers: [{username: u, keyauth_credentials: [{key: '${API_KEY}'}]}]"
	for name, r := range newSubject(t, save(t, t.TempDir(), "kong.yml", text)).runAll() {
		if r.accepted != strings.Contains(name, "migrate") || !strings.Contains(r.output, "looks like a variable") {
			t.Errorf("%s: accepted = %v:\n%s", name, r.accepted, r.output)
		}
	}
}

func TestParseWarnsOfIgnoredInfo(t *testing.T) {
	g := newSubject(t, save(t, t.TempDir(), "kong.yml", "_format_version: '3.0'\n_info:\n  select_tag: [a]"))
	const want = "kong.yml:3: _info.select_tag: unknown field"
	if r := g.run(t.TempDir(), "config parse", g.path); !r.accepted || !strings.Contains(r.output, want) {
		t.Errorf("config parse = %+v, want success and the warning %q", r, want)
	}
}

func compareCommands(t *testing.T, g *subject, valid bool, mistakes []mistake) {
	t.Helper()
	results := g.runAll()
	want := findings(results["diff"].output)
	for _, m := range mistakes {
		if !strings.Contains(strings.Join(want, "\n"), m.want) {
			t.Errorf("diff does not say %q: %q", m.want, want)
		}
	}
	for name, r := range results {
		if r.accepted != valid {
			t.Errorf("%s: accepted = %v, want %v:\n%.2000s", name, r.accepted, valid, r.output)
		} else if d := cmp.Diff(want, findings(r.output)); d != "" {
			t.Errorf("%s differs (-diff +%[1]s):\n%s", name, d)
		}
	}
}

var (
	locatedLine = regexp.MustCompile(`\w+\.(?:yml|json):\d+.*`)
	problemLine = regexp.MustCompile(`^\s*(?:warning|error): (.*)`)
	// variable matches generated IDs, and the related route, which the log omits.
	variable = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}| \(route [^)]*\)`)
)

// findings returns the errors, warnings and problems in a command's output.
func findings(output string) (lines []string) {
	for line := range strings.Lines(variable.ReplaceAllString(output, "")) {
		if strings.Contains(line, "created the new store") {
			continue // it is about the prefix, not the configuration
		}
		if located := locatedLine.FindString(line); located != "" {
			lines = append(lines, located)
		} else if m := problemLine.FindStringSubmatch(line); m != nil {
			lines = append(lines, m[1])
		}
	}
	slices.Sort(lines)
	return lines
}

func plant(t *testing.T, document schema.Object, mistakes []mistake) {
	t.Helper()
	for _, m := range mistakes {
		e, err := schema.DecodeObject([]byte(m.entity))
		must(t, err)
		list, _ := document[m.kind].([]any)
		document[m.kind] = append(list, e)
	}
}

// layouts write a document in each form that commands read, and return its path.
var layouts = []func(*testing.T, schema.Object) string{
	func(t *testing.T, document schema.Object) string {
		return save(t, t.TempDir(), "kong.json", "\ufeff"+string(toJSON(t, document)))
	},
	func(t *testing.T, document schema.Object) string {
		text, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(toYAML(t, document))
		must(t, err)
		return save(t, t.TempDir(), "kong.yml", text)
	},
	func(t *testing.T, document schema.Object) string {
		return save(t, t.TempDir(), "kong.yml", "${{ if env \"DECK_ON\" -}}\n"+toYAML(t, document)+"${{ end }}")
	},
	func(t *testing.T, document schema.Object) string {
		dir := t.TempDir()
		for key := range document {
			save(t, dir, key+".yml", toYAML(t, schema.Object{key: document[key]}))
		}
		return dir
	},
}

func toJSON(t *testing.T, document schema.Object) []byte {
	t.Helper()
	text, err := schema.EncodeJSON(document)
	must(t, err)
	return declarative.EscapeTemplates(text)
}

func toYAML(t *testing.T, document schema.Object) string {
	t.Helper()
	file, err := declarative.ReadDump(strings.NewReader(string(toJSON(t, document))))
	must(t, err)
	var text strings.Builder
	must(t, file.WriteYAML(&text))
	return text.String()
}

func save(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
