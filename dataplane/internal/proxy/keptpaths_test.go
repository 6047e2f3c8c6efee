package proxy_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

const (
	// hostsRoot wins over every route that has only paths.
	hostsRoot  = `"paths":["/"],"hosts":["example.com"]`
	onlyAdmins = `"name":"acl","config":{"allow":["admins"]}`
	tokenLogin = `"name":"key-auth","config":{"key_names":["token"]}`
	deniesUs   = `"name":"ip-restriction","config":{"deny":["127.0.0.1"]}`
	allowsUs   = `"name":"ip-restriction","config":{"allow":["127.0.0.1"]}`
)

type routeCase struct {
	twoRoutes

	want byStatus
}

func runRouteCases(t *testing.T, cases map[string]routeCase) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGateway(t, nil)
			g.serveTwoRoutes(t, c.twoRoutes)
			g.wantStatuses(c.want)
		})
	}
}

func TestAGuardLeavesDeliberateExceptions(t *testing.T) {
	open := byStatus{200: {"/admin", "/Admin"}}
	runRouteCases(t, map[string]routeCase{
		"a public GET on the same path": {twoRoutes{open: `"paths":["/admin"],"methods":["GET"]`}, byStatus{200: {"/admin/x"}, 401: {"POST /admin"}}},
		"one below a broader winner": {twoRoutes{open: hostsRoot + `,"methods":["GET","POST"]`, more: []string{
			`routes 5 "paths":["/admin"],"methods":["GET"],"service":1`,
		}}, byStatus{200: {"/admin", "/Admin"}, 401: {"POST /admin"}}},
		"a pattern for health": {twoRoutes{open: `"paths":["~/api/[^/]+/health$"]`, guarded: `"paths":["/api","/api/admin"]`}, byStatus{
			200: {"/api/a/health", "/api/admin/health"},
		}},
		"paths beside a guarded host": {twoRoutes{
			open: `"paths":["/health","/.well-known/acme-challenge","~/$"]`, guarded: `"hosts":["*.staff.test"]`,
		}, byStatus{
			200: {"/health | Host: a.staff.test", "/.well-known/acme-challenge/Ab-c | Host: a.staff.test", "/ | Host: a.staff.test"},
			401: {"/x | Host: a.staff.test"},
		}},
		"a partner's host with another login": {twoRoutes{open: hostsRoot, openPlugins: []string{tokenLogin}}, byStatus{200: {"/admin | Token: b"}}},
		"a longer open path": {twoRoutes{open: hostsRoot, more: []string{`routes 5 "paths":["/admin/health"],"service":3`}}, byStatus{
			200: {"/admin/health", "/Admin/Health"},
			401: {"/admin/x"},
		}},
		"a longer open path below capitals": {twoRoutes{open: hostsRoot, guarded: `"paths":["/Admin"]`, more: []string{
			`routes 5 "paths":["/Admin/Health"],"service":1`,
		}}, byStatus{200: {"/Admin/Health", "/admin-guide"}, 401: {"/Admin", "/admin/x"}}},
		"a spelling with a route": {twoRoutes{open: hostsRoot, more: []string{`routes 5 "paths":["/Admin"],"service":1`}}, byStatus{200: {"/Admin"}}},

		"another backend":          {twoRoutes{open: hostsRoot, guarded: `"paths":["/admin"],"service":3`}, open},
		"another part of a server": {twoRoutes{open: hostsRoot, openPath: "/pub"}, open},
		"a limit":                  {twoRoutes{open: hostsRoot, guards: []string{`"name":"rate-limiting","config":{"year":1}`}}, open},
		"a page":                   {twoRoutes{open: hostsRoot, guards: []string{`"name":"request-termination","config":{"status_code":203}`}}, open},
		"an expression":            {twoRoutes{open: `"tie_break":"a","expression":"http.path ^= \"/\""`}, open},
		"the tag":                  {twoRoutes{open: hostsRoot + `,"tags":["allow-bypassed_guard"]`}, open},
		"an address allow list":    {twoRoutes{open: hostsRoot, openPlugins: []string{allowsUs}}, open},
		"only OPTIONS":             {twoRoutes{open: `"paths":["/"],"methods":["OPTIONS"]`}, byStatus{200: {"OPTIONS /admin"}}},
		"a termination":            {twoRoutes{open: hostsRoot, openPlugins: []string{`"name":"request-termination"`}}, byStatus{503: {"/admin"}}},
		"no backend": {twoRoutes{
			open: hostsRoot, guarded: `"paths":["/admin"],"service":null`, guards: []string{`"name":"request-termination"`},
		}, open},
		"a redirect": {twoRoutes{open: hostsRoot, openPlugins: []string{`"name":"redirect","config":{"location":"https://a.test"}`}}, byStatus{
			301: {"/admin"},
		}},
	})
}

func TestAGuardKeepsItsPath(t *testing.T) {
	guarded := byStatus{
		200: {"/x", "/Admin-guide", "/admin | Apikey: a"},
		401: {"/admin", "/admin/users/", "/administration", "/Admin", "/x/..%2Fadmin", "/x/..;/ADMIN"},
	}
	runRouteCases(t, map[string]routeCase{
		"hosts":               {twoRoutes{open: hostsRoot}, guarded},
		"only hosts":          {twoRoutes{open: `"hosts":["example.com"]`}, guarded},
		"methods":             {twoRoutes{open: `"paths":["/"],"methods":["GET","OPTIONS"]`}, guarded},
		"a pattern":           {twoRoutes{open: `"paths":["~/.*"]`}, guarded},
		"a list to deny":      {twoRoutes{open: hostsRoot, openPlugins: []string{`"name":"ip-restriction","config":{"deny":["10.0.0.1"]}`}}, guarded},
		"a global allow list": {twoRoutes{open: hostsRoot, more: []string{"plugins 5 " + allowsUs}}, guarded},
		"a trigger":           {twoRoutes{open: hostsRoot, openPlugins: []string{`"name":"request-termination","config":{"trigger":"x"}`}}, guarded},
		"keeper's shares": {twoRoutes{
			open: hostsRoot, guarded: `"paths":["/admin"],"service":null`, more: []string{`route_backends 5 "route":2,"service":2`},
		}, guarded},
		"winner's shares": {twoRoutes{open: hostsRoot + `,"service":null`, more: []string{`route_backends 5 "route":1,"service":1`}}, guarded},

		"a guarded host": {twoRoutes{guarded: `"hosts":["*.staff.test"]`}, byStatus{200: {"/x"}, 401: {"/ | Host: a.staff.test", "/x | Host: a.staff.test"}}},
		"a guarded method": {twoRoutes{guarded: `"methods":["DELETE"]`}, byStatus{
			200: {"/x", "POST /x"},
			401: {"DELETE /x", "POST /x?_method=DELETE"},
		}},
		"lenient forms": {twoRoutes{open: hostsRoot + `,"methods":["GET","HEAD"]`, guarded: `"paths":["~/exact$"],"methods":["GET"]`}, byStatus{
			200: {"/exact/x"},
			401: {"/exact", "/exact/", "HEAD /Exact/"},
		}},
		"a stripped path": {twoRoutes{open: hostsRoot, more: []string{`routes 5 "paths":["/public"],"hosts":["example.com"],"service":1`}}, byStatus{
			200: {"/public/x", "/public/admin-guide"},
			401: {"/public/admin"},
		}},
		"a termination": {twoRoutes{open: hostsRoot, guards: []string{`"name":"request-termination"`}}, byStatus{503: {"/admin"}}},
		"a login skips only logins": {twoRoutes{open: hostsRoot, openPlugins: []string{tokenLogin}, guards: []string{keyAuth, onlyAdmins}}, byStatus{
			200: {"/admin | Token: a", "/Admin | Token: a", "/x | Token: b"},
			401: {"/admin | Apikey: a"},
			403: {"/admin | Token: b", "/Admin | Token: b | Apikey: a"},
		}},
		"a refusal uses up no quota": {twoRoutes{
			open: hostsRoot, openPlugins: []string{tokenLogin, `"name":"rate-limiting","config":{"year":1}`}, guards: []string{deniesUs},
		}, byStatus{403: {"/admin | Token: a", "/admin | Token: a"}}},
		"a preflight": {twoRoutes{open: hostsRoot, openPlugins: []string{`"name":"cors"`}}, byStatus{
			200: {"OPTIONS /admin | Origin: http://a.test | Access-Control-Request-Method: POST"},
			401: {"OPTIONS /admin"},
		}},
	})
}

func TestAKeptPathIsNamed(t *testing.T) {
	g := newRecordingGateway(t, time.Hour)
	g.serveTwoRoutes(t, twoRoutes{open: hostsRoot})
	g.expectReason(g.sendLine("/admin"), "key-auth", `the route guarded guards "GET /admin"`, "give the route open the tag allow-bypassed_guard")

	e, err := g.proxy.Explain(&explain.Request{Method: "GET", Scheme: "http", Host: "example.com", Path: "/admin"})
	if err != nil || e.Route.Name != "open" || len(e.Readings) != 1 || len(e.Plugins) != 1 {
		t.Errorf("Explain() = %+v, %v, want the route open, one reading and key-auth", e, err)
	}
}

// The law: whatever conditions the routes have, the one with the longest path says whether a key is needed. It holds after each change.
func TestTheLongestPathDecides(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	url := testServer(t, func(http.ResponseWriter, *http.Request) {})
	g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 9, `"paths":["/z"],"strip_path":false,"service":1`))

	// Route n+1 has paths[n]. Each is longer than those before it.
	paths := []string{"/", "", "/a", "/a/b", "/a/b/c"}
	hosts := []string{"", "example.com", "*.com", "example.*", "other.test"}
	type route struct {
		host, method string
		isGuarded    bool
	}
	routes := make([]route, len(paths))
	random := rand.New(rand.NewPCG(1, 2))
	put := func(n int) []config.Change {
		r := route{hosts[random.IntN(len(hosts))], []string{"", "GET", "POST"}[random.IntN(3)], random.IntN(2) == 0}
		fields := `"strip_path":false,"service":1`
		if paths[n] != "" {
			fields += fmt.Sprintf(`,"paths":[%q]`, []string{"", "~"}[random.IntN(2)]+paths[n])
		} else if r.host == "" {
			r.method = "GET"
		}
		if r.host != "" {
			fields += fmt.Sprintf(`,"hosts":[%q]`, r.host)
		}
		if r.method != "" {
			fields += fmt.Sprintf(`,"methods":[%q]`, r.method)
		}
		routes[n] = r
		return []config.Change{g.put("routes", n+1, "%s", fields), g.put("plugins", n+1, `%s,"route":%d,"enabled":%t`, keyAuth, n+1, r.isGuarded)}
	}
	for n := range paths {
		g.apply(put(n)...)
	}

	for range 150 {
		g.apply(put(random.IntN(len(paths)))...)
		for _, path := range []string{"/x", "/a/x", "/a/b", "/a/b/c/d"} {
			var longest *route
			hasGuard := false
			for n, r := range routes {
				if strings.HasPrefix(path, paths[n]) && r.host != "other.test" && r.method != "POST" {
					longest = &routes[n]
					hasGuard = hasGuard || r.isGuarded
				}
			}
			for _, spelling := range []string{path, strings.ToUpper(path), "/z/..%2F" + path[1:]} {
				status := g.sendLine(spelling).StatusCode
				isRefused := status == http.StatusUnauthorized
				if (longest != nil && longest.isGuarded && status == http.StatusOK) || (isRefused && !hasGuard && spelling == path) {
					t.Fatalf("%s: got %d from the routes %q with %+v", spelling, status, paths, routes)
				}
			}
		}
	}
}

// A plugin that may change the path keeps a route from being apart, so its requests look for other routes' guards.
func TestARouteThatIsApartSkipsNoGuard(t *testing.T) {
	t.Parallel()
	url := testServer(t, func(http.ResponseWriter, *http.Request) {})
	quick := newGateway(t, nil)
	thorough := newGateway(t, nil)
	quick.serve()
	thorough.serve(thorough.put("plugins", 9, `"name":"request-transformer"`))

	random := rand.New(rand.NewPCG(1, 2))
	oneOf := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	apart := 0
	for range 200 {
		n := 1 + random.IntN(4)
		route := fmt.Sprintf(`"paths":[%q],"strip_path":%s,"service":%s`,
			oneOf("/", "/a", "/a/b", "/ab", "/A", "/b", "/b/", "/c", "~/a/[bc]", "~/.*/b$", "~/(a|c)/b"), oneOf("true", "false", "false"), oneOf("1", "1", "2"))
		route += oneOf(
			"",
			"",
			`,"methods":["GET"]`,
			`,"methods":["PUT"]`,
		) + oneOf(
			"",
			"",
			`,"hosts":["example.com"]`,
			`,"hosts":["*.com"]`,
			`,"hosts":["other.test"]`,
		)
		enabled := oneOf("true", "false")
		for _, g := range []*gateway{quick, thorough} {
			g.apply(
				g.put("services", 1, `"url":%q`, url), g.put("services", 2, `"url":%q`, url+"/b"),
				g.put("routes", n, "%s", route), g.put("plugins", n, `%s,"route":%d,"enabled":%s`, keyAuth, n, enabled),
			)
		}

		for _, path := range []string{"/a", "/a/b", "/ab", "/a/b/a", "/b", "/b/a/b", "/c/b", "/c/a", "/c/a/b?_method=PUT", "/b/b?_method=PUT"} {
			if got, want := quick.sendLine(path).StatusCode, thorough.sendLine(path).StatusCode; got != want {
				t.Fatalf("%s after the route {%s}: got %d, want %d", path, route, got, want)
			}

			var m router.Match
			current := quick.plans.Current()
			r, found := current.Match(nil, &router.Request{Method: "GET", Host: "example.com", Path: path}, &m)
			if found && current.IsApart(nil, r, &m) {
				apart++
			}
		}
	}
	if apart < 200 {
		t.Errorf("%d of 2000 requests had a route that is apart, want at least 200", apart)
	}
}

func TestAnOverrideLeavesAnOpenRoutesMethods(t *testing.T) {
	runRouteCases(t, map[string]routeCase{
		"a guarded root": {twoRoutes{open: `"paths":["/posts"],"methods":["GET","POST"]`, guarded: `"paths":["/"]`}, byStatus{
			200: {"POST /posts/1"},
			401: {"POST /posts/1?_method=DELETE", "POST /posts/1 | X-HTTP-Method-Override: DELETE"},
		}},
	})
}

func TestAConditionHoldsInAnyReading(t *testing.T) {
	when := func(condition string) twoRoutes {
		return twoRoutes{guards: []string{}, more: []string{fmt.Sprintf(`plugins 5 %s,"condition":%q`, keyAuth, condition)}}
	}
	runRouteCases(t, map[string]routeCase{
		"an exception": {when(`!http.path.startsWith("/demo/public/")`), byStatus{
			200: {"/demo/public/", "/demo/public/Logo.png", "/demo/public/a%2Fb;c/", "HEAD /demo/public/a", "/demo/public/" + strings.Repeat("A%2Fb%40;", 300)},
			401: {"/demo/public", "/demo/public/..%2Forders", "/demo/public/..;/orders", `/demo/public/..\orders`},
		}},
		"one with capitals": {when(`!(http.path ^= "/Public/") && !(http.path ~ r#"^/Docs/[A-Z]+\D$"#)`), byStatus{
			200: {"/Public/", "/Public/Ab", "/Docs/ABc"},
			401: {"/public/a", "/Public/..%2Fx"},
		}},
		"one inside a guarded part": {when(`http.path.startsWith("/api") && !(http.path in ["/api/Status", "/api/docs/"])`), byStatus{
			200: {"/api/Status", "/api/docs/", "/x", "/API-client.git"},
			401: {"/API/x", "/api/docs"},
		}},
		"a suffix":       {when(`!http.path.endsWith("/") && !(http.path.endsWith("/Open"))`), byStatus{200: {"/x/", "/x/Open"}, 401: {"/x"}}},
		"another suffix": {when(`http.path.endsWith("/x") && !http.path.endsWith("/y/")`), byStatus{401: {"/x/"}}},
		"segments": {when(`!("Public" in http.path_segments) && !http.path_segments.exists(s, s == "Docs" || s == "Help")`), byStatus{
			200: {"/a/Public/x", "/a/Docs", "/Help"},
			401: {"/a/public", "/Public/..%2Fx"},
		}},
		"a query that is like a path": {when(`http.path.startsWith("/app") && !(http.queries.next == "/Home")`), byStatus{
			200: {"/app?next=/Home"},
			401: {"/app?next=/home", "/App?next=/x"},
		}},
		"one that is guarded": {when(`http.path.startsWith("/app") && http.queries.path == "/Staff"`), byStatus{401: {"/App?path=/Staff"}}},
		"a branch":            {when(`http.method == "GET" ? http.path.contains("Secret") : false`), byStatus{401: {"/secret", "/SECRET"}}},
		"a refusal of capitals": {twoRoutes{openPlugins: []string{
			`"name":"request-termination","config":{"status_code":400},"condition":"http.path.matches('[A-Z]')"`,
		}}, byStatus{200: {"/abc"}, 400: {"/aBc"}}},
		"an exception with capitals in a refusal": {twoRoutes{guards: []string{}, openPlugins: []string{
			`"name":"request-termination","config":{"status_code":403},"condition":"http.path.startsWith('/staff') && !http.path.matches('^/staff/[A-Z]{2}$')"`,
		}}, byStatus{200: {"/staff/DE"}, 403: {"/staff/x", "/Staff/x"}}},
		"a path and a method": {when(`http.path.startsWith("/admin") && http.method == "GET"`), byStatus{401: {"/Admin"}}},
		"an escaped slash": {when(`!http.path.startsWith("/pkg/@a%2Fb")`), byStatus{
			200: {"/pkg/@a%2Fb", "/pkg/@a%2Fb/1.0"},
			401: {"/pkg/@a%2Fb/..%2F..%2Fx"},
		}},
		"a pattern with a final slash": {when(`!http.path.matches("^/users/[^/]+/$")`), byStatus{200: {"/users/Ann/"}, 401: {"/users/ann"}}},
		"a guarded path": {when(`http.path == "/exact" || http.path.startsWith("/Staff") || http.path.matches("^/users/[^/]+$")`), byStatus{
			200: {"/exact/x", "/staff-guide", "/users/1/x"},
			401: {"/Exact", "/exact/", "/exact;x", "/staff", "/STAFF/x", "/users/1/"},
		}},
		"methods": {when(`http.method in ["GET", "DELETE"]`), byStatus{
			200: {"POST /x", "POST /x?_method=PUT"},
			401: {"HEAD /x", "POST /x?_method=DELETE", "POST /x | X-HTTP-Method-Override: DELETE"},
		}},
		"an exception for HEAD": {when(`http.method != "HEAD"`), byStatus{200: {"HEAD /x"}}},
		"no guard": {twoRoutes{openPlugins: []string{`"name":"request-termination","config":{"status_code":203},"condition":"http.path == \"/up\""`}}, byStatus{
			200: {"/Up", "/up/"},
		}},
		"a stripped prefix": {twoRoutes{
			open: `"paths":["/app"],"strip_path":true`, openPlugins: []string{keyAuth + `,"condition":"http.path ^= \"/app/staff\""`},
		}, byStatus{200: {"/app/x"}, 401: {"/appstaff"}}},
		"no service": {twoRoutes{open: `"paths":["/"],"service":null`, openPlugins: []string{keyAuth + `,"condition":"http.path ^= \"/staff\""`}}, byStatus{
			401: {"/x/..%2FStaff"},
		}},
		"in another route's reading": {twoRoutes{guards: []string{keyAuth + `,"condition":"http.path ^= \"/admin/users\""`}}, byStatus{
			401: {"/x/..%2Fadmin/Users"},
		}},
	})
}

func TestAnotherEntranceSkipsOnlyTheLogin(t *testing.T) {
	const partner = `"paths":["/partner"],"strip_path":true`
	runRouteCases(t, map[string]routeCase{
		"acl": {twoRoutes{open: partner, openPlugins: []string{tokenLogin}, guards: []string{keyAuth, onlyAdmins}}, byStatus{
			200: {"/partner/admin | Token: a", "/partner/x | Token: b"},
			403: {"/partner/admin | Token: b", "/partner/Admin | Token: b | Apikey: a"},
		}},
		"ip-restriction": {twoRoutes{open: partner, openPlugins: []string{tokenLogin}, guards: []string{deniesUs}}, byStatus{
			403: {"/partner/admin | Token: a"},
		}},
		"after a rewrite": {twoRoutes{
			open:        `"paths":["~/t/(?<r>.*)"]`,
			openPlugins: []string{tokenLogin, `"name":"request-transformer","config":{"replace":{"uri":"/$(uri_captures.r)"}}`},
			guards:      []string{keyAuth, onlyAdmins},
		}, byStatus{200: {"/t/admin | Token: a"}, 403: {"/t/admin | Token: b"}}},
	})
}

func TestASpellingNeedsHTTPSToo(t *testing.T) {
	runRouteCases(t, map[string]routeCase{
		"426": {twoRoutes{guarded: `"paths":["/admin"],"protocols":["https"]`, guards: []string{}}, byStatus{
			200: {"/x", "/Admin-guide"},
			426: {"/admin", "/Admin", "/x/..%2Fadmin"},
		}},
		"a redirect":      {twoRoutes{guarded: `"paths":["/Admin"],"protocols":["https"],"https_redirect_status_code":308`}, byStatus{308: {"/admin"}}},
		"another backend": {twoRoutes{guarded: `"paths":["/admin"],"protocols":["https"],"service":3`}, byStatus{200: {"/Admin"}}},
		"an open challenge": {twoRoutes{open: `"paths":["/acme/"]`, guarded: `"paths":["/"],"protocols":["https"]`, guards: []string{}}, byStatus{
			200: {"/acme/Ab", "/acme/", "HEAD /acme/a%2Fb"},
		}},
	})
}
