package effect

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

var seeds = flag.Uint64("seeds", 18, "how many configurations TestIndexGivesTheReportOfAScan generates")

type object = map[string]any

type change = struct {
	Kind string          `json:"kind"`
	ID   string          `json:"id"`
	Body json.RawMessage `json:"body"`
}

func ref(id string) object { return object{"id": id} }

func put(kind, id string, body object) change {
	body["id"] = id
	encoded, err := json.Marshal(body)
	if err != nil {
		panic(err)
	}
	return change{Kind: kind, ID: id, Body: encoded}
}

// node is a Previewer with a real builder and proxy. Its tests run in synctest, where no time limit ends.
type node struct {
	*Previewer

	t *testing.T
}

func newNode(t *testing.T, flavor entity.Flavor, entities []change) node {
	registry := plugins.NewRegistry(nil)
	host := pluginhost.New(pluginhost.Options{})
	names := balancer.New(balancer.Options{})
	plans := plan.New(plan.Options{
		Kinds: entity.NewKinds(entity.Options{Plugins: registry.Schema}), Flavor: flavor, Host: host, Balancer: names,
		Bundled: registry.Bundled(), Plugin: func(string) (*pdk.Plugin, bool) { return nil, false },
	})
	p := proxy.New(proxy.Options{Plan: plans.Current, Balancer: names})
	t.Cleanup(func() {
		_ = p.Close()
		_ = host.Close()
		names.Close()
	})

	n := node{New(Options{Plans: plans, Proxy: p, DefaultPort: func(*explain.Request) int { return 8000 }}), t}
	n.apply(entities...)
	return n
}

func (n node) apply(changes ...change) {
	n.t.Helper()
	r := Request{Changes: changes}
	if _, err := n.o.Plans.Apply(n.t.Context(), config.Update{Changes: r.configChanges(), To: config.Position{Revision: 1}}); err != nil {
		n.t.Fatal(err)
	}
}

func (n node) preview(r *Request) *Report {
	n.t.Helper()
	report, err := n.Preview(n.t.Context(), r)
	if err != nil {
		n.t.Fatal(err)
	}
	return report
}

func (n node) comparison(r *Request) *comparison {
	n.t.Helper()
	c, err := n.compare(n.t.Context(), n.o.Plans.Current(), r)
	if err != nil {
		n.t.Fatal(err)
	}
	return c
}

func TestIndexGivesTheReportOfAScan(t *testing.T) {
	testkit.Integration(t)
	flavors := []entity.Flavor{entity.Traditional, entity.TraditionalCompatible, entity.Expressions}
	losers := 0
	for seed := range *seeds {
		synctest.Test(t, func(t *testing.T) {
			g := generator{Rand: rand.New(rand.NewPCG(seed, 0)), routes: 6 + int(seed%4)*6, last: map[string]object{}}
			n := newNode(t, flavors[seed%3], g.configuration())
			for step := range 40 {
				changes := []change{g.change(), g.change()}[g.IntN(2):]
				r := &Request{Changes: changes, Undo: g.IntN(3) == 0, Workspaces: map[string]bool{"": true, "team": g.IntN(3) > 0}}

				c := n.comparison(r)
				want := c.report(t.Context(), c.selectAll())
				if diff := cmp.Diff(want, n.preview(r)); diff != "" {
					t.Fatalf("seed %d, step %d, %s (-scan +index):\n%s", seed, step, changes, diff)
				}
				if slices.ContainsFunc(want.Routes, func(l *Line) bool { return !c.after.Affected[l.Route.ID] }) {
					losers++
				}

				n.apply(append(changes[g.IntN(2):], g.change())...)
			}
		})
	}
	if losers < int(*seeds) {
		t.Errorf("only %d changes took a sample from another route", losers)
	}
}

// endsAfter is a context that ends after a number of calls to Err.
type endsAfter struct {
	context.Context

	calls int
}

func (c *endsAfter) Err() error {
	c.calls--
	if c.calls < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func (x *routeIndex) contents() (all [][]key) {
	for _, s := range []*sortedSet{&x.plain.byHost, &x.plain.byPath, &x.ambiguous.byHost, &x.ambiguous.byPath, &x.hosts.all, &x.hosts.first} {
		all = append(all, slices.Collect(s.startingWith("")))
	}
	return all
}

func TestInterruptedUpdatesGiveAFreshIndex(t *testing.T) {
	g := generator{Rand: rand.New(rand.NewPCG(1, 0)), routes: 400, last: map[string]object{}}
	n := newNode(t, entity.Expressions, g.configuration())
	for step := range 20 {
		n.apply(g.change(), g.change(), g.change())
		_ = n.index.update(&endsAfter{t.Context(), g.IntN(6)}, n.comparison(&Request{}).after)
		n.apply(g.change())

		var fresh routeIndex
		for _, index := range []*routeIndex{&n.index, &fresh} {
			if err := index.update(t.Context(), n.comparison(&Request{}).after); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.EqualFunc(fresh.contents(), n.index.contents(), slices.Equal) {
			t.Fatalf("step %d (-fresh +updated):\n%s", step, cmp.Diff(fresh.contents(), n.index.contents()))
		}
	}
}

func httpRoute(id string, r object) change {
	r["protocols"] = []string{"http"}
	r["service"] = ref(id)
	return put("routes", id, r)
}

// tenants returns services that each have a route and a consumer with a plugin. Route "0" takes all other requests.
func tenants(count int) (all []change) {
	for i := range count {
		id := fmt.Sprint(i)
		shapes := []object{
			{"paths": []string{"/p" + id + "/"}},
			{"hosts": []string{"h" + id + ".test"}},
			{"hosts": []string{"api.test"}, "paths": []string{`~/v\d/` + id + "$"}},
			{"expression": `http.path == "/e` + id + `"`},
		}
		all = append(all,
			put("services", id, object{"protocol": "http", "host": "backend" + id, "port": 80, "enabled": true}),
			httpRoute(id, shapes[i%len(shapes)]),
			put("consumers", id, object{"username": id}),
			put("plugins", id, object{"name": "any", "consumer": ref(id), "enabled": false}),
		)
	}
	return append(all, httpRoute("0", object{"paths": []string{"/"}}))
}

func TestSmallChangeCostsTheSameAmongMoreRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small := newNode(t, entity.Expressions, tenants(100))
		large := newNode(t, entity.Expressions, tenants(1000))
		for name, c := range map[string]change{
			"a path":                   httpRoute("4", object{"paths": []string{"/new"}}),
			"another route's path":     httpRoute("4", object{"paths": []string{"/p8/"}, "methods": []string{"GET"}}),
			"a host and path":          httpRoute("1", object{"hosts": []string{"api.test"}, "paths": []string{"/new"}}),
			"a wildcard host":          httpRoute("1", object{"hosts": []string{"*.test"}, "paths": []string{"/new"}}),
			"a regex":                  httpRoute("2", object{"paths": []string{`~/v\d/new`}}),
			"an expression":            httpRoute("3", object{"expression": `http.path ^= "/new"`}),
			"a stream":                 put("routes", "new", object{"protocols": []string{"tcp"}, "destinations": []object{{"port": 9000}}}),
			"the catch-all's tags":     httpRoute("0", object{"paths": []string{"/"}, "tags": []string{"new"}}),
			"the catch-all's service":  put("services", "0", object{"protocol": "http", "host": "new", "port": 80, "enabled": true}),
			"the catch-all's deletion": {Kind: "routes", ID: "0"},
		} {
			r := &Request{Changes: []change{c}, Workspaces: map[string]bool{"": true}}
			few := testing.AllocsPerRun(2, func() { small.preview(r) })
			many := testing.AllocsPerRun(2, func() { large.preview(r) })
			if many > 2*few {
				t.Errorf("%s: %.0f allocations with ten times the routes, want at most twice %.0f", name, many, few)
			}
		}
	})
}
