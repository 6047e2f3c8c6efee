package gateway

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// generateLogins returns configs of authentication plugins for one scope. A condition selects POST requests.
func generateLogins(random *rand.Rand, scope schema.Object) (configs []schema.Object) {
	variants := []schema.Object{
		{},
		{"enabled": false},
		{"condition": `http.method == "POST"`},
		{"config": schema.Object{"anonymous": "guest"}},
		{"protocols": []string{"https"}},
	}
	for _, name := range []string{"key-auth", "basic-auth"} {
		if random.IntN(4) == 0 {
			config := schema.Object{"name": name}
			maps.Copy(config, scope)
			maps.Copy(config, variants[random.IntN(len(variants))])
			configs = append(configs, config)
		}
	}
	return configs
}

// What a list says about a route's authentication is what the proxy does with requests that have no credentials.
func TestListedAuthenticationIsTheProxys(t *testing.T) {
	testkit.Integration(t)
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(backend.Close)
	g := routingTrial{testGateway: startConnectedGateway(t, "--worker_consistency=strict", "--router_flavor=traditional_compatible")}

	random := rand.New(rand.NewPCG(1, 1))
	seen := map[string]int{}
	for range 150 {
		plugins := generateLogins(random, nil)
		var services, routes []schema.Object
		for i := range 2 {
			service := fmt.Sprint("s", i)
			services = append(services, schema.Object{"name": service, "url": backend.URL})
			plugins = append(plugins, generateLogins(random, schema.Object{"service": service})...)
		}
		for i := range 4 {
			route := fmt.Sprint("r", i)
			routes = append(routes, schema.Object{"name": route, "paths": []string{"/" + route}, "service": services[i%2]["name"]})
			plugins = append(plugins, generateLogins(random, schema.Object{"route": route})...)
			pair := schema.Object{"route": route, "service": services[random.IntN(2)]["name"], "tags": []string{"allow-wrong_reference"}}
			plugins = append(plugins, generateLogins(random, pair)...)
		}

		consumers := []schema.Object{{"username": "guest"}}
		document, err := json.Marshal(
			schema.Object{"_format_version": "3.0", "consumers": consumers, "services": services, "routes": routes, "plugins": plugins},
		)
		g.check(err)
		g.mustWrite("POST", "/config", string(document))

		var page struct {
			Data           []struct{ ID, Name string }
			Authentication map[string]struct{ State string }
		}
		g.check(json.Unmarshal([]byte(g.read(rootToken, "/routes?expand=authentication")), &page))
		for _, route := range page.Data {
			state := page.Authentication[route.ID].State
			seen[state]++

			get := g.outcomeOf(probe{method: "GET", path: "/" + route.Name}).status
			post := g.outcomeOf(probe{method: "POST", path: "/" + route.Name}).status
			isTrue := map[string]bool{"required": get == 401 && post == 401, "optional": get == 200, "none": get == 200 && post == 200}
			if !isTrue[state] {
				t.Fatalf("%s is listed as %q, but GET gets %d and POST %d: %s", route.Name, state, get, post, document)
			}
		}
	}

	t.Log(seen)
	if len(seen) != 3 {
		t.Error("want routes in each state")
	}
}
