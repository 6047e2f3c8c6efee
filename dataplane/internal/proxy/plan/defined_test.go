package plan_test

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// definingNode is a builder that loads defined plugins.
type definingNode struct {
	*plan.Builder

	t *testing.T
}

func newDefiningNode(t *testing.T) *definingNode {
	registry := plugins.Bundled()
	pool, err := kit.NewPool(kit.Options{})
	if err != nil {
		t.Fatal(err)
	}
	host := pluginhost.New(pluginhost.Options{Lua: pool})
	lb := balancer.New(balancer.Options{})
	t.Cleanup(func() { _ = host.Close(); lb.Close(); kit.Close(pool) })

	return &definingNode{t: t, Builder: plan.New(plan.Options{
		Kinds:    entity.NewKinds(entity.Options{Plugins: registry.Schema, Extra: registry.Entities()}),
		Plugin:   func(name string) (*pdk.Plugin, bool) { return registry.ByName(name), registry.ByName(name) != nil },
		Definer:  pluginset.NewDefiner(registry.Set, registry.LoadUploaded),
		Bundled:  registry.Set,
		Host:     host,
		Balancer: lb,
		Lua:      pool,
	})}
}

func (n *definingNode) apply(changes ...config.Change) {
	n.t.Helper()
	if _, err := n.Apply(n.t.Context(), config.Update{Changes: changes}); err != nil {
		n.t.Fatal(err)
	}
}

// run runs the rewrite phase of the only global config.
func (n *definingNode) run(p *plan.Plan) error {
	x := &pdk.Exchange{}
	defer x.Reset()
	return p.Rewrites[0].Phases.Rewrite(x)
}

// uploaded returns a plugin whose rewrite phase fails with a text, and whose module holds 100 kB.
func uploaded(name, text string) config.Change {
	body, _ := json.Marshal(entity.CustomPlugin{
		ID:      "definition",
		Name:    name,
		Schema:  `return {fields = {{config = {type = "record", fields = {{a = {type = "string", custom_validator = print}}}}}}}`,
		Handler: fmt.Sprintf(`return {PRIORITY = 1, ballast = ("x"):rep(1e5), rewrite = function() error(%q) end}`, text),
	})
	return config.Change{Op: config.Put, Kind: entity.KindCustomPlugins, ID: "definition", Body: body}
}

func globalConfig(name string) config.Change {
	return config.Change{Op: config.Put, Kind: "plugins", ID: "config", Body: fmt.Appendf(nil, `{"id":"config","name":%q,"enabled":true,"config":{}}`, name)}
}

func (n *definingNode) expectRun(p *plan.Plan, text string) {
	n.t.Helper()
	if err := n.run(p); err == nil || !strings.Contains(err.Error(), text) {
		n.t.Fatalf("the plugin failed with %v, want %q", err, text)
	}
}

func TestRequestsInFlightKeepTheOldCode(t *testing.T) {
	n := newDefiningNode(t)
	n.apply(globalConfig("mine"), uploaded("mine", "first"))
	inFlight := n.Current()

	n.apply(uploaded("mine", "second"))
	n.expectRun(n.Current(), "second")
	n.expectRun(inFlight, "first")

	// An edit that this node cannot load leaves the last good code.
	broken := uploaded("mine", "third")
	broken.Body = []byte(strings.Replace(string(broken.Body), "PRIORITY", "priority", 1))
	n.apply(broken)
	n.expectRun(n.Current(), "second")
	if held, _ := n.Current().HeldBack(); len(held) != 1 || held[0].Outcome != config.Previous {
		t.Errorf("held back %+v, want the config with its previous version", held)
	}

	n.apply(uploaded("mine", "fourth"))
	n.expectRun(n.Current(), "fourth")
	if held, _ := n.Current().HeldBack(); len(held) != 0 {
		t.Errorf("held back %+v after the repair", held)
	}
}

func TestStoredDefinitionSurvivesBundledPluginOfItsName(t *testing.T) {
	n := newDefiningNode(t)
	n.apply(uploaded("firewall", "uploaded"), globalConfig("firewall"))
	n.expectRun(n.Current(), "uploaded")
}

func TestEditsFreeTheOldCode(t *testing.T) {
	testkit.Integration(t)
	n := newDefiningNode(t)
	n.apply(uploaded("mine", "start"), globalConfig("mine"))

	heapAfter := func(edits int) int64 {
		for i := range edits {
			text := fmt.Sprint("edit ", edits, " ", i)
			n.apply(uploaded("mine", text))
			n.expectRun(n.Current(), text)
		}
		runtime.GC()
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	before := heapAfter(10)
	after := heapAfter(1000)
	t.Logf("the heap had %d kB after 10 edits, and %d kB after 1,000 more", before>>10, after>>10)
	if after-before > 2<<20 {
		t.Errorf("1,000 edits kept %d kB, want at most 2 MiB", (after-before)>>10)
	}
}
