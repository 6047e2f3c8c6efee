// Package graphtest tests translators against golden files, without an API server.
package graphtest

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/validation"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// Config is the configuration under which the translators run.
var Config = graph.Config{
	IngressClass:      "sluice",
	ProxyService:      graph.Name{Namespace: "sluice", Name: "proxy"},
	FirstGatewayPort:  10000,
	LastGatewayPort:   19999,
	ClusterDomain:     "cluster.local",
	TrustedNamespaces: []string{"trusted"},
	PluginRole:        plugins.Bundled().Role,
}

// Golden translates each testdata/*.yaml and compares the result with the .golden file next to it.
// The flag -update rewrites those files.
func Golden(t *testing.T, translators []*graph.Translator) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata", "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no testdata/*.yaml: %v", err)
	}

	validator := NewValidator(t)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".yaml"), func(t *testing.T) {
			manifests, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}

			got := translate(t, validator, translators, string(manifests)).Text
			golden := strings.TrimSuffix(file, ".yaml") + ".golden"
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}

			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("%s differs; -update rewrites it (-want +got):\n%s", golden, diff)
			}
		})
	}
}

// Result is the translation of some manifests.
type Result struct {
	// Output joins the outputs of all units.
	graph.Output

	// Text is the content of a golden file.
	Text string
}

// Translate translates YAML documents. It fails the test if an entity is invalid, if a reference or a
// unique value is wrong, or if the result depends on the order in which the objects arrive.
func Translate(t testing.TB, translators []*graph.Translator, manifests string) Result {
	t.Helper()
	return translate(t, NewValidator(t), translators, manifests)
}

func translate(t testing.TB, validator validation.Validator, translators []*graph.Translator, manifests string) Result {
	t.Helper()
	objects := Parse(t, manifests)
	run := func(oneByOne bool) (*graph.Graph, map[string]*graph.Unit) {
		g := graph.New(graph.Options{Config: Config, Translators: translators, Validate: validator.Validate})
		units := map[string]*graph.Unit{}
		for i, o := range objects {
			g.Set(o.Ref, o.Object)
			if oneByOne || i == len(objects)-1 {
				for _, u := range g.Flush() {
					units[u.Name] = u
				}
			}
		}
		return g, units
	}

	g, units := run(false)
	result := render(t, g, units)
	checkEntities(t, validator, result.Entities)
	slices.Reverse(objects)
	g, units = run(true)
	if diff := cmp.Diff(result.Text, render(t, g, units).Text); diff != "" {
		t.Errorf("the result depends on the order of the objects (-at once +one by one):\n%s", diff)
	}
	return result
}

// checkEntities checks what the catalog would check when it stores the entities.
func checkEntities(t testing.TB, validator validation.Validator, entities []graph.Entity) {
	t.Helper()
	exists := map[catalog.Ref]bool{}
	taken := map[[2]string]bool{}
	for _, e := range entities {
		if exists[catalog.Ref{Kind: e.Kind, ID: e.ID}] {
			t.Errorf("%s %v was added twice with the same key", e.Kind, e.Fields)
		}
		exists[catalog.Ref{Kind: e.Kind, ID: e.ID}] = true
	}

	for _, e := range entities {
		o, err := validator.Prepare(e, nil)
		if err != nil {
			t.Errorf("%s %v: %v", e.Kind, e.Fields, err)
			continue
		}

		body, err := validator.Kinds.ByKind(e.Kind).Schema.Encode(o)
		must(t, err)
		constraints, err := validator.Catalog.Constraints(e.Kind, body)
		must(t, err)

		for _, ref := range constraints.References {
			if !exists[ref] {
				t.Errorf("%s %v references a missing entity in %s", e.Kind, e.Fields, ref.Kind)
			}
		}
		for _, index := range constraints.Unique {
			if taken[[2]string{index.Name, index.Key}] {
				t.Errorf("%s %v repeats a value of %s", e.Kind, e.Fields, index.Name)
			}
			taken[[2]string{index.Name, index.Key}] = true
		}
	}
}

// NewValidator returns a validator with the bundled plugins.
func NewValidator(t testing.TB) validation.Validator {
	t.Helper()
	validator, _ := NewValidatorAndStore(t)
	return validator
}

// NewValidatorAndStore is NewValidator that also returns the catalog's empty store.
func NewValidatorAndStore(t testing.TB) (validation.Validator, store.Store) {
	t.Helper()
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "store.db")})
	must(t, err)
	t.Cleanup(func() { _ = st.Close() })
	luaPool, err := lua.NewPool(lua.Options{Machines: 1})
	must(t, err)
	registry := plugins.Bundled().Set

	entityKinds := entity.NewKinds(entity.Options{
		Flavor:       "traditional_compatible",
		Plugins:      registry.Schema,
		PartialSlots: registry.PartialSlots(),
		Expression:   condition.Validate,
		Extra:        registry.Entities(),
	})

	c, err := catalog.New(t.Context(), catalog.Options{
		Store:          st,
		Kinds:          entityKinds,
		Plugins:        registry,
		Check:          catalog.PluginLoadCheck(luaPool),
		Mistakes:       problems.Mistakes,
		Clashes:        problems.Clashes,
		ProtectManaged: true,
	})
	must(t, err)
	return validation.Validator{Catalog: c, Kinds: entityKinds}, st
}

// Object is a parsed manifest.
type Object struct {
	Ref    graph.Ref
	Object metav1.Object
}

var separator = regexp.MustCompile(`(?m)^---.*$`)

// Parse parses YAML documents. Like the API server, it defaults the namespace to "default" and moves a
// Secret's stringData to its data. It applies no other defaults, and refuses unknown fields.
func Parse(t testing.TB, manifests string) (objects []Object) {
	t.Helper()
	for _, document := range separator.Split(manifests, -1) {
		text, err := yaml.YAMLToJSON([]byte(document))
		must(t, err)
		if string(text) == "null" {
			continue
		}

		var header metav1.TypeMeta
		must(t, json.Unmarshal(text, &header))
		i := slices.IndexFunc(kinds.All, func(k *graph.Kind) bool { return k.Name == header.Kind })
		if i < 0 {
			t.Fatalf("kind %q is not watched", header.Kind)
		}

		kind := kinds.All[i]
		decoder := json.NewDecoder(strings.NewReader(string(text)))
		o := kind.New()
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(o); err != nil {
			t.Fatal(fmt.Errorf("%s %s: %w", kind.Name, o.GetName(), err))
		}

		if o.GetNamespace() == "" && !kind.ClusterScoped {
			o.SetNamespace("default")
		}
		if secret, ok := o.(*corev1.Secret); ok {
			if secret.Data == nil {
				secret.Data = map[string][]byte{}
			}
			for key, value := range secret.StringData {
				secret.Data[key] = []byte(value)
			}
			secret.StringData = nil
		}

		objects = append(objects, Object{graph.Ref{Kind: kind, Name: graph.NameOf(o)}, o})
	}
	return objects
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
