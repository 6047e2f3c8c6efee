package declarative_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

var lawSeeds = flag.Uint64("seeds", 8, "number of generated documents for each law")

// forEachSeed calls law with an empty gateway. Any eight seeds in a row combine kong_version, a workspace and a tag in every way.
// Half of them have hash_api_keys on.
func forEachSeed(t *testing.T, law func(t *testing.T, g *gateway, o configtest.Options)) {
	t.Helper()
	for seed := range *lawSeeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			o := configtest.Options{Seed: seed, Filters: true, Workspace: []string{"", "team"}[seed/2%2], Tag: []string{"", "mine"}[seed/4%2]}
			g := newGateway(t, dialect.All()[seed%2])
			g.setHashing(bits.OnesCount64(seed)%2 == 1)
			law(t, g, o)
		})
	}
}

// gateway runs diff, apply and dump on a store.
type gateway struct {
	*declarative.Service
	t        *testing.T
	store    *bolt.Store
	c        *catalog.Catalog
	options  catalog.Options
	hashKeys bool
	// warnings are those of the last command.
	warnings string
}

func newGateway(t *testing.T, d *dialect.Dialect) *gateway {
	t.Helper()
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
	g := &gateway{t: t, store: st}
	g.check(err)
	t.Cleanup(func() { _ = st.Close() })
	g.restart(catalog.Options{Plugins: plugins.Bundled().Set, Dialect: d})
	return g
}

func (g *gateway) setHashing(on bool) {
	g.hashKeys = on
	g.restart(g.options)
}

func (g *gateway) restart(o catalog.Options) {
	g.options = o
	o.HashAPIKeys = g.hashKeys
	defining, err := definitions.NewStore(g.store, plugins.Bundled().Set, plugins.Bundled().LoadUploaded)
	g.check(err)
	if o.Kinds == nil {
		o.Kinds = configtest.Kinds().WithPlugins(defining.Plugins.Schema)
	}
	defining.Kinds = o.Kinds
	o.Store = defining
	o.Plugins = defining.Plugins
	c, err := catalog.New(g.t.Context(), o)
	g.check(err)
	g.c = c
	g.Service = declarative.New(declarative.Options{Plugins: o.Plugins, Catalog: c, Kinds: o.Kinds})
}

func (g *gateway) check(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *gateway) context() context.Context {
	g.warnings = ""
	return declarative.WithWarnings(g.t.Context(), func(line string) { g.warnings += line + "\n" })
}

// encode takes YAML as a string, or an object.
func (g *gateway) encode(document any) *bytes.Reader {
	if text, ok := document.(string); ok {
		return bytes.NewReader([]byte(text))
	}
	text, err := schema.EncodeJSON(document)
	g.check(err)
	return bytes.NewReader(declarative.EscapeTemplates(text))
}

func (g *gateway) diff(document any) (*bulk.Preview, error) {
	return g.Preview(bulk.WithSync(g.context(), &bulk.Sync{}), "", g.encode(document), false, false)
}

func (g *gateway) apply(document any) *bulk.Preview {
	g.t.Helper()
	s := &bulk.Sync{}
	_, _, err := g.Load(bulk.WithSync(g.context(), s), "", g.encode(document), "", false)
	g.check(err)
	return &s.Preview
}

// wantChanges applies a document. A change is written as "update routes".
func (g *gateway) wantChanges(document any, want ...string) {
	g.t.Helper()
	var got, details []string
	for _, c := range g.apply(document).Changes {
		verb := "update "
		if c.Before == nil {
			verb = "create "
		} else if c.Body == nil {
			verb = "delete "
		}
		got = append(got, verb+c.Kind)
		before, _ := schema.DecodeObject(c.Before)
		after, _ := schema.DecodeObject(c.Body)
		details = append(details, cmp.Diff(before, after))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		g.t.Errorf("apply made the changes %q, want %q:\n%.3000s", got, want, strings.Join(details, ""))
	}
}

func (g *gateway) wantWarning(text string) {
	g.t.Helper()
	if !strings.Contains(g.warnings, text) {
		g.t.Errorf("warnings = %q, want %q in them", g.warnings, text)
	}
}

// entities returns the stored entities by kind and ID, with the defaults that data planes assume.
func (g *gateway) entities() map[string]schema.Object {
	all := map[string]schema.Object{}
	g.check(g.store.ViewCached(func(tx store.Tx) error {
		for _, def := range configtest.Kinds().All() {
			if def.Hidden || def.Schema.NotExported {
				continue
			}
			g.check(tx.List(def.Kind(), "", math.MaxInt, func(id string, body []byte) bool {
				o, err := def.Schema.Decode(body)
				g.check(err)
				dropUnusedExtras(def.Schema.FieldsOf(o), o)
				delete(o, "updated_at")
				delete(o, schema.WorkspaceID)
				all[def.Kind()+" "+id] = o
				return true
			}))
		}
		return nil
	}))
	return all
}

// idOf returns the ID of the entity with a name.
func (g *gateway) idOf(kind, name string) string {
	g.t.Helper()
	for key, o := range g.entities() {
		if id, found := strings.CutPrefix(key, kind+" "); found && o["name"] == name {
			return id
		}
	}
	g.t.Fatalf("no %s has the name %s", kind, name)
	return ""
}

// dropUnusedExtras removes what only some values of kong_version store, and hidden fields.
func dropUnusedExtras(fields []schema.Field, o schema.Object) {
	for _, f := range fields {
		record, _ := o[f.Name].(schema.Object)
		dropUnusedExtras(f.Fields, record)
		unused := o[f.Name] == nil || cmp.Equal(o[f.Name], f.Default) || (f.Default == nil && o[f.Name] == false)
		if f.Hidden || (unused && (f.Extra || f.Name == "base64_decode")) {
			delete(o, f.Name)
		}
	}
}

func TestGeneratedDocumentsHaveEveryKind(t *testing.T) {
	testkit.Integration(t)
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		g.apply(configtest.Generate(t, o))
		stored := strings.Fields(strings.Join(slices.Collect(maps.Keys(g.entities())), " "))
		for _, def := range configtest.Kinds().All() {
			declarable := !def.Hidden && !def.Schema.NotExported && !def.Schema.Runtime
			if declarable && o.Workspace == "" && !slices.Contains(stored, def.Kind()) {
				t.Errorf("skeleton.yaml has no %s", def.Kind())
			}
		}
	})
}
