// Package configtest generates declarative documents for property tests. A document has every kind of entity
// and every bundled plugin, with fields drawn from their schemas. It is valid under each kong_version, but
// names outside hosts, so no data plane may run it.
package configtest

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"uuid"

	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

//go:embed skeleton.yaml
var skeleton string

// Kinds returns the kinds of a gateway with the bundled plugins and the WebAssembly filter "filter".
var Kinds = sync.OnceValue(func() *entity.Kinds {
	return entity.NewKinds(entity.Options{
		Plugins:      plugins.Bundled().Schema,
		PartialSlots: plugins.Bundled().PartialSlots(),
		Extra:        plugins.Bundled().Entities(),
		Filters:      entity.FilterRules{Names: []string{"filter"}},
	})
})

// Options selects a document.
type Options struct {
	// Seed decides everything but the certificates.
	Seed uint64
	// Workspace and Tag are the _workspace and the only select_tags, or "" for none.
	Workspace, Tag string
	// IDs gives the entities random IDs and creation times, as if the Admin API had created them.
	IDs bool
	// Filters adds a filter chain, which needs the filter of Kinds.
	Filters bool
}

type generator struct {
	*rand.Rand

	builds func(plugin schema.Object) error
}

// Generate returns a document whose entities are all in top-level lists, and refer to each other by name.
func Generate(t testing.TB, o Options) schema.Object {
	t.Helper()
	pool, err := lua.NewPool(lua.Options{Machines: 1})
	check(t, err)
	builds := catalog.PluginLoadCheck(pool)
	g := generator{rand.New(rand.NewPCG(o.Seed, 0)), func(config schema.Object) error { return builds(plugins.Bundled().Set, config) }}

	document := readSkeleton(t)
	for _, p := range plugins.All {
		document["plugins"] = append(document["plugins"].([]any), g.plugin(t, p.Name))
	}
	if o.Workspace == "" { // only such a document has the definitions
		document["plugins"] = append(document["plugins"].([]any),
			schema.Object{"name": "uploaded", "route": "orders", "config": schema.Object{"text": "007"}},
			schema.Object{"name": "second-limit", "route": "fees", "config": schema.Object{"hour": 9}, "partials": []any{schema.Object{"name": "cache"}}},
		)
	}

	for _, def := range Kinds().All() {
		for _, e := range List(document, def.Kind()) {
			g.vary(def.Schema, e)
			if o.IDs && e["id"] == nil {
				e["id"] = uuids.V5(uuid.Nil(), fmt.Append(nil, g.Uint64())).String()
				e["created_at"] = 1e9 + g.Int64N(1e8)
			}
		}
		if o.Workspace != "" && !def.Schema.Workspaceable {
			delete(document, def.Kind())
		}
	}

	if !o.Filters {
		delete(document, "filter_chains")
	}
	if o.Workspace != "" {
		document["_workspace"] = o.Workspace
	}
	if o.Tag != "" {
		document["_info"] = schema.Object{"select_tags": []any{o.Tag}}
	}
	return document
}

// List returns the entities of a kind, which share their memory with the document.
func List(document schema.Object, kind string) (out []schema.Object) {
	list, _ := document[kind].([]any)
	for _, e := range list {
		out = append(out, e.(schema.Object))
	}
	return out
}

func readSkeleton(t testing.TB) (document schema.Object) {
	t.Helper()
	ca := tlstest.Issue(t, tlstest.Options{CA: true})
	pems := map[string]string{"CERT": ca.PEM, "KEY": ca.KeyPEM}
	text := os.Expand(skeleton, func(name string) string { return strconv.Quote(pems[name]) })
	check(t, yaml.Unmarshal([]byte(text), &document))
	return document
}

// plugin returns a plugin's example in a random scope.
func (g generator) plugin(t testing.TB, name string) schema.Object {
	t.Helper()
	e := schema.Object{"name": name}
	if example := plugintest.Of(t, name).Example; len(example) > 0 {
		config, err := schema.DecodeObject([]byte(example))
		check(t, err)
		e["config"] = config
	}
	for _, scope := range [][2]string{{"route", "orders"}, {"service", "shop"}, {"consumer", "alice"}, {"consumer_group", "gold"}} {
		if g.IntN(3) == 0 {
			g.try(Kinds().ByKind("plugins").Schema, e, func(e schema.Object) { e[scope[0]] = scope[1] })
		}
	}
	return e
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
