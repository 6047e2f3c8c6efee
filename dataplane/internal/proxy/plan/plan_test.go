package plan_test

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/cluster/staging"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// object is an entity's body.
type object map[string]any

func ref(id string) object { return object{"id": id} }

func put(kind, id string, body object) config.Change {
	whole := object{"id": id}
	if kind == "services" || kind == "plugins" {
		whole["enabled"] = true
	}
	maps.Copy(whole, body)
	b, err := json.Marshal(whole)
	if err != nil {
		panic(err)
	}
	return config.Change{Op: config.Put, Kind: kind, ID: id, Body: b}
}

func remove(kind, id string) config.Change {
	return config.Change{Op: config.Delete, Kind: kind, ID: id}
}

// fixture is a builder with no-op plugins that track when they are built and dropped.
type fixture struct {
	t testing.TB
	*plan.Builder

	host *pluginhost.Host
	// running counts configs that were built and not dropped.
	running atomic.Int64
	built   atomic.Int64
	ended   chan struct{}
}

func (r *fixture) plugin(name string, priority int, phases pdk.Phases) *pdk.Plugin {
	return &pdk.Plugin{
		Name: name, Priority: priority,
		Schema: &schema.Schema{Name: name, Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build: func(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
			switch {
			case strings.Contains(string(raw), "panic"):
				panic("as told")
			case strings.Contains(string(raw), "violation"):
				return pdk.Phases{}, &schema.Violation{Fields: schema.Object{"config": schema.Object{"x": "is wrong", "y": "is wrong, too"}}}
			case strings.Contains(string(raw), "error"):
				return pdk.Phases{}, errors.New("does not work")
			}
			r.running.Add(1)
			r.built.Add(1)
			env.Go(func(ctx context.Context) {
				<-ctx.Done()
				r.running.Add(-1)
				r.ended <- struct{}{}
			})
			return phases, nil
		},
	}
}

func newFixture(t testing.TB) *fixture { return newFixtureWith(t, plan.Options{}) }

// newFixtureWith is newFixture with additional builder options.
func newFixtureWith(t testing.TB, o plan.Options) *fixture {
	r := &fixture{t: t, ended: make(chan struct{}, 50000)}
	nothing := func(*pdk.Exchange) error { return nil }
	guard := r.plugin("guard", 5, pdk.Phases{Access: nothing})
	guard.OnlyRefuses = true
	registry := plugins.NewRegistry([]*pdk.Plugin{
		r.plugin("alpha", 10, pdk.Phases{Access: nothing}),
		r.plugin("beta", 20, pdk.Phases{Rewrite: nothing}),
		r.plugin("gamma", 10, pdk.Phases{Access: nothing}),
		guard,
	})
	r.host = pluginhost.New(pluginhost.Options{})
	names := balancer.New(balancer.Options{})
	t.Cleanup(func() {
		names.Close()
		if err := r.host.Close(); err != nil {
			t.Error(err)
		}
	})
	o.Kinds, o.Host, o.Balancer = entity.NewKinds(entity.Options{Plugins: registry.Schema}), r.host, names
	o.Plugin = func(name string) (*pdk.Plugin, bool) { p := registry.ByName(name); return p, p != nil }
	o.Bundled = registry.Bundled()
	r.Builder = plan.New(o)
	return r
}

func (r *fixture) apply(whole bool, changes ...config.Change) {
	r.t.Helper()
	if errs, err := r.Apply(r.t.Context(), config.Update{Full: whole, Changes: changes}); err != nil {
		r.t.Fatalf("%v: %v", err, errs)
	}
}

// route finds the route of a path.
func (r *fixture) route(path string) *plan.Route {
	var m router.Match
	found, ok := r.Current().Match(nil, &router.Request{Request: expression.Request{Method: "GET", Path: path, Header: &pdk.Header{}}}, &m)
	if !ok {
		return nil
	}
	return found
}

// configIDs returns the ids of the plugin configs that run for a consumer and its groups, in order.
func configIDs(p *plan.Plan, c *plan.Chain, consumer string, groups ...*entity.ConsumerGroup) []string {
	var who *entity.Consumer
	if consumer != "" {
		who = &entity.Consumer{ID: consumer}
	}
	out := []string{}
	for i := range c.Steps {
		if inst := c.Steps[i].For(p, who, groups); inst != nil {
			out = append(out, inst.Entity.ID)
		}
	}
	return out
}

// TestPluginScopePrecedence tries every combination of scopes, and checks that the config with the highest
// precedence in Kong's order runs.
func TestPluginScopePrecedence(t *testing.T) {
	// The scopes are listed from highest to lowest precedence, as in Kong.
	scopes := []struct {
		name                     string
		route, service, consumer bool
	}{
		{"rsc", true, true, true},
		{"rc", true, false, true},
		{"sc", false, true, true},
		{"rs", true, true, false},
		{"c", false, false, true},
		{"r", true, false, false},
		{"s", false, true, false},
		{"g", false, false, false},
	}
	base := []config.Change{
		put("services", "s1", object{"host": "h"}), put("services", "s2", object{"host": "h"}),
		put("routes", "r1", object{"paths": []string{"/r1"}, "service": ref("s1")}),
		put("routes", "r2", object{"paths": []string{"/r2"}, "service": ref("s1")}),
		put("routes", "r3", object{"paths": []string{"/r3"}, "service": ref("s2")}),
		put("routes", "r4", object{"paths": []string{"/r4"}}),
	}

	r := newFixture(t)
	cases := 0
	for set := range 1 << len(scopes) {
		changes := slices.Clone(base)
		for i, s := range scopes {
			if set>>i&1 == 0 {
				continue
			}

			body := object{"name": "alpha"}
			if s.route {
				body["route"] = ref("r1")
			}
			if s.service {
				body["service"] = ref("s1")
			}
			if s.consumer {
				body["consumer"] = ref("c1")
			}
			changes = append(changes, put("plugins", s.name, body))
		}

		r.apply(true, changes...)
		for route, service := range map[string]string{"r1": "s1", "r2": "s1", "r3": "s2", "r4": ""} {
			for _, consumer := range []string{"", "c1", "c2"} {
				want := []string{}
				for i, s := range scopes {
					if set>>i&1 == 1 && (!s.route || route == "r1") && (!s.service || service == "s1") && (!s.consumer || consumer == "c1") {
						want = append(want, s.name)
						break
					}
				}
				if got := configIDs(r.Current(), r.route("/"+route).Chain, consumer); !slices.Equal(got, want) {
					t.Fatalf("set %08b, route %s, consumer %q: %v runs, want %v", set, route, consumer, got, want)
				}
				cases++
			}
		}
	}

	t.Logf("%d cases", cases)
}

// Plugins run by priority, and in reverse alphabetical order if priorities are equal.
func TestPluginOrder(t *testing.T) {
	r := newFixture(t)
	r.apply(true, put("plugins", "a", object{"name": "alpha"}), put("plugins", "g", object{"name": "gamma"}), put("plugins", "b", object{"name": "beta"}),
		put("plugins", "off", object{"name": "beta", "enabled": false, "route": ref("r")}), put("routes", "r", object{"paths": []string{"/"}}))
	if got := configIDs(r.Current(), r.route("/").Chain, ""); !slices.Equal(got, []string{"b", "g", "a"}) {
		t.Errorf("the order is %v", got)
	}
	if got := r.Current().Rewrites; len(got) != 1 || got[0].Entity.ID != "b" {
		t.Errorf("%d plugins have a rewrite phase", len(got))
	}
	if got := configIDs(r.Current(), &r.Current().Global, ""); !slices.Equal(got, []string{"b", "g", "a"}) {
		t.Errorf("without a route %v run", got)
	}
}

// TestHoldReasons checks the reason that is reported for each kind of entity that cannot be built.
func TestHoldReasons(t *testing.T) {
	good := []config.Change{
		put("services", "s", object{"host": "h", "name": "svc"}), put("routes", "r", object{"paths": []string{"/"}, "service": ref("s")}),
		put("plugins", "p", object{"name": "alpha", "route": ref("r")}),
	}
	unknown := config.Change{Op: config.Put, Kind: "novelties", ID: "n", Body: []byte("{}"), MustUnderstand: true}

	for name, c := range map[string]struct {
		changes []config.Change
		want    []string
	}{
		"unknown kind": {[]config.Change{unknown}, []string{"novelties n: this node does not support the entity type"}},
		"unknown plugin": {
			[]config.Change{put("plugins", "x", object{"name": "nope"})},
			[]string{"plugins x (nope) field name: this node does not have the plugin"},
		},
		"config violation": {
			[]config.Change{put("plugins", "x", object{"name": "alpha", "config": object{"violation": 1}})},
			[]string{"plugins x (alpha) field config: config.x: is wrong; config.y: is wrong, too"},
		},
		"config error": {
			[]config.Change{put("plugins", "x", object{"name": "alpha", "config": object{"error": 1}})},
			[]string{"plugins x (alpha) field config: does not work"},
		},
		"panic": {
			[]config.Change{put("plugins", "x", object{"name": "alpha", "config": object{"panic": 1}})},
			[]string{"plugins x (alpha) field config: plugin alpha panicked during initialization: as told"},
		},
		"several": {
			[]config.Change{put("plugins", "x", object{"name": "nope"}), put("plugins", "w", object{"name": "nope"}), unknown},
			[]string{
				"novelties n: this node does not support the entity type",
				"plugins w (nope) field name: this node does not have the plugin",
				"plugins x (nope) field name: this node does not have the plugin",
			},
		},
		"no service": {
			[]config.Change{put("routes", "q", object{"name": "rt", "paths": []string{"/q"}, "service": ref("gone")})},
			[]string{"routes q (rt) field service: unknown service gone"},
		},
		"service removed": {[]config.Change{remove("services", "s")}, []string{"routes r field service: unknown service s"}},
		"bad path": {
			[]config.Change{put("routes", "q", object{"paths": []string{"/a", "~/("}})},
			[]string{`routes q field paths.2: invalid regex: pcre2_compile() failed: missing closing parenthesis in "^/("`},
		},
		"no certificate": {
			[]config.Change{put("snis", "n", object{"name": "a.example", "certificate": ref("gone")})},
			[]string{"snis n (a.example) field certificate: no usable certificate gone"},
		},
		"no client cert": {
			[]config.Change{put("services", "s", object{"name": "svc", "host": "h", "protocol": "https", "client_certificate": ref("gone")})},
			[]string{"services s (svc): client_certificate: no usable certificate gone"},
		},
		"no ca certificate": {
			[]config.Change{
				put("ca_certificates", "x", object{"cert": "none"}),
				put("services", "s", object{"name": "svc", "host": "h", "protocol": "https", "ca_certificates": []string{"x"}}),
			},
			[]string{"services s (svc): ca_certificates: no usable certificate x"},
		},
		"broken body": {[]config.Change{{Op: config.Put, Kind: "services", ID: "s", Body: []byte(`{"port": "x"}`)}}, []string{"services s: decode: "}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, whole := range []bool{false, true} {
				r := newFixture(t)
				r.apply(true, good...)
				changes := append([]config.Change{put("plugins", "fine", object{"name": "beta"})}, c.changes...)
				if whole {
					if name == "service removed" {
						continue
					}
					replaced := slices.DeleteFunc(slices.Clone(good), func(g config.Change) bool {
						return slices.ContainsFunc(changes, func(c config.Change) bool { return c.Kind == g.Kind && c.ID == g.ID })
					})
					changes = append(replaced, changes...)
				}
				r.apply(whole, changes...)

				held, _ := r.HeldBack()
				var got []string
				for i, e := range held.Entities {
					text := e.Error()
					if i < len(c.want) && strings.HasSuffix(c.want[i], "decode: ") {
						text = text[:min(len(text), len(c.want[i]))]
					}
					got = append(got, text)
				}
				if diff := cmp.Diff(c.want, got); diff != "" {
					t.Errorf("whole %v: %s", whole, diff)
				}

				if got := configIDs(r.Current(), r.route("/").Chain, ""); !slices.Contains(got, "fine") || !slices.Contains(got, "p") || r.running.Load() != 2 {
					t.Errorf("whole %v: the chain is %v, and %d configs run", whole, got, r.running.Load())
				}
			}
		})
	}
}

// Unknown kinds are ignored unless they are marked MustUnderstand.
func TestUnknownKindsAreIgnored(t *testing.T) {
	r := newFixture(t)
	r.apply(true, config.Change{Op: config.Put, Kind: "novelties", ID: "n", Body: []byte("{}")}, put("routes", "r", object{"paths": []string{"/"}}))
	// The node keeps reporting an ignored entity for as long as it exists.
	left, err := r.Apply(t.Context(), config.Update{Changes: []config.Change{put("routes", "r2", object{"paths": []string{"/2"}})}})
	if err != nil || len(left) != 1 || left[0].Kind != "novelties" || left[0].ID != "n" {
		t.Errorf("left out: %v, %v", left, err)
	}
	r.apply(false, remove("routes", "r2"))
	left, err = r.Apply(t.Context(), config.Update{Changes: []config.Change{remove("novelties", "n")}})
	if err != nil || len(left) != 0 {
		t.Errorf("left out without them: %v, %v", left, err)
	}
	r.apply(false, config.Change{Op: config.Delete, Kind: "novelties", ID: "n"})
	if r.route("/") == nil || r.Current().EntityCount() != 1 {
		t.Errorf("%d entities", r.Current().EntityCount())
	}
}

func TestStagedConfigurationSkipsNothing(t *testing.T) {
	r := newFixture(t)
	skipped, err := r.Apply(t.Context(), config.Update{Full: true, Changes: []config.Change{
		put("routes", "r", object{"paths": []string{"/"}}),
		{Op: config.Put, Kind: staging.MarkerKind, ID: staging.MarkerID, Body: []byte(`{"id":"1"}`)},
		{Op: config.Put, Kind: staging.StableKind, ID: "routes/r", Body: []byte(staging.Absent)},
	}})
	if err != nil || len(skipped) != 0 {
		t.Errorf("Apply() = %v, %v, want nothing skipped", skipped, err)
	}
}

func TestApplyCanceled(t *testing.T) {
	r := newFixture(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.Apply(ctx, config.Update{
		Full:    true,
		Changes: []config.Change{put("routes", "r", object{"paths": []string{"/"}})},
	}); !errors.Is(err, context.Canceled) {
		t.Errorf("Apply() = %v", err)
	}
	if r.route("/") != nil {
		t.Error("the plan has changed")
	}
}

func TestBeforeSwap(t *testing.T) {
	r := newFixture(t)
	r.apply(true, put("routes", "r", object{"paths": []string{"/"}}))
	var served []bool
	observe := func() { served = append(served, r.route("/") != nil) }
	if _, err := r.Apply(t.Context(), config.Update{Changes: []config.Change{remove("routes", "r")}, BeforeSwap: observe}); err != nil {
		t.Fatal(err)
	}
	observe()
	if len(served) != 2 || !served[0] || served[1] {
		t.Errorf("the route is served in BeforeSwap and afterwards: %v, want [true false]", served)
	}
}

// An unchanged config keeps its instance and state. Changed and deleted ones are dropped.
func TestInstanceLifetime(t *testing.T) {
	r := newFixture(t)
	one := object{"name": "alpha", "config": object{"n": 1}}
	routes := []config.Change{put("routes", "r", object{"paths": []string{"/"}})}
	r.apply(true, append(routes, put("plugins", "p", one))...)

	for i, c := range []struct {
		whole   bool
		changes []config.Change
		built   int64
		ended   int
		running int64
	}{
		{true, append(routes, put("plugins", "p", one)), 1, 0, 1},
		{false, []config.Change{put("plugins", "p", object{"name": "alpha", "config": object{"n": 1}, "tags": []string{"t"}})}, 1, 0, 1},
		{false, []config.Change{put("plugins", "p", object{"name": "alpha", "config": object{"n": 2}})}, 2, 1, 1},
		{false, []config.Change{put("plugins", "p", object{"name": "alpha", "config": object{"n": 2}, "enabled": false})}, 2, 1, 0},
		{false, []config.Change{put("plugins", "p", one), put("plugins", "q", object{"name": "beta"})}, 4, 0, 2},
		{true, append(routes, put("plugins", "q", object{"name": "beta"})), 4, 1, 1},
		{false, []config.Change{remove("plugins", "q")}, 4, 1, 0},
	} {
		r.apply(c.whole, c.changes...)
		for range c.ended {
			<-r.ended
		}
		if r.built.Load() != c.built || r.running.Load() != c.running {
			t.Fatalf("step %d: %d built and %d run, want %d and %d", i, r.built.Load(), r.running.Load(), c.built, c.running)
		}
	}

	if r.route("/") == nil || len(r.route("/").Chain.Steps) != 0 {
		t.Error("the route is not as it was")
	}
}
