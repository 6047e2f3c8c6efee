package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"testing"
)

// chainConfigs returns configs of plugins from every stage, by name. function is the URL of a server that stands for AWS Lambda.
func chainConfigs(t *testing.T, function string) map[string][]object {
	t.Helper()
	u, err := url.Parse(function)
	if err != nil {
		t.Fatal(err)
	}
	var port int
	if _, err := fmt.Sscan(u.Port(), &port); err != nil {
		t.Fatal(err)
	}

	return map[string][]object{
		"cors":           {{}},
		"key-auth":       {{}},
		"ip-restriction": {{"deny": []string{"192.0.2.1"}}, {"deny": []string{"192.0.2.2"}}, {"deny": []string{"127.0.0.1"}}},
		"rate-limiting":  {{"year": 1_000_000}},
		"redirect":       {{"location": "https://a.test"}},
		"post-function":  {{"access": []string{"local a = 1"}}, {"access": []string{"return kong.response.exit(418)"}}},
		"aws-lambda": {{
			"aws_region": "eu-west-1", "aws_key": "k", "aws_secret": "s", "function_name": "f", "host": u.Hostname(), "port": port, "disable_https": true,
		}},
		"request-termination": {
			{"status_code": 503},
			{"status_code": 200},
			{"status_code": 403, "trigger": "x-absent"},
			{"status_code": 500, "message": "no existing backendRef provided"},
		},
	}
}

// randomPlugins returns some of the configs. Their orderings follow one random order of the plugins, so that they form no cycle.
func randomPlugins(random *rand.Rand, configs map[string][]object, order []string, share float64) (list []object) {
	for i, name := range order {
		if random.Float64() > share {
			continue
		}

		plugin := object{"name": name, "config": configs[name][random.IntN(len(configs[name]))]}
		if later := order[i+1:]; len(later) > 0 && random.IntN(6) == 0 {
			plugin["ordering"] = object{"before": object{"access": []string{later[random.IntN(len(later))]}}}
		}
		if random.IntN(6) == 0 {
			plugin["condition"] = []string{`http.method == "GET"`, `http.method == "PUT"`}[random.IntN(2)]
		}
		if name == "ip-restriction" && random.IntN(4) == 0 {
			plugin["log_only"] = true
		}
		list = append(list, plugin)
	}
	return list
}

// What the Admin API reports of a route is what a request meets there: the same configs in the same order, of which
// none runs after the one that responds. A route whose authentication is required serves nobody without a key.
func TestReportedChainEqualsTheTrace(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	backend := newEcho(t, "backend").URL
	configs := chainConfigs(t, backend)

	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 1))
		order := slices.Sorted(maps.Keys(configs))
		random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })

		var services []object
		var routes []string
		for i := range 5 {
			var own []object
			for j := range 5 {
				name := fmt.Sprintf("r%d-%d-%d", seed, i, j)
				routes = append(routes, name)
				own = append(own, object{"name": name, "paths": []string{"/" + name}, "plugins": randomPlugins(random, configs, order, 0.4)})
			}
			services = append(services, object{"url": backend, "routes": own, "plugins": randomPlugins(random, configs, order, 0.2)})
		}
		document := object{"_format_version": "3.0", "services": services, "plugins": randomPlugins(random, configs, order, 0.15)}
		c.must("POST", "/config/sync", document, 200, waitForAll)

		var required []any
		for _, route := range c.must("GET", "/routes?authentication=required", nil, 200).list("data") {
			required = append(required, route["name"])
		}
		for _, route := range routes {
			checkReportedChain(t, c, route, slices.Contains(required, any(route)))
		}
	}
}

func checkReportedChain(t *testing.T, c *cluster, route string, requiresKey bool) {
	t.Helper()
	results := "/debug/requests?trace=" + c.must("POST", "/routes/"+route+"/trace", object{"count": 1}, 201).text("id")
	status := c.nodes[0].try("GET", "/"+route, nil).status

	var trace []any
	eventually(t, waitTimeout, func() error {
		requests := c.must("GET", results, nil, 200).list("data")
		if len(requests) == 0 {
			return fmt.Errorf("%s: the request is not in the trace", route)
		}
		trace, _ = requests[0]["plugins"].([]any)
		return nil
	})

	describe := func(steps []any) (list []string) {
		for _, step := range steps {
			list = append(list, fmt.Sprint(step.(map[string]any)["name"], " ", step.(map[string]any)["id"]))
		}
		return list
	}
	listed := c.must("GET", "/routes/"+route+"/plugin-chain", nil, 200).list("data")[0]["plugins"].([]any)
	if !slices.Equal(describe(listed), describe(trace)) {
		t.Errorf("%s: %v are listed, and %v ran", route, describe(listed), describe(trace))
	}

	hasEnded := false
	for _, step := range trace {
		result := step.(map[string]any)["result"]
		if hasEnded && result != "skipped" {
			t.Errorf("%s: a plugin ran after the one that responded: %v", route, trace)
		}
		hasEnded = hasEnded || result == "responded" || result == "refused" || result == "failed"
	}

	if requiresKey && status < 400 {
		t.Errorf("%s: authentication is required, and a request without a key got %d: %v", route, status, trace)
	}
}
