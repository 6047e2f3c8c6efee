package proxy_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const (
	goldID      = "00000009-0000-4000-8000-000000000001"
	beforeLogin = `"ordering":{"before":{"access":["key-auth"]}}`
)

// aliceScopes are the members that attach a config to alice.
var aliceScopes = map[string]string{
	"consumer": fmt.Sprintf(`"consumer":{"id":%q}`, setupUsers["alice"]),
	"group":    fmt.Sprintf(`"consumer_group":{"id":%q}`, goldID),
}

// serveForAlice serves "/" with the keys of alice and bob, of whom alice is in a group, and with new plugins on
// that route.
func (g *secureGateway) serveForAlice(upstream string, entities []config.Change, configs ...string) {
	g.t.Helper()
	n := g.next()
	changes := slices.Concat(g.common, entities, []config.Change{
		g.put("services", n, `"url":"http://%s"`, upstream),
		g.put("routes", n, `"paths":["/"],"service":%d`, n),
		g.change("consumer_groups", schema.Object{"id": goldID, "name": "gold"}),
		g.put("consumer_group_consumers", 1, `%s,%s`, aliceScopes["consumer"], aliceScopes["group"]),
		g.put("keyauth_credentials", 1, `"key":"alice",%s`, aliceScopes["consumer"]),
		g.put("keyauth_credentials", 2, `"key":"bob","consumer":{"id":%q}`, setupUsers["bob"]),
	})
	for _, members := range configs {
		scope := fmt.Sprintf(`,"route":%d`, n)
		if strings.Contains(members, `"phase":"rewrite"`) { // which only global configs have
			scope = ""
		}
		changes = append(changes, g.put("plugins", g.next(), "%s", members+scope))
	}
	g.serve(changes...)
}

// A config for a consumer or group denies the same requests wherever ordering puts its plugin.
func TestEveryDenialOfAConsumerSurvivesOrdering(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		_, err := g.kinds.ByKind("plugins").Schema.Process(schema.Object{"name": p.Name, "consumer": schema.Object{"id": goldID}}, schema.Declare, nil)
		if strings.Contains(fmt.Sprint(err), "consumer: value must be null") {
			continue
		}
		for _, d := range plugintest.Of(t, p.Name).DenialsOrDefault() {
			t.Run(path.Join(p.Name, d.Variant), func(t *testing.T) { g.in(t).checkConsumerDenial(t, p, &d) })
		}
	}
}

func (g *secureGateway) checkConsumerDenial(t *testing.T, plugin *pdk.Plugin, d *plugintest.Denial) {
	name := plugin.Name
	setup := g.start(t, name, &d.Setup)
	own := fmt.Sprintf(`"name":%q,"config":%s,`, name, setup.configs[name])
	const login = `"name":"key-auth"`

	send := func(q plugintest.Request) userResult {
		h := map[string]string{"Apikey": "alice"}
		maps.Copy(h, q.Headers)
		q.Headers = h
		return g.sendAs(plainHTTP, userRequest{Request: q, user: "alice"})
	}

	for order, configs := range map[string][]string{
		"no ordering":           {login},
		"no general config":     {login + fmt.Sprintf(`,"ordering":{"after":{"access":[%q]}}`, name)},
		"general config passes": {login, own + beforeLogin + `,"condition":"http.method == \"TRACE\""`},
		"general config first":  {login, own + `"ordering":{"before":{"access":["*"]}},"condition":"http.method == \"TRACE\""`},
		"both run":              {login, own + beforeLogin},
	} {
		if order == "both run" && !plugin.OnlyRefuses { // it would get a request that it has already changed
			continue
		}

		for other, text := range setup.configs {
			if other != name && other != "key-auth" {
				configs = append(configs, fmt.Sprintf(`"name":%q,"config":%s`, other, text))
			}
		}

		for scope, member := range aliceScopes {
			serve := func() { g.serveForAlice(setup.upstream, setup.entities, append(configs, own+member)...) }
			serve()
			if r := send(d.Allowed); !r.served && !slices.Contains(d.Refuses, "http") {
				t.Errorf("%s, %s: the allowed request got %s", order, scope, r.status)
			}

			serve()
			if d.Repeated {
				send(d.Denied)
			}
			if r := send(d.Denied); r.status != strconv.Itoa(d.Status) || g.arrived("backend", r.id) {
				t.Errorf("%s, %s: the denied request got %s, want %d", order, scope, r.status, d.Status)
			}
		}
	}
}

// phaseLog records the phases of the plugin "witness". Each config passes its name from phase to phase in a slot.
type phaseLog struct {
	mu     sync.Mutex
	phases []string
	logged chan struct{}
}

func (l *phaseLog) add(text ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.phases = append(l.phases, fmt.Sprint(text...))
}

// take returns the phases since the last call.
func (l *phaseLog) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	phases := l.phases
	l.phases = nil
	return phases
}

func (l *phaseLog) plugins() []*pdk.Plugin {
	type options struct{ Name, Phase string }
	fields := schema.PluginConfig(schema.Field{Name: "name", Type: schema.String}, schema.Field{Name: "phase", Type: schema.String})

	witness := func(env pdk.Env, c options) (pdk.Phases, error) {
		slot := env.Slot()
		begin := func(x *pdk.Exchange) error {
			l.add(c.Name)
			*x.Slot(slot) = c.Name
			return nil
		}

		phases := pdk.Phases{
			HeaderFilter: func(x *pdk.Exchange) error { l.add("header:", c.Name, "=", *x.Slot(slot)); return nil },
			Log:          func(*pdk.Exchange) { l.add("log:", c.Name) },
		}
		switch c.Phase {
		case "access":
			phases.Access = begin
		case "rewrite":
			phases.Rewrite = begin
		}
		return phases, nil
	}

	last := func(pdk.Env, struct{}) (pdk.Phases, error) {
		return pdk.Phases{Log: func(*pdk.Exchange) { l.logged <- struct{}{} }}, nil
	}
	return []*pdk.Plugin{
		{
			Name:     "witness",
			Priority: 900,
			Role:     pdk.RolePolicy,
			Build:    pdk.Build(witness),
			Schema:   &schema.Schema{Name: "witness", Fields: []schema.Field{fields}},
		},
		{
			Name:     "last",
			Priority: -1,
			Role:     pdk.RoleOptional,
			Build:    pdk.Build(last),
			Schema:   &schema.Schema{Name: "last", Fields: []schema.Field{schema.PluginConfig()}},
		},
	}
}

func TestPhasesOfGeneralAndConsumerConfigs(t *testing.T) {
	t.Parallel()
	log := &phaseLog{logged: make(chan struct{}, 1)}
	g := newSecureGateway(t, log.plugins()...)
	upstream := g.startUpstream(t, "backend", plugintest.Response{}).String()

	witness := func(name, phase, members string) string {
		return fmt.Sprintf(`"name":"witness","config":{"name":%q,"phase":%q},%s`, name, cmp.Or(phase, "access"), members)
	}

	const login, noMembers, beforeACL = `"name":"key-auth"`, `"enabled":true`, `"ordering":{"before":{"access":["ip-restriction"]}}`
	const guard = `"name":"ip-restriction","config":{"deny":["192.0.2.1"]}`
	alice := aliceScopes["consumer"]
	optionalLogin := fmt.Sprintf(`,"config":{"anonymous":%q}`, plugintest.ConsumerID)
	twoLogins := []string{ // jwt, witness, key-auth
		`"name":"jwt"` + optionalLogin, login + optionalLogin, witness("all", "", beforeLogin), witness("alice", "", alice),
		witness("anon", "", fmt.Sprintf(`"consumer":{"id":%q}`, plugintest.ConsumerID)),
	}
	const onlyAll, onlyAlice = "all header:all=all log:all", "alice header:alice=alice log:alice"
	const both = "all alice header:all=all header:alice=alice log:all log:alice"

	for name, c := range map[string]struct {
		configs   []string
		key, want string
	}{
		"both run":            {[]string{login, witness("all", "", beforeLogin), witness("alice", "", alice)}, "alice", both},
		"other consumer":      {[]string{login, witness("all", "", beforeLogin), witness("alice", "", alice)}, "bob", onlyAll},
		"refused":             {[]string{login, witness("all", "", beforeLogin), witness("alice", "", alice)}, "none", onlyAll},
		"ordered after login": {[]string{login, guard, witness("all", "", beforeACL), witness("alice", "", alice)}, "alice", onlyAlice},
		"no general config":   {[]string{login + `,"ordering":{"after":{"access":["witness"]}}`, witness("alice", "", alice)}, "alice", onlyAlice},
		"no access phase":     {[]string{login, witness("all", "none", beforeLogin), witness("alice", "", alice)}, "alice", onlyAlice},
		"false condition": {
			[]string{login, witness("all", "", beforeLogin+`,"condition":"consumer.username == \"bob\""`), witness("alice", "", alice)},
			"bob", "",
		},
		"second login": {twoLogins, "alice", both},
		"anonymous":    {twoLogins, "none", "all anon header:all=all header:anon=anon log:all log:anon"},
		"state from a rewrite": {
			[]string{login, witness("all", "rewrite", noMembers), witness("alice", "rewrite", alice)},
			"alice", "all header:alice=all log:alice",
		},
	} {
		g.serveForAlice(upstream, nil, append(c.configs, `"name":"last"`)...)
		g.get("/", "Apikey: "+c.key)
		<-log.logged
		phases := log.take()
		if got := strings.Join(phases, " "); got != c.want {
			t.Errorf("%s: ran %q, want %q", name, got, c.want)
		}

		if c.key == "none" {
			continue
		}

		e, err := g.proxy.Explain(&explain.Request{Method: http.MethodGet, Scheme: "http", Host: "a.test", Path: "/", Consumer: c.key})
		if err != nil {
			t.Fatal(err)
		}

		var explained []string
		for _, p := range e.Plugins {
			o, _ := schema.DecodeObject(p.Config)
			if p.Name == "witness" && (p.ConditionMet == nil || *p.ConditionMet) {
				explained = append(explained, "log:"+schema.GetString(o, "name"))
			}
			if len(p.Replaces) > 0 && c.want == both {
				t.Errorf("%s: explain says that %s replaces %v, want both to run", name, p.Config, p.Replaces)
			}
		}

		ran := slices.DeleteFunc(phases, func(phase string) bool { return !strings.HasPrefix(phase, "log:") })
		if !slices.Equal(explained, ran) {
			t.Errorf("%s: explain lists %q, want %q", name, explained, ran)
		}
	}
}

func TestGroupQuotaBesideAnEarlyLimit(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	upstream := g.startUpstream(t, "backend", plugintest.Response{}).String()
	for _, by := range []string{"consumer", "ip", "service"} {
		limit := func(n int) string {
			return fmt.Sprintf(`"name":"rate-limiting","config":{"year":%d,"limit_by":%q},`, n, by)
		}
		g.serveForAlice(upstream, nil, `"name":"key-auth"`, limit(5)+beforeLogin, limit(2)+aliceScopes["group"])
		var got []int
		for _, key := range []string{"alice", "alice", "alice", "bob", "none", "none"} {
			got = append(got, g.get("/", "Apikey: "+key).StatusCode)
		}
		if want := []int{200, 200, 429, 200, 401, 429}; !slices.Equal(got, want) {
			t.Errorf("by %s: got %v, want %v", by, got, want)
		}
		quotas, err := g.plans.Current().Quotas(t.Context(), plan.QuotaQuery{Consumer: setupUsers["alice"], Nodes: 1})
		if err != nil || len(quotas) != 2 || len(quotas[0].Replaces) > 0 {
			t.Errorf("by %s: Quotas() = %+v, %v, want both limits, of which neither replaces the other", by, quotas, err)
		}
	}
}

// A cache that is ordered first waits for the consumer's configs, and gives way to the consumer's own cache.
func TestEarlyCacheWithConsumerConfigs(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	upstream := g.startUpstream(t, "backend", plugintest.Response{Headers: map[string]string{"Content-Type": "text/plain"}}).String()
	const login, cache = `"name":"key-auth"`, `"name":"proxy-cache","config":{"strategy":"memory"},`
	const limit = `"name":"rate-limiting","config":{"year":%d},%s`
	alice := aliceScopes["consumer"]
	for _, c := range []struct {
		configs []string
		want    string
	}{
		{[]string{cache + alice}, "200 Miss, 200 Hit, 200 Hit"},
		{[]string{`"name":"proxy-cache","config":{"strategy":"memory","request_method":["HEAD"]},` + alice}, "200 Bypass, 200 Bypass, 200 Bypass"},
		{[]string{fmt.Sprintf(limit, 9, beforeLogin), fmt.Sprintf(limit, 2, alice)}, "200 Miss, 200 Hit, 429 Bypass"},
	} {
		g.serveForAlice(upstream, nil, append(c.configs, login, cache+beforeLogin)...)
		var got []string
		for range 3 {
			r := g.get("/", "Apikey: alice")
			got = append(got, fmt.Sprint(r.StatusCode, " ", r.Header.Get("X-Cache-Status")))
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%q: got %s, want %s", c.configs, got, c.want)
		}
	}
}
