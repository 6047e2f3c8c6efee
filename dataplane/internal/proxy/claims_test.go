package proxy_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// claimReaders returns plugins that send one of a login's claims in X-User, and refuse a caller whose claim differs from alice's.
func (g *secureGateway) claimReaders(login *plugintest.Login, scope string) (changes []config.Change, want string) {
	name := "sub"
	differs := "size(access_token.claims) > 0"
	for claim, value := range login.Claims {
		name = claim
		want = value
		differs = fmt.Sprintf("string(access_token.claims.%s) != %q", claim, value)
	}
	return []config.Change{
		g.put("plugins", g.next(), `"name":"request-transformer","config":{"add":{"headers":["X-User:$(access_token.claims.%s)"]}},%s`, name, scope),
		g.put("plugins", g.next(), `"name":"request-termination","condition":%q,%s`, differs, scope),
	}, want
}

func forgingUser(login *plugintest.Login) userRequest {
	q := userRequest{Request: login.Request, user: "alice"}
	q.Headers = map[string]string{"X-User": "forged", "X_User": "forged"}
	maps.Copy(q.Headers, login.Request.Headers)
	return q
}

func TestEveryLoginGivesOnlyItsVerifiedClaims(t *testing.T) {
	t.Parallel()
	withEveryLogin(t, func(t *testing.T, g *secureGateway, name string, login *plugintest.Login) {
		p := plugins.Bundled().ByName(name)
		if login.Claims != nil && len(login.With) == 0 && !p.Traits.VerifiesTokens {
			t.Error("the plugin gives claims, but lacks the trait VerifiesTokens")
		}

		login.Upstream = plugintest.Response{Headers: map[string]string{"X-Got": `{{.Header.Get "X-User"}}{{.Header.Get "X_User"}}`}}
		route, scope := g.routeWithSetup(g.start(t, name, &login.Setup))
		readers, want := g.claimReaders(login, scope)
		g.serve(slices.Concat(route, readers)...)

		q := forgingUser(login)
		for visit := range 2 { // the second one has the session, if there is one
			r := g.sendAs(plainHTTP, q)
			if got := r.header.Get("X-Got"); !r.served || got != want {
				t.Errorf("visit %d: got %s with the user %q, want %q", visit, r.status, got, want)
			}
			q.cookie, _, _ = strings.Cut(r.header.Get("Set-Cookie"), ";")
		}
	})
}

// The tool's route has the claims, whether it repeats the listener's login or has none.
func TestEveryLoginGivesItsClaimsToATool(t *testing.T) {
	t.Parallel()
	withEveryLogin(t, func(t *testing.T, g *secureGateway, name string, login *plugintest.Login) {
		if login.Claims == nil {
			return
		}
		running := g.start(t, name, &login.Setup)
		routes := g.newToolRoutes(running.upstream, "", patientServer)
		for _, scope := range []string{routes.listener, everywhere} {
			readers, _ := g.claimReaders(login, routes.tool)
			g.serve(slices.Concat(routes.changes, running.changes(g, scope), readers)...)

			q := forgingUser(login)
			q.Body = routes.call
			if r := g.sendAs(plainHTTP, q); !g.arrived("backend", r.id) {
				t.Errorf("with the login on %s: got %s, and the call did not arrive", scope, r.status)
			}
		}
	})
}

// claimsGateway has jwt on the route 1 at "/", whose backend reports what it gets.
type claimsGateway struct {
	*secureGateway

	base []config.Change
}

func newClaimsGateway(t *testing.T) *claimsGateway {
	g := newSecureGateway(t)
	backend := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Got", fmt.Sprintf("%s %q", r.RequestURI, slices.Concat(r.Header.Values("X-User"), r.Header.Values("X_User"))))
		w.Header().Set("Content-Type", "text/plain")
	})
	return &claimsGateway{g, slices.Concat(g.common, []config.Change{
		g.put("services", 1, `"url":%q`, backend),
		g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("jwt_secrets", 1, `"key":"idp","secret":"secret","consumer":{"id":%q}`, plugintest.ConsumerID),
		g.put("plugins", 1, `"name":"jwt","route":1,"config":{"anonymous":"bob"}`),
	})}
}

// serveWith replaces the configuration. The plugins get the IDs from 2.
func (g *claimsGateway) serveWith(plugins ...string) {
	changes := slices.Clone(g.base)
	for i, p := range plugins {
		changes = append(changes, g.put("plugins", 2+i, "%s", p))
	}
	g.serve(changes...)
}

// outcome returns the status, and what the backend got of a request with forged values.
func (g *claimsGateway) outcome(q userRequest) string {
	q.Path = "/a?user=forged"
	q.Headers = maps.Collect(maps.All(q.Headers))
	q.Headers["X-User"] = "forged"
	q.Headers["X_User"] = "forged"
	r := g.sendAs(plainHTTP, q)
	return strings.TrimSpace(r.status + " " + r.header.Get("X-Got"))
}

func (g *claimsGateway) expect(what string, q userRequest, want string) {
	g.t.Helper()
	if got := g.outcome(q); !strings.HasSuffix(got, want) {
		g.t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

const userFromClaim = `"name":"request-transformer","config":{"add":{"headers":["X-User:$(access_token.claims.sub)"]}}`

func TestTextOfAClaim(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	for _, c := range []struct{ expression, claims, want string }{
		{"sub", `"sub":"ann"`, `["ann"]`},
		{"sub", `"other":1`, `[]`},
		{"sub", `"sub":null`, `[]`},
		{"sub", `"sub":"root","s\u0075b":"ann"`, `["ann"]`},
		{"sub", `"sub":"$(headers.host)"`, `["$(headers.host)"]`},
		{"sub", `"sub":"a\r\nX-User: root"`, `[]`},
		{"sub", `"sub":9007199254740993`, `["9007199254740993"]`},
		{"sub", `"sub":false`, `["false"]`},
		{"sub", `"sub":["a",2]`, `["a, 2"]`},
		{"sub", `"sub":[["a"]]`, `[]`},
		{"sub", `"sub":{"a":1}`, `["eyJhIjoxfQ=="]`},
		{"realm.roles", `"realm":{"roles":["a"]}`, `["a"]`},
		{"realm.roles", `"realm":"{\"roles\":1}"`, `[]`},
		{"realm['a.b']", `"realm":{"a.b":1,"a":{"b":2}}`, `["1"]`},
		{"iss..'/'..access_token.claims.sub", `"sub":"ann"`, `["idp/ann"]`},
		{"email or 'nobody'", `"sub":"ann"`, `["nobody"]`},
	} {
		g.serveWith(strings.Replace(userFromClaim, "sub", c.expression, 1))
		g.expect(c.expression+" of "+c.claims, jwtOf("secret", c.claims), c.want)
	}
}

func TestAClientCannotStandInForAClaim(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	const sub = "$(access_token.claims.sub)"
	for _, c := range []struct{ plugin, config, withClaim, without string }{
		{"request-transformer", `"add":{"headers":["X-User:u-` + sub + `"]}`, `["u-a/b"]`, `[]`},
		{"request-transformer", `"append":{"headers":["X-User:` + sub + `"]}`, `["a/b"]`, `[]`},
		{"request-transformer", `"replace":{"headers":["X-User:` + sub + `"]}`, `[]`, `[]`},
		{"request-transformer-advanced", `"add":{"headers":["X-User:` + sub + `"]}`, `["a/b"]`, `[]`},
		{"request-transformer", `"add":{"querystring":["user:` + sub + `"]}`, `/a?user=a%2Fb ["forged" "forged"]`, `/a?user= ["forged" "forged"]`},
		{"request-transformer", `"replace":{"uri":"/users/` + sub + `"}`, `/users/a%2Fb?user=forged ["forged" "forged"]`, "403"},
		{"route-transformer-advanced", `"host":"` + sub + `"`, "400", "403"},
	} {
		g.serveWith(fmt.Sprintf(`"name":%q,"config":{%s}`, c.plugin, c.config))
		g.expect(c.config, jwtOf("secret", `"sub":"a/b"`), c.withClaim)
		g.expect(c.config+" without the claim", jwtOf("secret", `"a":1`), c.without)
		g.expect(c.config+" with a forged token", jwtOf("guess", `"sub":"root"`), c.without)
	}
}

func TestAClaimCannotBeADotSegment(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	g.serveWith(`"name":"request-transformer","config":{"replace":{"uri":"/users/$(access_token.claims.sub)/orders"}}`)
	for sub, want := range map[string]string{".": "400", "..": "400", "a.b": `/users/a.b/orders?user=forged ["forged" "forged"]`} {
		g.expect(sub, jwtOf("secret", fmt.Sprintf(`"sub":%q`, sub)), want)
	}
}

func TestAClaimsHeaderIsDroppedWhereItsConfigDoesNotRun(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	ann := jwtOf("secret", `"sub":"ann"`)
	const forged = `["forged" "forged"]`

	g.serveWith(userFromClaim+`,"service":1`, `"name":"request-transformer","route":1`)
	g.expect("replaced", ann, "[]")
	g.apply(config.Change{Kind: "plugins", ID: numberedID(2)})
	g.expect("deleted", ann, forged)

	g.serveWith(userFromClaim + `,"condition":"http.method == \"PUT\""`)
	g.expect("skipped", ann, "[]")

	// Other consumers already have configs, so only the names make the chain change.
	g.serveWith(fmt.Sprintf(`"name":"request-transformer","consumer":{"id":%q}`, numberedID(77)))
	g.expect("before a consumer's config", userRequest{}, forged)
	g.apply(g.put("plugins", 9, `%s,"consumer":{"id":%q}`, userFromClaim, plugintest.ConsumerID))
	g.expect("that consumer", ann, `["ann"]`)
	g.expect("another consumer", userRequest{}, "[]")
	g.apply(config.Change{Kind: "plugins", ID: numberedID(9)})
	g.expect("after a consumer's config", userRequest{}, forged)
}

func TestAClaimsHeaderIsDroppedOnARouteWithoutAService(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serve(g.put("routes", 1, `"paths":["/"]`), g.put("plugins", 1, userFromClaim), g.put("plugins", 2, `"name":"request-transformer","route":1`),
		g.put("plugins", 3, `"name":"request-termination","config":{"status_code":200,"echo":true}`))
	if r := g.get("/", "X-User: forged", "X-Other: kept"); strings.Contains(r.body, "forged") || !strings.Contains(r.body, "kept") {
		t.Errorf("got %s, want only the other header", r.body)
	}
}

func TestConditionsOnClaims(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	const (
		deny   = `"name":"request-termination","config":{"status_code":403}`
		early  = deny + `,"ordering":{"before":{"access":["jwt"]}}`
		isFree = `access_token.claims.tier == "free"`
	)
	callers := []userRequest{jwtOf("secret", `"tier":"free"`), jwtOf("secret", `"tier":"gold"`), jwtOf("secret", `"a":1`), jwtOf("guess", `"tier":"gold"`)}
	for _, c := range []struct{ plugin, condition, want string }{
		{deny, isFree, "403 200 500 500"},
		{deny, "has(access_token.claims.tier) && " + isFree, "403 200 200 200"},
		{deny, "default(" + isFree + ", true)", "403 200 403 403"},
		{early, "has(access_token.claims.tier) && " + isFree, "500 500 500 500"},
		{early, "default(" + isFree + ", false)", "500 500 500 500"},
		{early, `http.method == "PUT" && ` + isFree, "200 200 200 200"},
		{`"name":"key-auth"`, "!has(access_token.claims.tier)", "200 200 401 401"},
	} {
		g.serveWith(fmt.Sprintf(`%s,"condition":%q`, c.plugin, c.condition))
		var got []string
		for _, q := range callers {
			got = append(got, g.sendAs(plainHTTP, q).status)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s if %s: free, gold, no tier and anonymous got %v, want %s", c.plugin, c.condition, got, c.want)
		}
	}
}

func TestAConditionOnClaimsLeavesAnEarlierResponse(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	g.serveWith(`"name":"cors"`, `"name":"request-transformer","condition":"access_token.claims.tier == 1"`)
	preflight := plugintest.Request{Method: "OPTIONS", Headers: map[string]string{"Origin": "http://a.test", "Access-Control-Request-Method": "PUT"}}
	g.expect("a preflight", userRequest{Request: preflight}, "200")
}

// The claim jti is no part of the caller's identity.
func TestCachesKeepClaimsApart(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	g.serveWith(strings.Replace(userFromClaim, "sub", "jti", 1), `"name":"proxy-cache","config":{"strategy":"memory","content_type":["text/plain"]}`)
	for _, c := range []struct{ id, want string }{{"1", "Miss"}, {"2", "Miss"}, {"1", "Hit"}, {"2", "Hit"}} {
		r := g.sendAs(plainHTTP, jwtOf("secret", `"jti":`+c.id))
		if got := r.header.Get("X-Cache-Status"); got != c.want || !strings.Contains(r.header.Get("X-Got"), c.id) {
			t.Errorf("token %s: got %s with %s, want %s", c.id, got, r.header.Get("X-Got"), c.want)
		}
	}
}

func TestASessionThatPredatesAClaimLogsInAgain(t *testing.T) {
	t.Parallel()
	g := newClaimsGateway(t)
	g.serveWith(`"name":"session","config":{"secret":"s"}`)
	logIn := func(cookie string) userRequest {
		q := jwtOf("secret", `"sub":"ann"`)
		q.cookie = cookie
		cookie, _, _ = strings.Cut(g.sendAs(plainHTTP, q).header.Get("Set-Cookie"), ";")
		return userRequest{cookie: cookie}
	}
	old := logIn("")

	const denyAnonymous = `"name":"request-termination","config":{"status_code":401},"condition":"consumer.username == \"bob\""`
	g.apply(g.put("plugins", 8, denyAnonymous), g.put("plugins", 9, userFromClaim+`,"route":2`),
		g.put("services", 2, `"url":"http://127.0.0.1:1"`), g.put("routes", 2, `"hosts":["other.test"],"service":2`))
	g.expect("named for another backend", old, `["forged" "forged"]`)

	g.apply(g.put("plugins", 9, userFromClaim))
	g.expect("named on this route", old, "401")
	g.expect("after a new login", logIn(old.cookie), `["ann"]`)
}

func TestClaimsOfAnotherRouteCostNothing(t *testing.T) {
	g := newGateway(t, nil)
	g.serve(g.put("services", 1, `"url":%q`, zeroAllocUpstream(t)), g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("routes", 2, `"paths":["/other"],"service":1`), g.put("plugins", 1, userFromClaim+`,"route":2`))
	once := g.keepAliveClient()
	for range 100 {
		once()
	}
	if got := testing.AllocsPerRun(2000, once); got > 0 {
		t.Errorf("%v allocations a request, want 0", got)
	}
}
