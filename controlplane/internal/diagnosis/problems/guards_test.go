package problems

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// idsWith returns the sorted IDs of the entities that have a problem of a check.
func idsWith(found []*Problem, name string) (ids []string) {
	for _, p := range found {
		if p.Check == name {
			ids = append(ids, p.Entity.ID)
		}
	}
	return sortedSet(ids)
}

// drafted returns the problems of a dry run that creates entities of the form "KIND ID BODY".
func drafted(t testing.TB, c *Checker, entities []string) []*Problem {
	t.Helper()
	d := c.Draft()
	for _, e := range entities {
		parts := strings.SplitN(e, " ", 3)
		d.Observe(parts[0], parts[1], []byte(parts[2]))
	}
	found, err := d.Problems(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// termination is a generated config of request-termination.
type termination struct {
	entity.PluginScope
	id, filter string
}

func (c termination) stored() string {
	body := `{"name":"request-termination"` + c.filter
	for field, id := range map[string]string{"route": c.Route, "service": c.Service, "consumer": c.Consumer} {
		if id != "" {
			body += fmt.Sprintf(`,%q:{"id":%q}`, field, id)
		}
	}
	return "plugins " + c.id + " " + body + "}"
}

// hiding tries every request, and returns the configs that turn a shared one off, and those shared ones.
func hiding(configs []termination, serviceOf map[string]string, hasLogin map[string]bool) (ids []string) {
	slices.SortFunc(configs, func(a, b termination) int { return b.Precedence() - a.Precedence() })
	for route, service := range serviceOf {
		for _, consumer := range []string{"", "ann", "bob"} {
			applying := slices.DeleteFunc(slices.Clone(configs), func(c termination) bool {
				return c.Route != "" && c.Route != route || c.Service != "" && c.Service != service || c.Consumer != "" && c.Consumer != consumer
			})
			if len(applying) == 0 || applying[0].filter == "" || consumer != "" && !hasLogin[route] {
				continue
			}
			shared := slices.DeleteFunc(applying[1:], func(c termination) bool { return c.Consumer != "" })
			if len(shared) > 0 && shared[0].filter != applying[0].filter {
				ids = append(ids, applying[0].id, shared[0].id)
			}
		}
	}
	return sortedSet(ids)
}

func TestLawHiddenPluginsAreThoseThatSomeRequestEvades(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, `routes a {"service":{"id":"s"}}`, `routes b {"service":{"id":"s"}}`, `routes c {"service":{"id":"t"}}`,
		`plugins login {"name":"key-auth","service":{"id":"s"}}`)

	random := rand.New(rand.NewPCG(1, 2))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	faulty := 0
	const rounds = 1000
	for range rounds {
		var configs []termination
		var entities []string
		for i := range 1 + random.IntN(5) {
			config := termination{
				PluginScope: entity.PluginScope{Route: pick("", "", "a", "b", "c"), Service: pick("", "", "", "s", "t"), Consumer: pick("", "", "ann", "bob")},
				id:          fmt.Sprint("p", i),
				filter:      pick("", `,"condition":"http.method != \"GET\""`, `,"config":{"trigger":"x"}`),
			}
			if !slices.ContainsFunc(configs, func(other termination) bool { return other.PluginScope == config.PluginScope }) {
				configs = append(configs, config)
				entities = append(entities, config.stored())
			}
		}

		want := hiding(configs, map[string]string{"a": "s", "b": "s", "c": "t"}, map[string]bool{"a": true, "b": true})
		if got := idsWith(drafted(t, c, entities), "hidden_plugin"); !slices.Equal(got, want) {
			t.Fatalf("%s\ngot %v, want %v", strings.Join(entities, "\n"), got, want)
		}
		faulty += min(len(want), 1)
	}

	if faulty < rounds/10 || faulty > rounds*9/10 {
		t.Errorf("%d of %d configurations are faulty, want both kinds", faulty, rounds)
	}
}

func TestEveryLoginWithAnAnonymousConsumerCanOpenARoute(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	for _, p := range plugins.All {
		if fieldAt(p.Schema.Field("config"), "anonymous") == nil {
			continue
		}
		entities := []string{
			`consumers guest {"id":"guest"}`, `routes r {}`, `plugins session {"name":"session"}`,
			fmt.Sprintf(`plugins login {"name":%q,"config":{"anonymous":"guest"}}`, p.Name),
		}
		if got := idsWith(drafted(t, c, entities), "open_authentication"); !slices.Equal(got, []string{"login"}) {
			t.Errorf("%s: got the problem for %v, want it for the login; declare Traits.Anonymous", p.Name, got)
		}
	}
}

func TestOpenAuthenticationFollowsTheChain(t *testing.T) {
	t.Parallel()
	const (
		lambda      = `"name":"aws-lambda"`
		acl         = `"name":"acl","config":{"allow":["g"]}`
		refusal     = `"name":"request-termination","config":{"status_code":401}`
		ofGuest     = `,"consumer":{"id":"guest"}`
		placeholder = refusal + `,"tags":["` + entity.PlaceholderTag + `"]`
		beforeACL   = `,"ordering":{"before":{"access":["acl"]}}`
	)

	c := newChecker(t)
	for _, row := range []struct {
		configs []string
		open    bool
	}{
		{[]string{lambda}, true},
		{[]string{lambda, refusal}, false},
		{[]string{lambda, refusal + ofGuest}, false},
		{[]string{lambda, `"name":"request-termination","config":{"status_code":302}` + ofGuest}, false},
		{[]string{lambda, `"name":"post-function"`}, false},
		{[]string{lambda, acl}, false},
		{[]string{lambda + beforeACL, acl}, true},
		{[]string{lambda + beforeACL, acl, refusal + ofGuest}, true},
		{[]string{lambda + `,"ordering":{"before":{"access":["*"]}}`, `"name":"hmac-auth"`}, true},
		{[]string{placeholder}, false},
		{[]string{lambda, placeholder}, true},
		{[]string{`"name":"redirect"`, `"name":"request-termination","config":{"status_code":500,"message":"no existing backendRef provided"}`}, true},
		{[]string{lambda, `"name":"request-termination","config":{"status_code":200}`}, true},
		{[]string{acl + `,"protocols":["ws"]`}, true},
	} {
		entities := []string{
			`consumers guest {"id":"guest"}`, `routes r {"protocols":["http"]}`,
			`plugins key {"name":"key-auth","config":{"anonymous":"guest"}}`, `plugins basic {"name":"basic-auth","config":{"anonymous":"guest"}}`,
		}
		for i, config := range row.configs {
			entities = append(entities, fmt.Sprintf("plugins p%d {%s}", i, config))
		}
		if got := idsWith(drafted(t, c, entities), "open_authentication"); (len(got) > 0) != row.open {
			t.Errorf("%v: got the problem for %v, want open = %v", row.configs, got, row.open)
		}
	}
}

func TestLateAuthenticationFollowsTheChain(t *testing.T) {
	t.Parallel()
	const acl = `"name":"acl","config":{"allow":["g"]}`
	c := newChecker(t)
	for _, row := range []struct {
		configs []string
		late    bool
	}{
		{[]string{`"name":"ip-restriction"`, `"name":"ip-restriction","consumer":{"id":"ann"}`}, false},
		{[]string{acl + `,"ordering":{"before":{"access":["cors"]}}`}, false},
		{[]string{acl + `,"ordering":{"before":{"access":["cors"]}}`, `"name":"cors"`}, true},
		{[]string{acl, `"name":"zipkin","ordering":{"after":{"access":["acl"]}}`}, true},
	} {
		entities := []string{`routes r {}`, `plugins key {"name":"key-auth"}`}
		for i, config := range row.configs {
			entities = append(entities, fmt.Sprintf("plugins p%d {%s}", i, config))
		}
		if got := idsWith(drafted(t, c, entities), "late_authentication"); (len(got) > 0) != row.late {
			t.Errorf("%v: got the problem for %v, want late = %v", row.configs, got, row.late)
		}
	}
}

// BenchmarkGuards checks a sound configuration in which each of 5,000 consumers must be compared with 5,000 routes.
func BenchmarkGuards(b *testing.B) {
	const size = 5000
	const readOnly = `"name":"request-termination","condition":"http.method != \"GET\""`
	c := newChecker(b)
	entities := []string{
		`consumers guest {"id":"guest"}`, `plugins refuse {"name":"request-termination","consumer":{"id":"guest"}}`,
		`plugins key {"name":"key-auth","config":{"anonymous":"guest"}}`,
		`plugins jwt {"name":"jwt","config":{"anonymous":"guest","claims_to_verify":["exp"]}}`,
	}
	for i := range size {
		entities = append(entities, fmt.Sprintf(`routes r%d {"paths":["/%[1]d"]}`, i),
			fmt.Sprintf(`plugins pr%d {%s,"route":{"id":"r%[1]d"}}`, i, readOnly), fmt.Sprintf(`plugins pc%d {%s,"consumer":{"id":"c%[1]d"}}`, i, readOnly))
	}
	put(b, c, entities...)
	list(b, c)
	for b.Loop() {
		if found := list(b, c).Problems; len(found) > 0 {
			b.Fatalf("got %v, want no problem", found[0])
		}
	}
}
