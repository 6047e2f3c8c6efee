package proxy_test

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// callerGateway checks the caller's name in the default and the json access log, in $remote_user and in recent requests.
type callerGateway struct {
	*loggingGateway

	test   *testing.T
	recent *requestlog.Buffer
	// checks run once the logs are written.
	checks []func()
}

func newCallerGateway(t *testing.T) *callerGateway {
	g := &callerGateway{loggingGateway: &loggingGateway{dir: t.TempDir()}, test: t, recent: requestlog.New(10000)}
	first := g.openAccessLog(t, "default", "")
	writer := accessLogWriter(g.openAccessLog(t, "json", ""), g.openAccessLog(t, "custom", "$request_id $remote_user $uri"))
	g.secureGateway = newSecureGatewayWith(t, func(o *proxy.Options) {
		o.AccessLog = first
		o.Recent = g.recent
	}, writer)
	g.exporters = append(g.exporters, g.put("plugins", g.next(), `"name":"access-logs"`))
	return g
}

// entry returns a request's line in a log.
func (g *callerGateway) entry(log, id string) (line string) {
	testkit.WaitFor(g.t, "request "+id+" in the log "+log, func() bool {
		line = regexp.MustCompile(`.*` + id + `.*\n`).FindString(g.read(g.test, log))
		return line != ""
	})
	return line
}

// expect sends a request whose status must match a pattern. The caller is checked by finish.
func (g *callerGateway) expect(title string, q userRequest, status, want string) userResult {
	r := g.sendAs(plainHTTP, q)
	if !regexp.MustCompile(status).MatchString(r.status) {
		g.t.Errorf("%s: got %s %s, want %s", title, r.status, r.body, status)
	}
	id := r.header.Get("X-Kong-Request-Id")
	g.checks = append(g.checks, func() {
		got := map[string]string{
			"the default log": strings.Fields(g.entry("default", id))[2],
			"the json log":    gjson.Get(g.entry("json", id), "caller").Str,
			"$remote_user":    strings.Fields(g.entry("custom", id))[1],
		}
		if !r.served {
			got["the recent request"] = recordingGateway{g.gateway, g.recent}.await(requestlog.Query{ID: id}).Caller
		}
		for place, name := range got {
			if cmp.Or(name, "-") != cmp.Or(want, "-") {
				g.t.Errorf("%s: %s names %q, want %q", title, place, name, want)
			}
		}
	})
	return r
}

func (g *callerGateway) finish() {
	for _, check := range g.checks {
		check()
	}
}

// startWith runs a login's setup with more members in the plugin's config, and returns its route.
func (g *callerGateway) startWith(plugin string, setup plugintest.Setup, members map[string]any) []config.Change {
	s := g.start(g.test, plugin, &setup)
	s.configs[plugin] = withMembers(g.test, s.configs[plugin], members)
	route, _ := g.routeWithSetup(s)
	return route
}

// namesOfAlice has the logins of the manifests under which alice has another name, or none.
var namesOfAlice = map[string]string{
	// The peers make the subject from the first three letters of the token.
	"ai-mcp-oauth2": "ali", "forward-auth": "ali", "jwt-signer": "ali", "oauth2-introspection": "ali", "openid-connect": "ali",
	"forward-auth/policy only, but names the user": "ali",

	"openid-connect/one subject": "same",

	// Only the application is known.
	"ai-mcp-oauth2/one consumer": "app", "forward-auth/after key-auth": "app", "jwt/one issuer": "app", "jwt/before key-auth": "app",
	"key-auth/one consumer": "app", "oauth2-introspection/no subject": "app", "opa/policy only": "app", "session/after jwt of one issuer": "app",

	"forward-auth/names a role": "", "forward-auth/names nobody": "", "forward-auth/policy only": "",
}

// claimedOnly is a request that names alice in every usual place, and proves nothing.
var claimedOnly = userRequest{Request: plugintest.Request{Headers: map[string]string{
	"Authorization":       `Basic {{"alice:wrong" | base64}}`,
	"X-Consumer-Username": "alice", "X-Credential-Identifier": "alice", "X-Authenticated-Userid": "alice",
	"X-User": "alice", "Remote-User": "alice", "X-Email": "alice",
}}}

func TestLogsNameTheVerifiedCallerOfEveryLogin(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newCallerGateway(t)
	defer g.finish()
	for _, p := range plugins.All {
		for _, login := range plugintest.Of(t, p.Name).Logins {
			title := path.Join(p.Name, login.Variant)
			want, differs := namesOfAlice[title]
			if !differs {
				want = "alice"
			}
			alice := userRequest{Request: login.Request, user: "alice"}
			s := g.start(t, p.Name, &login.Setup)
			route, scope := g.routeWithSetup(s)

			g.serveLogged(route...)
			g.expect(title+", only claimed", claimedOnly, "200|401", "")
			g.apply(g.put("plugins", g.next(), `"name":"rate-limiting","config":{"year":1,"limit_by":"service"},%s`, scope))
			g.expect(title+", admitted", alice, "200", want)
			g.expect(title+", limited", alice, "429", want)
			g.serveLogged(append(route, g.put("plugins", g.next(), `"name":"request-termination","config":{"status_code":403},%s`, scope))...)
			g.expect(title+", forbidden", alice, "403", want)

			if slices.ContainsFunc(p.Schema.Field("config").Fields, func(f schema.Field) bool { return f.Name == "anonymous" }) {
				g.serveLogged(g.startWith(p.Name, login.Setup, map[string]any{"anonymous": "bob"})...)
				g.expect(title+", anonymous", claimedOnly, "200|401", "")
			}
		}
	}
}

func TestLogsNameACallerWhomTheLoginItselfForbids(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newCallerGateway(t)
	defer g.finish()
	for plugin, field := range map[string]string{
		"openid-connect":     "groups_required",
		"ldap-auth-advanced": "groups_required",
		"jwt-signer":         "access_token_introspection_scopes_required",
		"ai-mcp-oauth2":      "consumer_claim",
	} {
		login := plugintest.Of(t, plugin).Logins[0]
		g.serveLogged(g.startWith(plugin, login.Setup, map[string]any{field: []string{"absent"}})...)
		g.expect(plugin, userRequest{Request: login.Request, user: "alice"}, "403", cmp.Or(namesOfAlice[plugin], "alice"))
	}
}

// jwtOf returns a request with a token of the issuer idp.
func jwtOf(secret, claims string) userRequest {
	header := fmt.Sprintf("Bearer {{`{\"iss\":\"idp\",%s}` | jwt %q}}", claims, secret)
	return userRequest{Request: plugintest.Request{Headers: map[string]string{"Authorization": header}}}
}

func TestLogsNameAJWTsUserAfterItsConsumer(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newCallerGateway(t)
	defer g.finish()
	login := plugintest.Of(t, "jwt").Logins[1]
	route, _ := g.routeWithSetup(g.start(t, "jwt", &login.Setup))
	g.serveLogged(route...)
	g.expect("a user", jwtOf("secret", `"sub":"1","email":"ann@a.test"`), "200", "app/ann@a.test")
	g.expect("the consumer itself", jwtOf("secret", `"sub":"app"`), "200", "app")
	g.expect("forged", jwtOf("guess", `"sub":"ann"`), "401", "")
	g.expect("expired", jwtOf("secret", `"sub":"ann","exp":1`), "401", "")
}

func TestSessionKeepsTheNameOfItsLogin(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newCallerGateway(t)
	defer g.finish()
	login := plugintest.Of(t, "session").Logins[1]
	route, _ := g.routeWithSetup(g.start(t, "session", &login.Setup))
	g.serveLogged(route...)
	r := g.expect("the login", jwtOf("secret", `"sub":"ann"`), "200", "app/ann")
	cookie, _, _ := strings.Cut(r.header.Get("Set-Cookie"), ";")
	g.expect("the session", userRequest{cookie: cookie}, "200", "app/ann")
}

func TestJSONLogHasTheIDOfTheExportedTrace(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	const trace = "0af7651916cd43dd8448eb211c80319c"
	traced := userRequest{Request: plugintest.Request{Headers: map[string]string{"Traceparent": "00-" + trace + "-b7ad6b7169203331-01"}}}
	g := newCallerGateway(t)
	collector := g.collectHTTP(t, "spans")
	for members, want := range map[string]string{
		`"name":"opentelemetry","config":{"traces_endpoint":"` + collector + `"}`: trace,
		`"name":"zipkin","config":{"http_endpoint":"` + collector + `"}`:          trace,
		`"name":"cors"`: "",
	} {
		g.serveLogged(g.put("plugins", g.next(), "%s", members))
		id := g.sendAs(plainHTTP, traced).header.Get("X-Kong-Request-Id")
		if got := gjson.Get(g.entry("json", id), "trace_id").Str; got != want {
			t.Errorf("%s: got the trace_id %q, want %q", members, got, want)
		}
	}
}
