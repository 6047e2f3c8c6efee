package proxy_test

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
)

// twoRoutes is an open route and a guarded one. Each field has the members of a route or the configs of its plugins.
type twoRoutes struct {
	open, guarded         string
	openPlugins, guards   []string
	openPath, guardedPath string // of the routes' services
	more                  []string
}

const keyAuth = `"name":"key-auth"`

// serveTwoRoutes serves them before a backend that responds with its request line. Alice is an admin, and Bob is not.
func (g *gateway) serveTwoRoutes(t *testing.T, c twoRoutes) {
	t.Helper()
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Request", r.Method+" "+r.RequestURI)
		w.Header().Set("X-Caller", r.Header.Get("X-Consumer-Username")+r.Header.Get("Apikey"))
	})

	route := func(n int, fields string) config.Change {
		if !strings.Contains(fields, "strip_path") {
			fields += `,"strip_path":false`
		}
		if !strings.Contains(fields, `"service"`) {
			fields += fmt.Sprintf(`,"service":%d`, n)
		}
		return g.put("routes", n, `"name":%q,%s`, []string{1: "open", 2: "guarded"}[n], fields)
	}
	changes := []config.Change{
		g.put("services", 1, `"url":%q`, url+c.openPath), g.put("services", 2, `"url":%q`, url+c.guardedPath),
		g.put("services", 3, `"url":%q`, testServer(t, func(http.ResponseWriter, *http.Request) {})),
		route(1, cmp.Or(c.open, `"paths":["/"]`)), route(2, cmp.Or(c.guarded, `"paths":["/admin"]`)),
	}
	changes = append(changes, g.parseEntities(append([]string{
		`consumers 10 "username":"alice"`, `keyauth_credentials 10 "key":"a","consumer":@10`, `acls 10 "group":"admins","consumer":@10`,
		`consumers 11 "username":"bob"`, `keyauth_credentials 11 "key":"b","consumer":@11`, `consumers 12 "username":"guest"`,
	}, c.more...))...)

	if c.guards == nil {
		c.guards = []string{keyAuth}
	}
	for i, plugin := range c.openPlugins {
		changes = append(changes, g.put("plugins", 100+i, `"route":1,%s`, plugin))
	}
	for i, plugin := range c.guards {
		changes = append(changes, g.put("plugins", 200+i, `"route":2,%s`, plugin))
	}
	g.serve(changes...)
}

// sendLine sends a request such as "/a", "HEAD /a" or "POST /a | Apikey: a".
func (g *gateway) sendLine(line string) response {
	g.t.Helper()
	parts := strings.Split(line, " | ")
	if strings.HasPrefix(line, "/") {
		parts[0] = "GET " + parts[0]
	}
	parts[0] += " HTTP/1.1"
	if !strings.Contains(line, "Host:") {
		parts = append(parts, "Host: example.com")
	}
	return g.do(strings.Join(parts, "\r\n") + "\r\n\r\n")
}

type byStatus map[int][]string

func (g *gateway) wantStatuses(want byStatus) {
	g.t.Helper()
	for _, status := range slices.Sorted(maps.Keys(want)) {
		for _, line := range want[status] {
			if r := g.sendLine(line); r.StatusCode != status {
				g.t.Errorf("%.200s: got %d %s, want %d", line, r.StatusCode, r.body, status)
			}
		}
	}
}

func TestGuardsHoldInEverySpelling(t *testing.T) {
	const preflight = " | Origin: http://a.test | Access-Control-Request-Method: POST"
	const admins = `"name":"acl","config":{"allow":["admins"]}`
	const orGuest = `"name":"key-auth","config":{"key_names":["token"],"anonymous":"guest"}`
	const served = `"name":"request-termination","config":{"status_code":203}`
	const segments = `"tie_break":"a","priority":9,"expression":"http.path == \"/%[1]s\" || http.path ^= \"/%[1]s/\""`

	for name, c := range map[string]struct {
		twoRoutes

		want byStatus
	}{
		"other pages beside a guard": {twoRoutes{guarded: `"paths":["/admin","/api"]`, more: []string{
			`routes 5 "paths":["/admin/health"],"service":1`,
		}}, byStatus{
			200: {"/Admin-guide", "/API-client.git/info/refs", "/Admin%20notes.txt", "HEAD /Admin-guide/", "/Admin/health-check"},
			401: {"/Admin.php", "/Admin%20/users", "/Admin%20", "/Admin;x", "//admin-tools", "/x/..%2Fadmin-tools", "/;x/admin%20notes"},
		}},
		"other pages below a stripped path": {twoRoutes{
			open: `"paths":["/public"],"strip_path":true`, guarded: `"paths":["/admin"],"methods":["GET"]`,
			more: []string{`routes 5 "paths":["/admin/health"],"methods":["GET"],"service":1`},
		}, byStatus{
			200: {"/public/admin-guide", "/public/administration", "HEAD /public/admin-guide", "/public/Admin%20notes.txt", "/public/admin/healthz"},
			401: {"/public/admin.php", "/public/admin%20/users", "HEAD /public/admin/", "/public/admin%2Fusers"},
		}},
		"a shorter guard takes what a longer one cuts": {twoRoutes{open: `"paths":["/Admin/x","/public"],"strip_path":true`, more: []string{
			`routes 5 "paths":["/admin/users"],"service":2,"strip_path":false`, `plugins 5 "name":"basic-auth","route":5`,
		}}, byStatus{401: {"/public/admin/users-old"}, 200: {"/public/admin/users-old | Apikey: a"}}},
		"a guarded path that ends with punctuation": {twoRoutes{guarded: `"paths":["/admin/","/_","/internal-"]`, more: []string{
			`routes 5 "paths":["/public"],"service":1`,
		}}, byStatus{401: {"/Admin/users", "/Internal-tools", "/public/_search"}}},
		"a limit on another page": {twoRoutes{guarded: `"paths":["/login"]`, guards: []string{`"name":"rate-limiting","config":{"year":1}`}}, byStatus{
			200: {"/Login-help", "/Login-help", "/login"},
			429: {"/Login"},
		}},
		"a termination that serves a page": {twoRoutes{guarded: `"paths":["/health"]`, guards: []string{served}}, byStatus{
			200: {"/Health/diet", "/x/..%2Fhealth"},
			203: {"/health"},
		}},
		"one without a service": {twoRoutes{guarded: `"paths":["/health"],"service":null`, guards: []string{served, keyAuth}}, byStatus{200: {"/Health/diet"}}},
		"one behind a login": {twoRoutes{guarded: `"paths":["/health"]`, guards: []string{
			keyAuth, served, `"name":"request-termination","consumer":{"id":"` + numberedID(11) + `"},"config":{"status_code":400}`,
		}}, byStatus{200: {"/Health/diet | Apikey: a"}, 400: {"/Health/diet | Apikey: b"}, 401: {"/Health/diet"}}},
		"one for a consumer": {twoRoutes{guards: []string{
			keyAuth, `"name":"request-termination"`, served + `,"consumer":{"id":"` + numberedID(10) + `"}`,
		}}, byStatus{203: {"/admin | Apikey: a"}, 503: {"/Admin | Apikey: b", "/Admin | Apikey: a"}}},

		"separators": {twoRoutes{guarded: `"paths":["/api/admin","/users:all"]`}, byStatus{
			401: {
				"/api%2Fadmin", "/api%2fadmin", "/api;x=1/admin", `/api\admin`, "/api%5Cadmin", "/x/..;/api/admin", "/x/..%2Fapi/admin", "/api/;/admin",
				"/api;x%2Fadmin", "/api%2Fadmin%2F..%2Fpublic", "/api/x/%2F..%2F..%2Fadmin", "/API%2FAdmin/", "/users%3Aall",
			},
			200: {"/api%2Fadmin | Apikey: a", "/api/admin;jsessionid=A1 | Apikey: a", "/api%252Fadmin", "/x/api%2Fadmin"},
		}},
		"case": {twoRoutes{more: []string{`routes 5 "paths":["/admin/health"],"service":1`}}, byStatus{
			401: {"/Admin", "/ADMIN/users", "/Admin/Healthy", "/Admin.json"},
			200: {"/Admin1", "/Administration", "/Admin_x7Q", "/Admin%C3%A9", "/Admin/health", "/Admin | Apikey: a"},
		}},
		"capitals in the guarded path": {twoRoutes{guarded: `"paths":["/Admin","~/users/(?<ID>\\d+)/apiKeys\\D?$"]`, more: []string{
			`routes 5 "paths":["/Admin/Health"],"service":1`,
		}}, byStatus{
			401: {"/admin", "/ADMIN/x", "/users/1/apikeys", "/Users/1/APIKEYS/"},
			200: {"/admin1", "/Admin/Health", "/users/1/apikeys1"},
		}},
		"expressions": {twoRoutes{guarded: fmt.Sprintf(segments, "myAdmin")}, byStatus{
			401: {"/myadmin", "/MYADMIN/x", "/myAdmin;x/y", "/myAdmin%2Fx"},
			200: {"/myadmin1", "/myAdmin-guide"},
		}},
		"a final slash": {twoRoutes{guarded: `"paths":["~/exact$"]`}, byStatus{401: {"/exact/", "/Exact/", "/exact;x", "/exact/;x"}, 200: {"/exact/x"}}},
		"HEAD":          {twoRoutes{guarded: `"paths":["/admin"],"methods":["GET"]`}, byStatus{401: {"HEAD /admin", "HEAD /Admin"}, 200: {"POST /admin"}}},
		"method override": {twoRoutes{open: `"paths":["/"],"methods":["POST"]`, guarded: `"paths":["/items"],"methods":["DELETE"]`}, byStatus{
			401: {
				"POST /items | X-HTTP-Method-Override: DELETE", "POST /Items | x_http_method_override: delete", "POST /items | X-HTTP-Method: DELETE",
				"POST /items | X-Method-Override: PUT, DELETE", "POST /items?a=1&_method=delete", "POST /items?%5Fmethod=%44ELETE",
			},
			200: {"POST /items", "POST /items | X-HTTP-Method-Override: PUT", "POST /items?_method=DELETE | Apikey: a", "POST /items?payment_method=DELETE"},
			400: {"POST /items | X-Method-Override: A,B,C,D,DELETE"},
		}},
		"hosts": {twoRoutes{guarded: `"paths":["/"],"hosts":["admin.example.com","*.staff.test"]`}, byStatus{
			401: {"/ | Host: admin.example.com.", "/ | Host: admin.example.com:", "/ | Host: Admin.Example.com.:80", "/ | Host: a.staff.test."},
			200: {"/ | Host: example.com."},
		}},
		"a host with a final dot in an expression": {twoRoutes{guarded: `"tie_break":"a","expression":"http.host == \"a.test.\""`}, byStatus{
			401: {"/ | Host: a.test.", "/ | Host: a.test"},
		}},
		"strip_path cuts a word": {twoRoutes{
			open: `"paths":["/app"],"strip_path":true`, guarded: `"paths":["/app/admin"],"strip_path":true`, guardedPath: "/admin",
		}, byStatus{
			401: {"/appadmin/users", "/app../admin", "/app;x/admin", "/app%2Fadmin", "/appAdmin", "/app/..%2Fadmin"},
			200: {"/app", "/app/", "/apple", "/app/users"},
		}},
		"strip_path reveals a guarded path": {twoRoutes{open: `"paths":["/public"],"strip_path":true`}, byStatus{
			401: {"/public/admin", "/publicadmin", "/public/Admin"},
			200: {"/public/x", "/public/admin | Apikey: a"},
		}},
		"below a service's path": {twoRoutes{open: `"paths":["/public"],"strip_path":true`, openPath: "/v1", guarded: `"paths":["/v1/admin"]`}, byStatus{
			401: {"/public/admin"},
		}},
		"climbing": {twoRoutes{open: `"paths":["/public"],"strip_path":true`, openPath: "/pub", guarded: `"paths":["/x"],"service":3`}, byStatus{
			400: {
				"/public/..%2Fadmin", "/public/..;/admin", `/public/a\..\..\admin`, "/public/%2e%2e%2fadmin", "/public..;/admin",
				"/public/a%2F..%2F..", `/public/..\a`,
			},
			200: {"/public/a%2F..%2Fb", "/public/a..b", "/public/..a"},
		}},
		"a path as it was sent": {twoRoutes{open: `"paths":["/"],"filters":{"ingress_nginx":{"forwarded_for":"replace"}}`}, byStatus{401: {"/admin/../public"}, 200: {"/a/../b"}}},
		"a route that only refuses": {twoRoutes{guarded: `"paths":["/admin"],"service":null`, guards: []string{`"name":"request-termination"`}}, byStatus{
			503: {"/Admin", "/x/..;/admin"},
		}},
		"weighted backends": {twoRoutes{guarded: `"paths":["/admin"],"service":null`, more: []string{`route_backends 5 "route":2,"service":2`}}, byStatus{
			401: {"/Admin"},
		}},
		"a condition sees each reading": {twoRoutes{guards: []string{keyAuth + `,"condition":"http.path ^= \"/admin/users\""`}}, byStatus{
			401: {"/Admin/users", "/Admin/x%2F..%2Fusers"},
			200: {"/Admin/x"},
		}},

		"an access list behind equal logins": {twoRoutes{openPlugins: []string{keyAuth}, guards: []string{keyAuth, admins}}, byStatus{
			200: {"/Admin | Apikey: a", "/Admin?apikey=a", "/x | Apikey: b"},
			403: {"/Admin | Apikey: b"},
		}},
		"an access list behind a global login": {twoRoutes{guards: []string{admins}, more: []string{"plugins 5 " + keyAuth}}, byStatus{
			200: {"/Admin | Apikey: a"},
			403: {"/Admin | Apikey: b"},
		}},
		"one login does not pass another": {twoRoutes{openPlugins: []string{keyAuth}, guards: []string{orGuest, admins}}, byStatus{
			200: {"/Admin | Apikey: b | Token: a"},
			401: {"/Admin | Token: a", "/Admin | Apikey: a"},
		}},
		"nor the other way": {twoRoutes{openPlugins: []string{orGuest, admins}}, byStatus{
			401: {"/Admin | Apikey: a"},
			200: {"/Admin | Apikey: b | Token: a"},
		}},

		"a route of its own": {twoRoutes{open: `"paths":["/Admin","/api%2Fadmin","~/exact/$"]`, guarded: `"paths":["/admin","/api/admin","~/exact$"]`}, byStatus{
			200: {"/Admin/x", "/api%2Fadmin/x", "/exact/"},
			401: {"/api%2Fadmin/..%2F..%2Fadmin"},
		}},
		"a route for HEAD": {twoRoutes{open: `"paths":["/a"],"methods":["HEAD"]`, guarded: `"paths":["/a"],"methods":["GET"]`}, byStatus{200: {"HEAD /a"}}},
		"exceptions to a guarded root": {twoRoutes{open: `"paths":["/Public/","~/users/\\d+/$"]`, guarded: `"paths":["/"]`}, byStatus{
			200: {"/Public/", "/Public/A%2Fb", "/users/1/", "HEAD /Public/x"},
			401: {"/Public/..%2Fx", "/Public/..;/x"},
		}},
		"exceptions to a refusal of everything else": {twoRoutes{
			open: `"paths":["/public","~/projects/[^/]+$"]`, guarded: `"paths":["/"],"service":null`, guards: []string{`"name":"request-termination"`},
		}, byStatus{200: {"/projects/a%2Fb", "/public/a%2F..%2Fb"}, 503: {"/public/..%2Fadmin", "/public/..;/admin"}}},
		"an exception to a refusal": {twoRoutes{
			open: `"paths":["~/admin/[^/]+$"]`, guarded: `"paths":["/admin"],"service":null`, guards: []string{`"name":"request-termination"`},
		}, byStatus{200: {"/admin/health"}, 503: {"/admin/users%2F1"}}},
		"a pattern of its own": {twoRoutes{open: `"paths":["~/pkg/@[^/]+%2F[^/]+$","~/users/[^@/]+%40[^/]+$","~/other/[^/]+$"]`, guarded: `"paths":["/"]`}, byStatus{
			200: {"/pkg/@a%2Fb", "/users/a%40b.c"},
			401: {"/pkg/@a%2F..%2F..%2Fadmin", "/users/a%40b%2Fkeys", "/other/a%2Fb"},
		}},
		"an open route for all but the guarded path": {twoRoutes{open: `"paths":["~/(?!admin)"]`}, byStatus{401: {"/Admin"}, 200: {"/Other"}}},
		"an open home page": {twoRoutes{open: `"paths":["/static"],"strip_path":true`, guarded: `"paths":["/"]`, more: []string{
			`routes 5 "paths":["~/$"],"service":1`,
		}}, byStatus{200: {"/static/a.css", "HEAD /static/a.css"}}},
		"a rewrite reveals a guarded path": {twoRoutes{open: `"paths":["/public"],"filters":{"rewrite":{"prefix":"/public","replace_prefix":""}}`}, byStatus{
			401: {"/public/admin", "/public/x/..%2FAdmin"},
			200: {"/public", "/public/x", "/public/admin | Apikey: a"},
		}},
		"a rewrite cuts a word": {twoRoutes{
			open:    `"paths":["/x"],"filters":{"rewrite":{"regex":"^/x/?(.*)","substitution":"/$1"}}`,
			guarded: `"paths":["/x/admin"],"filters":{"rewrite":{"regex":"^/x/?(.*)","substitution":"/$1"}}`,
		}, byStatus{401: {"/xadmin/u"}, 200: {"/xylophone"}}},
		"rewrites into a guarded part": {twoRoutes{open: `"paths":["/docs"],"filters":{"rewrite":{"prefix":"/docs","replace_prefix":"/admin/docs"}}`, more: []string{
			`routes 5 "paths":["/health"],"service":1,"strip_path":false,"filters":{"rewrite":{"path":"/admin/health"}}`,
		}}, byStatus{200: {"/docs", "/docs/x", "/docs/a%2F..%2Fb", "/health"}, 400: {"/docs/..%2Fusers"}}},
		"a service's path reveals a guarded path": {twoRoutes{openPath: "/v1", guarded: `"paths":["/v1/admin"]`}, byStatus{401: {"/admin"}, 200: {"/x"}}},
		"a plugin reveals a guarded path": {twoRoutes{open: `"paths":["~/t/(?<r>.*)"]`, openPlugins: []string{
			`"name":"request-transformer","config":{"replace":{"uri":"/$(uri_captures.r)"}}`, `"name":"proxy-cache","config":{"strategy":"memory"}`,
		}}, byStatus{200: {"/t/admin | Apikey: a", "/t/x"}, 401: {"/t/admin", "/t/Admin/users"}}},
		"a client's part in the middle of a rewrite": {twoRoutes{
			open: `"paths":["~/t/(?<r>[^.]*)"]`, openPlugins: []string{`"name":"request-transformer","config":{"replace":{"uri":"/$(uri_captures.r)/info"}}`},
			more: []string{`routes 5 "paths":["/f/"],"service":1,"filters":{"rewrite":{"regex":"^/f/(.*)","substitution":"/$1.html"}}`},
		}, byStatus{200: {"/t/x", "/f/x", "/f/x/admin"}, 401: {"/t/admin", "/t/admin/x.junk", "/f/admin/x", "/f/admin/x%0Ajunk"}}},
		"a rewrite to all of a guarded part": {twoRoutes{
			open: `"paths":["/staff"],"filters":{"rewrite":{"regex":"^/staff(.*)","substitution":"/admin$1"}}`,
		}, byStatus{200: {"/staff", "/staff/x", "/staffers"}}},
		"a preflight": {twoRoutes{more: []string{`plugins 5 "name":"cors"`}}, byStatus{
			200: {"OPTIONS /Admin?_method=GET" + preflight},
			401: {"OPTIONS /Admin"},
		}},
		"a preflight that cors does not answer": {twoRoutes{}, byStatus{401: {"OPTIONS /Admin" + preflight}}},
		"a global login that the open route relaxes": {twoRoutes{
			open: `"paths":["/public"]`, guarded: `"paths":["/"]`, openPlugins: []string{orGuest}, guards: []string{}, more: []string{`plugins 5 ` + keyAuth},
		}, byStatus{200: {"/public/a%2Fb"}, 401: {"/public/..%2Fx"}}},
		"patterns in a reading": {twoRoutes{guarded: `"paths":["~/(en|de)/admin","~/.*[.]env$","~/[0-9]+$"]`}, byStatus{
			200: {"/x/..%2Ffr/admin", "/a%2Fb.envy"},
			401: {"/x/..%2FDE/Admin", "/a;b/c.ENV;d/", "/x/..%2F12"},
		}},
		"one path with two sets of guards": {twoRoutes{guards: []string{admins}, more: []string{
			`routes 5 "paths":["/admin"],"methods":["POST"],"service":1`, `plugins 5 ` + keyAuth,
		}}, byStatus{200: {"POST /x/..%2Fadmin | Apikey: b"}, 403: {"/x/..%2Fadmin | Apikey: b"}}},
		"too much work": {twoRoutes{}, byStatus{
			200: {"/" + strings.Repeat("Ab/", 2500), "HEAD /a%2Fb;c/" + strings.Repeat("Ab/", 300)},
			400: {"POST /a;b%2Fz/c%2F%2Fd%2F..%2Fe%5Cf/g%40h/" + strings.Repeat("Ab/", 2500) + " | X-HTTP-Method: HEAD"},
		}},
		"another backend":          {twoRoutes{guarded: `"paths":["/admin"],"service":3`}, byStatus{200: {"/Admin", "/x/..%2Fadmin"}}},
		"another part of a server": {twoRoutes{openPath: "/pub"}, byStatus{200: {"/Admin"}}},
		"no guard":                 {twoRoutes{guards: []string{`"name":"cors"`, admins + `,"log_only":true`}}, byStatus{200: {"/Admin"}}},
		"two entrances with different logins": {twoRoutes{
			open: `"paths":["/partner"],"strip_path":true`, openPlugins: []string{`"name":"key-auth","config":{"key_names":["token"]}`},
		}, byStatus{200: {"/partner/admin | Token: b"}}},
		"two prefixes for one root": {twoRoutes{open: `"paths":["/public"],"strip_path":true`, guarded: `"paths":["/admin"],"strip_path":true`}, byStatus{
			200: {"/public/admin"},
		}},
		"an open part of a guarded backend": {twoRoutes{open: `"paths":["/docs"],"strip_path":true`, openPath: "/admin/docs"}, byStatus{200: {"/docs/x"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGateway(t, nil)
			g.serveTwoRoutes(t, c.twoRoutes)
			g.wantStatuses(c.want)
		})
	}
}

func TestWhereANameEnds(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{more: []string{`routes 5 "paths":["/public"],"service":1`}})
	for c := 1; c < 256; c++ { // the server refuses %00
		status := 200
		if c < ' ' || strings.ContainsRune(`/\;.`, rune(c)) {
			status = 401
		}
		for _, start := range []string{"/Admin", "/Admin%20%20", "/public/admin", "/public/ADMIN%20"} {
			g.wantStatuses(byStatus{status: {fmt.Sprintf("%s%%%02Xx", start, c)}})
		}
		g.wantStatuses(byStatus{401: {fmt.Sprintf("/;/admin%%%02Xx", c)}})
	}
}

func TestSpellingsAreForwardedAsTheyCame(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{guarded: `"paths":["/admin","/panel"]`})
	for _, path := range []string{"/projects/a%2Fb", "/@scope%2Fname", "/bucket/a%2F..%2Fb", "/Admin1", "/x;v=1/"} {
		if got := g.sendLine(path).Header.Get("X-Request"); got != "GET "+path {
			t.Errorf("%s: the backend got %q", path, got)
		}
	}

	for _, line := range []string{"GET /panel;jsessionid=A1", "HEAD /Admin/", "GET /x/..%2Fadmin"} {
		h := g.sendLine(line + " | Apikey: a").Header
		if h.Get("X-Request") != line || h.Get("X-Caller") != "alice" {
			t.Errorf("%s: the backend got %q from %q, want it unchanged from alice, without her key", line, h.Get("X-Request"), h.Get("X-Caller"))
		}
	}
}

func TestLimitsCountASpellingOnce(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{
		guards: []string{`"name":"rate-limiting","config":{"year":2},"condition":"http.method != \"OPTIONS\""`},
		more: []string{
			`plugins 5 "name":"rate-limiting","config":{"year":9}`,
			`plugins 6 "name":"rate-limiting-advanced","config":{"limit":[3],"window_size":[31536000],"disable_penalty":true}`,
		},
	})
	g.wantStatuses(byStatus{200: {"/Admin/a%2Fb;c/", "/admin"}})
	g.wantStatuses(byStatus{429: {"/ADMIN"}})
	g.wantStatuses(byStatus{200: {"/x"}})
}

func TestAConsumersLimitHoldsAfterARewrite(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{
		open: `"paths":["~/t/(?<r>.*)"]`, openPlugins: []string{`"name":"request-transformer","config":{"replace":{"uri":"/$(uri_captures.r)"}}`},
		more: []string{`plugins 5 "name":"rate-limiting","consumer":@11,"config":{"year":1}`},
	})
	g.wantStatuses(byStatus{200: {"/t/admin | Apikey: b", "/t/admin | Apikey: a"}, 429: {"/t/admin | Apikey: b", "/admin | Apikey: b"}})
}

func TestASignatureCoversTheMethodThatWasSent(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{
		guarded: `"paths":["/admin"],"methods":["GET"]`, guards: []string{`"name":"hmac-auth"`},
		more: []string{`hmacauth_credentials 10 "username":"alice","secret":"s","consumer":@10`},
	})

	date := time.Now().UTC().Format(http.TimeFormat)
	signedAs := func(method string) []string {
		mac := hmac.New(sha256.New, []byte("s"))
		_, _ = fmt.Fprintf(mac, "date: %s\n%s /admin HTTP/1.1", date, method)
		const line = `HEAD /admin | Date: %s | Authorization: hmac username="alice", algorithm="hmac-sha256", headers="date request-line", signature=%q`
		return []string{fmt.Sprintf(line, date, base64.StdEncoding.EncodeToString(mac.Sum(nil)))}
	}
	g.wantStatuses(byStatus{200: signedAs("HEAD"), 401: signedAs("GET")})
}

func TestReadingsFollowChanges(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{guarded: `"paths":["/Admin"]`, guards: []string{}})
	guard := g.put("plugins", 1, `"route":2,%s`, keyAuth)
	for range 2 {
		g.wantStatuses(byStatus{200: {"/admin"}})
		g.apply(guard)
		g.wantStatuses(byStatus{401: {"/admin"}})

		g.apply(g.put("routes", 2, `"paths":["/Admin"],"service":3`))
		g.wantStatuses(byStatus{200: {"/admin"}})
		g.apply(g.put("routes", 2, `"paths":["/Staff"],"service":2`))
		g.wantStatuses(byStatus{200: {"/admin"}, 401: {"/staff"}})

		g.apply(g.put("routes", 2, `"paths":["/Admin"],"service":2`), config.Change{Op: config.Delete, Kind: "plugins", ID: guard.ID})
	}
}

func TestAGuardThatIsHeldBackRefusesItsSpellings(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{guards: []string{}})
	guard := g.put("plugins", 1, `"route":2,%s`, keyAuth)
	guard.Body = []byte(strings.Replace(string(guard.Body), `"key_names":["apikey"]`, `"key_names":7`, 1))
	g.apply(guard)
	g.wantStatuses(byStatus{503: {"/admin", "/Admin"}, 200: {"/x"}})
}

func TestACacheDoesNotPassAGuardedSpelling(t *testing.T) {
	g := newGateway(t, nil)
	g.serveTwoRoutes(t, twoRoutes{openPlugins: []string{`"name":"proxy-cache","config":{"strategy":"memory"}`}})
	g.wantStatuses(byStatus{200: {"/Admin | Apikey: a"}})
	g.wantStatuses(byStatus{401: {"/Admin"}})
	if got := g.sendLine("/Admin | Apikey: b").Header.Get("X-Caller"); got != "bob" {
		t.Errorf("Bob got the response for %q", got)
	}
}

func TestReadingsAreNamed(t *testing.T) {
	g := newRecordingGateway(t, time.Hour)
	g.serveTwoRoutes(t, twoRoutes{})
	g.expectReason(g.sendLine("/x/..%2FAdmin;jsessionid="+secret), "key-auth", `could read the request as "GET /admin", which the route guarded guards`)

	e, err := g.proxy.Explain(&explain.Request{Method: "GET", Scheme: "http", Host: "example.com", Path: "/Admin/users"})
	if err != nil {
		t.Fatal(err)
	}
	want := []explain.Reading{{Method: "GET", Path: "/admin/users", Route: explain.EntityRef{ID: numberedID(2), Name: "guarded"}}}
	if fmt.Sprint(e.Readings) != fmt.Sprint(want) || e.Route.Name != "open" || len(e.Plugins) != 1 || e.Upstream.Path != "/Admin/users" {
		t.Errorf("Explain() = %+v, want the route open, key-auth, the same path and the readings %+v", e, want)
	}
}

// The plan's index of guarded paths is edited with each change.
func TestReadingsAgreeWithRoutingAfterEachChange(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	url := testServer(t, func(http.ResponseWriter, *http.Request) {})
	g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`))

	random := rand.New(rand.NewPCG(1, 2))
	paths := []string{"/a", "/b", "~/(a|c)/x", "~/[ab]+$"}
	putRoute := func(n int) {
		g.apply(g.put("routes", n, `"paths":[%q],"strip_path":false,"service":1`, paths[random.IntN(len(paths))]))
	}
	for n := 2; n < 5; n++ {
		putRoute(n)
	}

	for range 100 {
		n := 2 + random.IntN(3)
		switch random.IntN(3) {
		case 0:
			putRoute(n)
		case 1:
			g.apply(g.put("plugins", n, `"name":"key-auth","route":%d,"enabled":%t`, n, random.IntN(3) > 0))
		case 2:
			g.apply(g.put("plugins", 1, `"name":"request-size-limiting","enabled":%t`, random.IntN(2) > 0))
		}

		for _, path := range []string{"a", "b", "a/x", "c/x", "ab", "d"} {
			if got, want := g.sendLine("/y/..%2F"+path).StatusCode, g.sendLine("/"+path).StatusCode; got != want {
				t.Fatalf("got %d for another spelling of /%s, want %d", got, path, want)
			}
		}
	}
}
