package declarative_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const header = "_format_version: '3.0'\n"

// runWholeAndSplit runs a test twice: with documents parsed as one piece, and with documents split.
func runWholeAndSplit(t *testing.T, test func(t *testing.T)) {
	t.Run("whole", test)
	t.Run("split", func(t *testing.T) {
		declarative.ForceSplit(t)
		test(t)
	})
}

func TestHandwrittenYAML(t *testing.T) {
	const route = header + "routes:\n- name: r\n  paths: ['~/ab?/c']\n"
	want, err := newFixture(t).summary(route)
	if err != nil {
		t.Fatal(err)
	}
	runWholeAndSplit(t, func(t *testing.T) {
		for name, text := range map[string]string{
			"escaped slash": header + "routes:\n- name: r\n" + `  paths: ["~\/ab?\/c"]`,
			"question mark": header + "routes:\n- name: r\n  paths: [~/ab?/c]\n",
			"directive":     "# note\n%YAML 1.2\n---\n" + route + "...\n",
			"BOM":           "\ufeff" + route,
			"CR":            strings.ReplaceAll(route, "\n", "\r"),
			"UTF-16":        "\xff\xfe" + strings.Join(strings.Split(route, ""), "\x00") + "\x00",
			"JSON with BOM": "\ufeff" + `{"_format_version":"3.0","routes":[{"name":"r","paths":["~\/ab?/c"]}]}`,
			"merge key":     header + "_ignore:\n- &r {name: x, paths: ['~/ab?/c']}\nroutes:\n- name: r\n  <<: *r\n",
		} {
			if got, err := newFixture(t).summary(text); err != nil || got != want {
				t.Errorf("%s: %v\n%s", name, err, cmp.Diff(want, got))
			}
		}
	})
}

func TestErrorsNameTheirLine(t *testing.T) {
	const start = "\n" + header + "services:\n  - host: a\n  - host: b\n"
	// The document is too large to parse at once, so the line numbers come from the splitter.
	long := strings.Repeat("  - host: c #"+strings.Repeat(",", 1000)+"\n", 600)
	for mistake, want := range map[string]string{
		"   port: 81\n":              "line 6:4",
		"    host: c\n":              `line 6:5: duplicate key "host", first defined on line 5`,
		"services:\n":                `line 6:1: duplicate key "services", first defined on line 3`,
		"    port 81\n    name: b\n": "line 6:5",
		"    name: \"open\n":         "on line 6",
		"    name: caf\xe9 x\n":      "line 6:",
		"    name: *none\n":          "line 6:11",
		"    tags: &t [*t]\n":        "line 6:15",
	} {
		for _, rest := range []string{"", long} {
			_, err := newFixture(t).load(start + mistake + rest)
			if rejected, ok := errors.AsType[*declarative.Error](err); !ok || !strings.Contains(rejected.Lines[0], want) {
				t.Errorf("%q and %d more bytes: got %v, want %s", mistake, len(rest), err, want)
			}
		}
	}
}

func TestErrorLines(t *testing.T) {
	_, err := newFixture(t).load(header + "colour: red\nservices:\n- {name: a, host: a, retries: many}\n- {host: b, routes: [{paths: [/], prot: 1}]}\n")
	rejected, ok := errors.AsType[*declarative.Error](err)
	if !ok {
		t.Fatal(err)
	}
	want := []string{"colour: unknown field", `services[1] "a": retries: expected an integer`, "services[2].routes[1]: prot: unknown field"}
	if diff := cmp.Diff(want, rejected.Lines); diff != "" {
		t.Error(diff)
	}
}

func TestDocumentLimits(t *testing.T) {
	testkit.Integration(t)
	times := func(item string, n int) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	var laughs strings.Builder
	for i := range 12 {
		fmt.Fprintf(&laughs, "- &a%d %s\n", i+1, times(fmt.Sprint("*a", i), 9))
	}
	text := strings.Repeat("x", 100<<10)
	const object = `{"_format_version":"3.0",`

	for _, tt := range []struct{ name, document, want string }{
		{"invalid entities", object + `"services":` + times("{}", 40_000) + "}", schema.MsgMoreErrors},
		{"no entities", object + `"services":` + times("1", 40_000) + "}", schema.MsgMoreErrors},
		{"late error", header + "services:\n" + strings.Repeat("- host: a\n", 5000) + "- {}\n", `["5001"]={host=`},
		{"long list", object + `"services":` + times("1", 2_000_001) + "}", "too many entities"},
		{"JSON values", object + `"services":[{"tags":` + times("{}", 600_000) + "}]}", "too many values"},
		{"YAML values", header + "services:\n- tags: " + times("{}", 600_000), "too many values"},
		{
			"flow-style YAML", "{_format_version: '3.0', services: " + times("{host: a}", 100_000) + "}",
			"500000 nodes; write YAML of that size with block lists",
		},
		{"JSON spaces", object + strings.Repeat(" ", 33<<20), "too large"},
		{"YAML spaces", strings.Repeat(" ", 17<<20), "too large"},
		{"nested aliases", header + "_ignore:\n- &a0 x\n" + laughs.String(), "once aliases"},
		{"aliased text", header + "_comment: &t " + text + "\n_ignore: " + times("*t", 1000), "once aliases"},
		{
			"aliased entities", header + "_ignore: [&r {paths: [/]}, &s {host: a, routes: " + times("*r", 300) + "}]\nservices: " + times("*s", 300),
			"too many entities",
		},
		{"_plugin_configs", header + "_plugin_configs: {c: {body: " + text + "}}\nplugins: " + times("{_config: c}", 1000), "once aliases"},
		{"_info", header + "_info: {select_tags: [" + text + "]}\nservices: " + times("{}", 1000), "once aliases"},
		{"patterns", header + "routes: " + times("{paths: ['~/"+strings.Repeat("a{1000}", 90)+"']}", 100), "of the document are too large"},
		{"depth", header + "_ignore: " + strings.Repeat("[", 200) + strings.Repeat("]", 200), "too deeply"},
	} {
		_, err := newFixture(t).load(tt.document)
		if err == nil || !strings.Contains(err.Error(), tt.want) || len(err.Error()) > 8<<10 {
			t.Errorf("%s: got %.300v, want a short error with %q", tt.name, err, tt.want)
		}
	}
}

// unreachableCatalog panics when a document reaches the catalog.
type unreachableCatalog struct{ declarative.Catalog }

func TestInvalidEntitiesEndALargeDocumentEarly(t *testing.T) {
	declarative.ForceSplit(t)
	w := newFixture(t)
	early := declarative.New(declarative.Options{Plugins: plugins.Bundled().Set, Catalog: unreachableCatalog{}, Kinds: w.kinds})
	const late = 300 // valid services before the invalid ones
	for want, list := range map[string]string{
		"services[1]: host: required field missing": "services:\n" + strings.Repeat("- {}\n", 200),
		"services[600]: host: required field missing": "services:\n" +
			strings.Repeat("- host: a\n", late) + strings.Repeat("- {}\n", 400),
		"services[1].routes[100]: prot: unknown field": "services:\n- host: a\n  routes:\n" +
			strings.Repeat("  - {paths: [/], prot: 1}\n", 200),
		`plugins[2] "cors": config.origin: unknown field; did you mean 'origins'?`: "plugins:\n" + strings.Repeat("- {name: cors, config: {origin: a}}\n", 200),
	} {
		_, _, err := early.Load(t.Context(), "", strings.NewReader(header+list), "", false)
		rejected, ok := errors.AsType[*declarative.Error](err)
		if !ok || len(rejected.Lines) != schema.MaxErrors+1 || !slices.Contains(rejected.Lines, want) {
			t.Errorf("got %.300v, want a full error list with %q", err, want)
		}
	}
	// References by name are not errors, wherever their target is.
	if _, err := w.load(header + "routes:\n" + strings.Repeat("- {paths: [/], service: s}\n", 200) + "services:\n- {name: s, host: a}\n"); err != nil {
		t.Error(err)
	}
}

// The limits on text that is parsed at once must not apply to a whole document or to all children of
// one entity.
func TestLargeEntityWithAnchors(t *testing.T) {
	route := "  - paths: *p #" + strings.Repeat(",", 1000) + "\r\n"
	got, err := newFixture(t).load(header + "_ignore: &p [/]\nservices:\n- name: s\n  routes:\n" + strings.Repeat(route, 600) + "  host: a\n")
	if routes, _ := got["routes"].(schema.Object); err != nil || len(routes) != 600 {
		t.Errorf("got %d routes and %v, want 600", len(routes), err)
	}
}

type cancelAtEOF context.CancelFunc

func (c cancelAtEOF) Read([]byte) (int, error) { c(); return 0, io.EOF }

func TestCanceledLoad(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, _, err := newFixture(t).Load(ctx, "", io.MultiReader(strings.NewReader(nestedDocument), cancelAtEOF(cancel)), "", false)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}
