package gateway

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// routePath is a path of generated routes. One of a lower depth that matches its sample is broader.
type routePath struct {
	text, sample string
	depth        int
}

var routePaths = []routePath{
	{"", "/", 0},
	{"/", "/", 0},
	{"~/.*", "/q", 0},
	{"/admin", "/admin", 1},
	{"=/admin", "/admin", 1},
	{"~/admin", "/admin", 1},
	{"/shop", "/shop", 1},
	{"/shop/cart/", "/shop/cart/", 2},
	{"/admin/users", "/admin/users", 2},
	{`~/admin/users/\d+$`, "/admin/users/7", 3},
}

type generatedRoute struct {
	name, service, host, method, header string
	path                                routePath
	regexPriority, createdAt            int
	isGuarded, isExpression             bool
	// guard is its plugin if it isGuarded.
	guard schema.Object
	// addedMethods are those that a repair adds.
	addedMethods []string
}

type probe struct{ host, method, header, path string }

// generatedGuards refuse every probe. The proxy enforces the login of a route that keeps its path, but not the validator.
var generatedGuards = []schema.Object{
	{"name": "key-auth"},
	{"name": "request-validator", "config": schema.Object{"version": "draft4", "parameter_schema": []schema.Object{
		{"name": "x-needed", "in": "header", "required": true, "style": "simple", "explode": false, "schema": `{"type":"string"}`},
	}}},
}

func generateRoutes(random *rand.Rand) (routes []generatedRoute) {
	guard := generatedGuards[random.IntN(len(generatedGuards))]
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	for i := range 2 + random.IntN(4) {
		r := generatedRoute{
			name:          fmt.Sprint("r", i),
			service:       pick("app", "app", "same", "other"),
			host:          pick("", "", "", "a.test", "b.test", "*.test"),
			method:        pick("", "", "", "GET", "POST"),
			header:        pick("", "", "", "", "1", "2"),
			path:          routePaths[random.IntN(len(routePaths))],
			regexPriority: random.IntN(2),
			createdAt:     1 + random.IntN(2),
			isGuarded:     random.IntN(2) == 0,
			guard:         guard,
		}
		if r.host+r.method+r.header+r.path.text == "" {
			r.host = "a.test"
		}
		r.isExpression = random.IntN(4) == 0 && strings.HasPrefix(r.path.text, "/") && r.header == "" && r.host != "*.test"
		routes = append(routes, r)
	}
	return routes
}

// entity returns the route with the number as its ID. Its responses name it.
func (r generatedRoute) entity(number int) schema.Object {
	o := schema.Object{
		"id":         fmt.Sprintf("%08d-0000-4000-8000-000000000000", number),
		"name":       r.name,
		"service":    r.service,
		"created_at": r.createdAt,
		"filters":    schema.Object{"response_headers": schema.Object{"set": []any{schema.Object{"name": "X-Route", "value": r.name}}}},
	}
	if r.isGuarded {
		o["plugins"] = []any{r.guard}
	}

	if r.isExpression {
		expression := fmt.Sprintf("http.path ^= %q", r.path.text)
		if r.host != "" {
			expression += fmt.Sprintf(" && http.host == %q", r.host)
		}
		if r.method != "" {
			expression += fmt.Sprintf(" && http.method == %q", r.method)
		}
		o["expression"] = expression
		o["priority"] = r.regexPriority
		o["tie_break"] = fmt.Sprint(r.createdAt)
		return o
	}

	o["regex_priority"] = r.regexPriority
	added := map[string][]string{"methods": r.addedMethods}
	for field, value := range map[string]string{"hosts": r.host, "methods": r.method, "paths": r.path.text} {
		if value != "" {
			o[field] = append([]string{value}, added[field]...)
		}
	}
	if r.header != "" {
		o["headers"] = schema.Object{"x-version": []string{r.header}}
	}
	return o
}

// probes returns every kind of request for its own path that the route matches.
func (r generatedRoute) probes() (all []probe) {
	for _, host := range []string{"a.test", "b.test", "c.test", "c.example"} {
		for _, method := range []string{"GET", "POST", "PUT"} {
			for _, header := range []string{"", "1", "2"} {
				hostMatches := strings.HasSuffix(host, strings.TrimPrefix(r.host, "*"))
				if hostMatches && strings.HasPrefix(method, r.method) && strings.HasPrefix(header, r.header) {
					all = append(all, probe{host, method, header, r.path.sample})
				}
			}
		}
	}
	return all
}

func (r generatedRoute) opens(guarded generatedRoute) bool {
	return guarded.isGuarded && !r.isGuarded && (r.service == "other") == (guarded.service == "other")
}

// routingTrial sends requests through the proxy to two backends.
type routingTrial struct {
	*testGateway
	app, other string
}

// load gives the route with a name the largest ID, with which it wins ties.
func (g routingTrial) load(routes []generatedRoute, favorite string) {
	var entities []any
	for i, r := range routes {
		if r.name == favorite {
			i = len(routes)
		}
		entities = append(entities, r.entity(i))
	}
	services := []schema.Object{{"name": "app", "url": g.app}, {"name": "same", "url": g.app}, {"name": "other", "url": g.other}}
	document, err := json.Marshal(schema.Object{"_format_version": "3.0", "services": services, "routes": entities})
	g.check(err)
	g.mustWrite("POST", "/config", string(document))
}

// outcomes returns what happens to the requests for a route's own path.
func (g routingTrial) outcomes(r generatedRoute) (all []routingOutcome) {
	for _, p := range r.probes() {
		all = append(all, g.outcomeOf(p))
	}
	return all
}

type routingOutcome struct {
	status int
	route  string
}

func (o routingOutcome) isRefused() bool {
	return o.status == http.StatusUnauthorized || o.status == http.StatusBadRequest
}

func (g routingTrial) outcomeOf(p probe) routingOutcome {
	request, err := http.NewRequestWithContext(g.t.Context(), p.method, g.proxy+p.path, nil)
	g.check(err)
	request.Host = p.host
	if p.header != "" {
		request.Header.Set("X-Version", p.header)
	}

	response, err := http.DefaultTransport.RoundTrip(request)
	g.check(err)
	g.check(response.Body.Close())
	return routingOutcome{response.StatusCode, response.Header.Get("X-Route")}
}

var bypassText = regexp.MustCompile(`route (r\d): requests for (\S+) (can )?reach [^"]*? takes precedence \(route (r\d)\)`)

// try compares the warnings with the proxy's decisions, and reports whether a route loses its path, with its guard or without.
func (g routingTrial) try(routes []generatedRoute) (hasLoss bool) {
	named := func(name string) generatedRoute {
		return routes[slices.IndexFunc(routes, func(r generatedRoute) bool { return r.name == name })]
	}
	g.load(routes, "")
	warnings := bypassText.FindAllStringSubmatch(g.read(rootToken, "/clustering/problems"), -1)

	for _, guarded := range routes {
		if !guarded.isGuarded || slices.ContainsFunc(warnings, func(w []string) bool { return w[1] == guarded.name }) {
			continue
		}
		for _, o := range g.outcomes(guarded) {
			taker := named(o.route)
			isLost := taker.opens(guarded) && taker.path.depth < guarded.path.depth
			if isLost && !o.isRefused() {
				g.t.Fatalf("%s takes the path of %s without its guard or a warning: %+v", taker.name, guarded.name, routes)
			}
			hasLoss = hasLoss || isLost
		}
	}

	for _, w := range warnings {
		guarded, taker := named(w[1]), named(w[4])
		favorite := guarded.name
		if isTie := w[3] != ""; isTie {
			favorite = taker.name
		}
		g.load(routes, favorite)
		isBroader := taker.opens(guarded) && taker.path.depth <= guarded.path.depth
		if !isBroader || w[2] != guarded.path.sample || !slices.Contains(g.outcomes(guarded), routingOutcome{http.StatusOK, taker.name}) {
			g.t.Fatalf("the warning %q is wrong: %+v", w[0], routes)
		}
	}
	return hasLoss || len(warnings) > 0
}

// inEachFlavor runs a trial on generated routes. The trial reports whether they had a loss.
func inEachFlavor(t *testing.T, trial func(routingTrial, []generatedRoute) bool) {
	t.Helper()
	backend := func() string {
		server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(server.Close)
		return server.URL
	}

	for i, flavor := range []string{"traditional_compatible", "traditional", "expressions"} {
		t.Run(flavor, func(t *testing.T) {
			g := routingTrial{startConnectedGateway(t, "--worker_consistency=strict", "--router_flavor="+flavor), backend(), backend()}
			random := rand.New(rand.NewPCG(1, uint64(i)))
			const rounds = 300
			warned := 0
			for range rounds {
				if trial(g, generateRoutes(random)) {
					warned++
				}
			}
			t.Logf("%d of %d configurations have a loss", warned, rounds)
			if warned < rounds/10 || warned > rounds*9/10 {
				t.Error("want both kinds")
			}
		})
	}
}

func TestLawBypassedGuardsAreThoseThatTheRouterBypasses(t *testing.T) {
	testkit.Integration(t)
	inEachFlavor(t, routingTrial.try)
}

func TestDefeatedProtectionsAreNamedEverywhere(t *testing.T) {
	const entities = `
plugins: [{name: ip-restriction, config: {deny: [192.0.2.1]}}]
services:
- name: app
  host: app.test
  routes:
  - {name: admin, paths: [/admin], plugins: [{name: key-auth}, {name: rate-limiting, config: {minute: 5}}]}
  - {name: site, paths: [/], hosts: [a.test], plugins: [{name: ip-restriction, config: {deny: [192.0.2.2]}}]}
`
	want := []string{
		"route admin: requests for /admin reach its backend without rate-limiting, because a broader route takes precedence (route site)",
		"ip-restriction on route site: it runs in place of a less specific config, and admits what that one denies by config.deny",
	}

	g := startGateway(t, plugins.Bundled())
	file := g.document(entities)
	_, parsed := runCommand(t, 0, "config", "parse", file)
	wantTexts(t, parsed, want...)
	wantTexts(t, checkDocument(t, 0, t.TempDir(), entities), "/admin reach its backend without rate-limiting", "admits what that one denies")
	for _, line := range []string{"diff " + file, "status"} {
		for _, text := range want {
			g.wantCommand(rootToken, line, 0, text)
		}
		g.wantCommand(rootToken, "apply --yes "+file, 0, "")
	}
}
