package proxy_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// serveReceived is serveTwoRoutes for a backend that responds with the headers that it gets. Both routes have the service 1.
func (g *gateway) serveReceived(t *testing.T, c twoRoutes) {
	t.Helper()
	c.guarded = `"paths":["/admin"],"service":1`
	g.serveTwoRoutes(t, c)
	g.apply(g.put("services", 1, `"url":%q`, testServer(t, func(w http.ResponseWriter, r *http.Request) {
		for name, values := range r.Header {
			w.Header()["Got-"+name] = values
		}
	})))
}

func (g *gateway) wantReceived(line string, want map[string]string) {
	g.t.Helper()
	r := g.sendLine(line)
	if r.StatusCode != http.StatusOK {
		g.t.Fatalf("%s: got %d %s, want 200", line, r.StatusCode, r.body)
	}
	for name, value := range want {
		if got := strings.Join(r.Header.Values("Got-"+name), ", "); got != value {
			g.t.Errorf("%s: the backend got %s: %q, want %q", line, name, got, value)
		}
	}
}

// Each login passes its token on in Authorization, where the other would look first.
func TestAUserOfTwoOpenIDLogins(t *testing.T) {
	login := func(name string) string {
		issuer := testServer(t, func(w http.ResponseWriter, r *http.Request) {
			const document = `{"issuer":"http://%s","introspection_endpoint":"http://%[1]s/i","active":%t,"client_id":"c","sub":%q}`
			_, _ = fmt.Fprintf(w, document, r.Host, r.FormValue("token") == name, name)
		})
		return fmt.Sprintf(`"name":"openid-connect","config":{"issuer":%q,"client_id":["c"],"client_secret":["s"],"auth_methods":["introspection"],
			"bearer_token_param_type":["header","cookie"],"bearer_token_cookie_name":%q,"hide_credentials":true,
			"upstream_headers":[{"header":"X-%[2]s","path":["sub"]}]}`, issuer, name)
	}
	g := newGateway(t, nil)
	g.serveReceived(t, twoRoutes{openPlugins: []string{login("site")}, guards: []string{login("staff")}})

	g.wantReceived("/Admin | Cookie: staff=staff; theme=dark; site=site | X_Staff: forged | X-Site: forged", map[string]string{
		"Authorization": "Bearer site", "Cookie": "theme=dark", "X-Staff": "staff", "X_Staff": "", "X-Site": "site",
	})
	g.wantStatuses(byStatus{401: {"/Admin | Cookie: staff=staff", "/Admin | Cookie: site=site"}})
}

func TestALoginReadsNoHeaderOfAnotherRoutesPlugin(t *testing.T) {
	server := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Apikey", "a") })
	addsKey := fmt.Sprintf(`"name":"forward-auth","config":{"url":%q,"upstream_headers":["Apikey"]}`, server)
	for name, c := range map[string]struct {
		twoRoutes

		path string
	}{
		"an earlier login": {twoRoutes{openPlugins: []string{keyAuth}, guards: []string{addsKey}}, "/Admin"},
		"a transformer": {twoRoutes{open: `"paths":["~/t/(?<r>.*)"]`, openPlugins: []string{
			`"name":"request-transformer","config":{"replace":{"uri":"/$(uri_captures.r)"},"add":{"headers":["Apikey:a"]}}`,
		}}, "/t/admin"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGateway(t, nil)
			g.serveReceived(t, c.twoRoutes)
			g.wantStatuses(byStatus{401: {c.path}})
			g.wantReceived(c.path+" | Apikey: b", map[string]string{"X-Consumer-Username": "bob"})
		})
	}
}

func TestAServicesForwardAuthIsAskedOncePerCaller(t *testing.T) {
	const byToken = `"name":"key-auth","config":{"key_names":["token"]}`
	const everyone = `"name":"ip-restriction","config":{"allow":["127.0.0.1"]}`
	for name, c := range map[string]struct {
		twoRoutes

		line, consumer string
		calls          int32
	}{
		"beside an access list": {twoRoutes{guards: []string{everyone}}, "/Admin", "", 1},
		"beside a login":        {twoRoutes{}, "/Admin | Apikey: a", "alice", 1},
		"after a global login":  {twoRoutes{guards: []string{everyone}, more: []string{"plugins 6 " + keyAuth}}, "/Admin | Apikey: a", "alice", 1},
		"after equal logins":    {twoRoutes{openPlugins: []string{keyAuth}}, "/Admin | Apikey: a", "alice", 1},
		"for two callers":       {twoRoutes{openPlugins: []string{byToken}}, "/Admin | Apikey: a | Token: b", "bob", 2},
		"about two paths":       {twoRoutes{guards: []string{everyone}}, "/secret/..%2Fadmin", "", 2},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int32
			server := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
				calls.Add(1)
				w.Header().Set("X-User", "ann")
				w.Header().Set("Set-Cookie", "renewed=1")
			})
			const login = `plugins 5 "name":"forward-auth","service":1,"config":{"url":%q,"upstream_headers":["X-User","X-Role"]}`
			c.more = append(c.more, fmt.Sprintf(login, server))
			g := newGateway(t, nil)
			g.serveReceived(t, c.twoRoutes)

			g.wantReceived(c.line+" | X-Role: forged", map[string]string{"X-User": "ann", "X-Role": "", "X-Consumer-Username": c.consumer, "Apikey": ""})
			if got := calls.Load(); got != c.calls {
				t.Errorf("the server got %d calls, want %d", got, c.calls)
			}
			if got := g.sendLine(c.line).Header.Values("Set-Cookie"); len(got) != 1 {
				t.Errorf("the client got the cookies %q, want the server's once", got)
			}
		})
	}
}

func TestAClientCannotChooseWhatAServerIsAsked(t *testing.T) {
	onlyReads := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Forwarded-Method") != http.MethodGet {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{
		guarded: `"paths":["/report"],"methods":["GET"],"service":1`,
		more:    []string{fmt.Sprintf(`plugins 5 "name":"forward-auth","service":1,"config":{"url":%q}`, onlyReads)},
	})
	g.wantStatuses(byStatus{200: {"/Report | Apikey: a"}, 403: {"DELETE /report?_method=GET | Apikey: a"}})
}

func TestALoginThatYieldedRunsForItsOwnRoute(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{
		openPlugins: []string{`"name":"acl","config":{"allow":["admins"]}`},
		more:        []string{`plugins 5 "name":"basic-auth","config":{"anonymous":"guest"}`},
	})
	g.wantStatuses(byStatus{401: {"/x | Apikey: a", "/Admin | Apikey: a"}})
}

func TestALoginRunsOnceAroundARewrite(t *testing.T) {
	var calls atomic.Int32
	logIn := func(x *pdk.Exchange) error {
		calls.Add(1)
		auth.Succeed(x, auth.ConsumerBy(x, "alice", "username"), pdk.Credential{ID: "1"})
		return nil
	}
	g := newGateway(t, nil, &pdk.Plugin{
		Name:     "counted",
		Priority: 1000,
		Role:     pdk.RoleAuthentication,
		Schema:   &schema.Schema{Name: "counted", Fields: []schema.Field{schema.PluginConfig()}},
		Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) {
			return pdk.Phases{Access: logIn, Login: &pdk.Login{}}, nil
		}),
	})
	g.serveReceived(t, twoRoutes{
		open:        `"paths":["~/t/(?<r>.*)"]`,
		openPlugins: []string{`"name":"request-transformer","config":{"replace":{"uri":"/$(uri_captures.r)"}}`},
		guards:      []string{`"name":"acl","config":{"allow":["admins"]}`},
		more:        []string{`plugins 5 "name":"counted","service":1`},
	})
	g.wantReceived("/t/admin", map[string]string{"X-Consumer-Username": "alice", "X-Consumer-Groups": "admins"})
	if got := calls.Load(); got != 1 {
		t.Errorf("the login ran %d times, want once", got)
	}
}

func TestALimitOfTwoGuardedRoutesCountsOnce(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{guards: []string{}, more: []string{
		`routes 5 "paths":["/staff"],"service":2,"strip_path":false`, `plugins 5 "name":"rate-limiting","service":2,"config":{"year":2}`,
	}})
	g.wantStatuses(byStatus{200: {"/Admin/..%2Fstaff", "/admin"}, 429: {"/staff"}})
}

func TestExplainListsWhatRunsInASpelling(t *testing.T) {
	g := newGateway(t, nil)
	g.serveReceived(t, twoRoutes{
		guards: []string{keyAuth, `"name":"request-termination","config":{"status_code":200}`},
		more:   []string{`plugins 5 "name":"forward-auth","service":1,"config":{"url":"http://127.0.0.1:9"}`},
	})
	for path, want := range map[string][]string{"/Admin": {"key-auth", "forward-auth"}, "/Admin-guide": {"forward-auth"}} {
		e, err := g.proxy.Explain(&explain.Request{Method: "GET", Scheme: "http", Host: "example.com", Path: path})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, p := range e.Plugins {
			got = append(got, p.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("Explain(%s) has the plugins %q, want %q", path, got, want)
		}
	}
}

// Whether two routes share a login or have one each, the upstream gets the same headers as for the guarded route itself.
func TestEveryLoginOnTwoRoutes(t *testing.T) {
	t.Parallel()
	headerName := regexp.MustCompile(`[\w-]+:\[`)
	withEveryLogin(t, func(t *testing.T, g *secureGateway, name string, login *plugintest.Login) {
		setup := g.start(t, name, &login.Setup)
		for _, isShared := range []bool{true, false} {
			n := g.next()
			open := g.next()
			changes := slices.Concat(g.common, setup.changes(g, fmt.Sprintf(`"service":%d`, n)))
			if !isShared {
				own := runningSetup{configs: setup.configs}
				changes = append(changes, own.changes(g, fmt.Sprintf(`"route":%d`, open))...)
			}
			g.serve(append(changes,
				g.put("services", n, `"url":"http://%s"`, setup.upstream),
				g.put("routes", n, `"paths":["/admin"],"strip_path":false,"service":%d`, n),
				g.put("routes", open, `"paths":["/"],"strip_path":false,"service":%d`, n),
				g.put("plugins", g.next(), `"name":"ip-restriction","config":{"allow":["127.0.0.1"]},"route":%d`, n),
			)...)

			received := func(path string) []string {
				request := login.Request
				request.Path = path
				return headerName.FindAllString(g.sendAs(plainHTTP, userRequest{Request: request, user: "alice"}).header.Get("X-Received"), -1)
			}
			if got, want := received("/Admin"), received("/admin"); len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("shared = %t: the upstream got the headers %q, want %q", isShared, got, want)
			}
		}
	})
}
