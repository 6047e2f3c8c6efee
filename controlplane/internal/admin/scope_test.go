package admin_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/clustering"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// tenants is an Admin API with the workspaces "team" and "pay". root is an operator token, and team is
// a token bound to the workspace "team".
type tenants struct {
	*authServer
	root, team string
}

func newTenants(t *testing.T, change func(*admin.Options)) *tenants {
	t.Helper()
	g := &tenants{authServer: newAuthServer(t, change)}
	g.root = g.createToken(access.TokenRequest{Name: "root", Role: access.Admin})
	g.wantStatus(201, g.root, `POST /workspaces {"name":"team"}`, `POST /workspaces {"name":"pay"}`)
	g.team = g.createToken(access.TokenRequest{Name: "dev", Role: access.Editor, Workspace: "team"})
	return g
}

// wantStatus sends requests of the form "METHOD path body", checks that each gets the status, and returns the
// last response.
func (g *tenants) wantStatus(status int, token string, requests ...string) (last *response) {
	g.Helper()
	for _, request := range requests {
		method, rest, _ := strings.Cut(request, " ")
		path, body, _ := strings.Cut(rest, " ")
		w := g.send(method, path, token, body)
		if w.Code != status {
			g.Errorf("%s: got %d %s, want %d", request, w.Code, w.Body, status)
		}
		last = &response{t: g.T, request: request, status: w.Code, header: w.Header(), body: w.Body.String()}
	}
	return last
}

func (r *response) wantAbsent(text string) *response {
	r.t.Helper()
	if i := strings.Index(r.body, text); i >= 0 {
		r.t.Errorf("%s shows %s", r.request, r.body[max(0, i-200):i+len(text)])
	}
	return r
}

func (r *response) id() string {
	r.t.Helper()
	var e struct{ ID string }
	r.decode(&e)
	return e.ID
}

var pathParameter = regexp.MustCompile(`\{\w+\}`)

func TestEveryEndpointDeclaresItsScope(t *testing.T) {
	g := newTenants(t, func(o *admin.Options) {
		o.Members, o.Traffic = struct{ clustering.Members }{}, traffic.New(traffic.Options{})
	})
	for pattern, area := range g.api.Areas() {
		if area == 0 {
			t.Errorf("%s has no scope: add it to scopes in scope.go", pattern)
		}
	}
	for _, p := range plugins.All {
		for _, e := range p.Endpoints {
			if e.Scope == 0 {
				t.Errorf("%s %s of plugin %s has no Scope", e.Method, e.Path, p.Name)
			}
		}
	}
	g.api.AddUndeclared("/routes/forgotten")
	g.wantStatus(403, g.team, "GET /team/routes/forgotten")
	g.wantStatus(403, g.createToken(access.TokenRequest{Role: access.Editor}), "GET /routes/forgotten")
	g.wantStatus(200, g.root, "GET /routes/forgotten")
}

// seed creates entities that all have the same id, with a marker in their secrets.
func (g *tenants) seed(prefix, id, secret string) {
	g.Helper()
	for _, request := range []string{
		`services {"host":"h"`, `services/ID/routes {"paths":["/ID"]`, `consumers {"username":"c"`, `consumer_groups {"name":"g"`,
		`upstreams {"name":"u","healthchecks":{"active":{"headers":{"X-Any":["SECRET"]}}}`, `upstreams/ID/targets {"target":"t.test:1"`,
		`routes/ID/plugins {"name":"http-log","config":{"http_endpoint":"http://log.test/SECRET","headers":{"Authorization":"SECRET"}}`,
		`consumers/ID/key-auth {"key":"SECRET"`, `consumers/ID/jwt {"secret":"SECRET"`, `consumers/ID/hmac-auth {"username":"h","secret":"SECRET"`,
		`consumers/ID/oauth2 {"name":"app","client_secret":"SECRET"`,
	} {
		g.wantStatus(201, g.root, strings.NewReplacer("ID", id, "SECRET", secret).Replace("POST "+prefix+"/"+request+`,"id":"ID","tags":["seeded"]}`))
	}
	g.wantStatus(201, g.root, fmt.Sprintf(`POST /sessions {"id":%q,"session_id":"%s%[1]s","data":%[2]q}`, id, secret))
}

func TestNoEndpointExposesOtherWorkspaces(t *testing.T) {
	g := newTenants(t, nil)
	ids := []string{uuid.New().String(), uuid.New().String()}
	g.seed("/pay", ids[0], "s3cr3t")
	g.seed("/default", ids[1], "s3cr3t")

	dump := func() string {
		return g.wantStatus(200, g.root, "GET /pay/config").body + g.wantStatus(200, g.root, "GET /config").body
	}
	before := dump()

	bound := g.createToken(access.TokenRequest{Role: access.Admin, Workspace: "team"})
	for pattern, area := range g.api.Areas() {
		for _, value := range append(ids, "5") {
			path := pathParameter.ReplaceAllString(pattern, value)
			for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
				const body = `{"tags":["changed"]}`
				w := g.send(method, "/team"+path, bound, body)
				(&response{t: t, request: method + " /team" + path, body: w.Body.String()}).wantAbsent("s3cr3t").wantAbsent("seeded")
				if area != access.Information {
					g.wantStatus(403, bound, method+" "+path+" "+body)
				}
				if path != "/" && path != "/whoami" {
					g.wantStatus(403, bound, method+" /pay"+path+" "+body)
				}
			}
		}
	}

	if after := dump(); after != before {
		t.Errorf("other workspaces changed:\n%s\n%s", before, after)
	}
}

func TestReadersSeeNoSecrets(t *testing.T) {
	g := newTenants(t, nil)
	id := uuid.New().String()
	g.seed("/pay", id, "s3cr3t")
	g.wantStatus(200, g.root, `PATCH /pay/key-auths/`+id+` {"key":"s3cr3t2"}`)
	user := g.createUser("user", `"workspace":"*","endpoint":"/status","actions":"read"`)
	g.wantStatus(201, g.root, `POST /rbac/users/user/roles {"roles":"read-only"}`)

	values := []string{id, "seeded"}
	for revision := range 20 {
		values = append(values, fmt.Sprint(revision))
	}

	for _, reader := range []string{
		user,
		g.createToken(access.TokenRequest{Role: access.Observer}),
		g.createToken(access.TokenRequest{Role: access.ReadOnly}),
		g.createToken(access.TokenRequest{Role: access.ReadOnly, Workspace: "pay"}),
	} {
		paths := map[string]bool{}
		for pattern := range g.api.Areas() {
			for _, value := range values {
				path := pathParameter.ReplaceAllString(pattern, value)
				paths[path] = true
				paths["/pay"+path] = true
			}
			paths["/pay"+pathParameter.ReplaceAllString(pattern, id)+"?expand=names&sort_by=id&tags=seeded"] = true
		}
		for path := range paths {
			(&response{t: t, request: path, body: g.send("GET", path, reader, "").Body.String()}).wantAbsent("s3cr3t")
		}

		g.wantStatus(200, reader, "GET /pay/key-auths").wantBody(`"key":"******"`).wantBody("seeded")
		g.wantStatus(200, reader, "GET /pay/key-auths?search=s3cr3t", "GET /pay/history?search=s3cr3t").wantBody(`"data":[]`)
		g.wantStatus(403, reader, "GET /pay/config", "GET /pay/key-auths?name_contains=s3", "GET /proxy-cache/x", `POST /services {"host":"h"}`)
		g.wantStatus(403, reader, "GET /pay/config/sync").wantBody("a custom role")
	}
}

// No write stores what a masked reader has read.
func TestMaskedValuesAreNeverStored(t *testing.T) {
	g := newTenants(t, nil)
	id := uuid.New().String()
	g.seed("", id, "s3cr3t")
	g.wantStatus(201, g.root, `POST /consumers/c/basic-auth {"username":"b","password":"s3cr3t"}`,
		`POST /routes {"headers":{"x-key":["s3cr3t"]}}`, `POST /routes {"expression":"http.headers.x_key == \"s3cr3t\""}`)
	for name, config := range map[string]string{
		"request-transformer": `{"add":{"headers":["X-Key:s3cr3t"]}}`,
		"zipkin":              `{"http_endpoint":"http://user:s3cr3t@shown.test/"}`,
		"rate-limiting":       `{"minute":1,"redis_password":"s3cr3t"}`,
		"session":             `{"secret":"s3cr3t"}`,
	} {
		g.wantStatus(201, g.root, `POST /plugins {"name":"`+name+`","config":`+config+`}`)
	}
	before := g.wantStatus(200, g.root, "GET /config").body

	reader := g.createToken(access.TokenRequest{Role: access.ReadOnly})
	copies := 0
	for collection, kind := range map[string]string{
		"routes": "routes", "upstreams": "upstreams", "plugins": "plugins", "key-auths": "keyauth_credentials", "jwts": "jwt_secrets",
		"hmac-auths": "hmacauth_credentials", "basic-auths": "basicauth_credentials", "oauth2": "oauth2_credentials",
	} {
		var page struct{ Data []json.RawMessage }
		g.wantStatus(200, reader, "GET /"+collection).decode(&page)
		for _, row := range page.Data {
			if !strings.Contains(string(row), "******") {
				continue
			}
			copies++

			path := "/" + collection + "/" + (&response{t: t, body: string(row)}).id()
			document := fmt.Sprintf(`{"_format_version":"3.0",%q:[%s]}`, kind, row)
			for _, write := range []string{
				"PUT " + path + " " + string(row), "PATCH " + path + " " + string(row), "POST /config?merge=1 " + document,
				fmt.Sprintf(`POST /batch {"operations":[{"method":"PUT","path":%q,"body":%s}]}`, path, row),
			} {
				r := g.wantStatus(400, g.root, write)
				if !strings.Contains(write, `"http_endpoint":"******"`) { // the schema refuses that first
					r.wantBody("stands for a masked secret")
				}
			}
		}
	}
	if after := g.wantStatus(200, g.root, "GET /config").body; after != before || copies < 13 {
		t.Errorf("after %d masked copies, the configuration is\n%s\nwant\n%s", copies, after, before)
	}

	g.wantStatus(400, g.root, `POST /config?merge=1 {"_format_version":"3.0","_transform":false,"keyauth_credentials":[{"consumer":"c","key":"******"}]}`)

	// An export may mean the asterisks, and what is stored passes again.
	const redacting = `"routes":[{"name":"redacted","paths":["/r"],"plugins":[{"name":"response-transformer","config":{"replace":{"json":["card:******"]}}}]}]}`
	g.wantStatus(400, g.root, `POST /config?merge=1 {"_format_version":"3.0",`+redacting)
	g.wantStatus(
		200,
		g.root,
		`POST /config?merge=1 {"_format_version":"3.0","_transform":false,`+redacting,
		`POST /config?merge=1 {"_format_version":"3.0",`+redacting,
	)

	// Asterisks that masking would not have put there are obeyed.
	g.wantStatus(201, g.root, `POST /consumers/c/key-auth {"key":"a******"}`, `POST /consumers {"username":"******"}`,
		`POST /plugins {"name":"response-transformer","config":{"replace":{"json":["card:****"]}}}`)
}

func TestExplainStaysInTheWorkspace(t *testing.T) {
	id := uuid.New().String()
	g := newTenants(t, func(o *admin.Options) {
		o.Fleet = &fakeFleet{replies: func(string, string) []pdk.NodeReply {
			return []pdk.NodeReply{{Result: json.RawMessage(strings.ReplaceAll(`{"matched":true,"route":{"id":"ID"},"service":{"id":"ID"},
				"upstream":{"host":"ID"},"candidates":[{"route":{"id":"ID"}}],"plugins":[{"id":"ID","config":{"a":"from-vault"}}]}`, "ID", id))}}
		}}
	})
	g.seed("/pay", id, "s3cr3t")
	g.wantStatus(200, g.team, "GET /team/routes/explain?path=/").wantBody(`"matched":false`).wantAbsent(id).wantAbsent("s3cr3t").wantAbsent("from-vault")
	g.wantStatus(200, g.root, "GET /routes/explain?path=/").wantBody("s3cr3t").wantAbsent("from-vault")
	g.wantStatus(200, g.createToken(access.TokenRequest{Role: access.ReadOnly, Workspace: "pay"}), "GET /pay/routes/explain?path=/").
		wantAbsent("s3cr3t").
		wantAbsent("from-vault")
	g.wantStatus(200, g.createToken(access.TokenRequest{Role: access.Observer}), "GET /routes/explain?path=/").wantBody("Authorization").wantAbsent("s3cr3t")
}

func TestNoSecretsInHistoryOrAudit(t *testing.T) {
	g := newTenants(t, nil)
	g.seed("", uuid.New().String(), "s3cr3t")
	for name, config := range map[string]string{
		"request-transformer":  `{"add":{"headers":["X-Shown:s3cr3t"],"querystring":["k:s3cr3t"]},"replace":{"uri":"/a?k=s3cr3t"}}`,
		"response-transformer": `{"append":{"json":["k:s3cr3t"]}}`,
		"zipkin":               `{"http_endpoint":"http://user:s3cr3t@shown.test/?key=s3cr3t"}`,
		"opentelemetry":        `{"traces_endpoint":"http://o.test","headers":{"X-Team":"s3cr3t","B":"{vault://s3cr3t"}}`,
		"pre-function":         `{"access":["local k = 's3cr3t'"]}`,
		"udp-log":              `{"host":"h","port":1,"custom_fields_by_lua":{"a":"return 's3cr3t'"}}`,
		"rate-limiting":        `{"minute":1,"redis_password":"s3cr3t"}`,
	} {
		g.wantStatus(201, g.root, `POST /plugins {"name":"`+name+`","config":`+config+`}`)
	}

	g.wantStatus(201, g.root, `POST /rbac/users {"name":"u","user_token":"s3cr3t"}`, `POST /routes {"headers":{"x-key":["s3cr3t"]}}`,
		`POST /routes {"expression":"http.headers.x_key == \"s3cr3t\""}`)
	g.wantStatus(200, g.root, `PUT /consumers/c/key-auth/a%2Fs3cr3t {}`)
	g.wantStatus(403, g.team, "GET /oauth2_tokens/s3cr3t", "DELETE /admin-tokens/"+g.root)
	last := g.wantStatus(204, g.root, "DELETE /default/key-auths/s3cr3t?x=s3cr3t").header.Get("X-Sluice-Revision")
	if err := g.log.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	g.wantStatus(200, g.root, "GET /audit/objects").wantAbsent("s3cr3t").wantAbsent("$2a$").wantBody("X-Shown:").wantBody("shown.test")
	g.wantStatus(200, g.root, "GET /audit/requests").wantAbsent("s3cr3t").wantAbsent(g.root).wantBody("/default/key-auths/******")
	for n := 1; fmt.Sprint(n-1) != last && !t.Failed(); n++ {
		for _, path := range []string{"/history/%d", "/history/%d/preview", "/clustering/revisions/%d"} {
			g.wantStatus(200, g.root, "GET "+fmt.Sprintf(path, n)).wantAbsent("s3cr3t")
		}
	}
}

func TestForeignOriginsCannotWrite(t *testing.T) {
	s := newServer(t, func(o *admin.Options) { o.AllowedOrigins = []string{"https://GUI.test:443/ui"} })
	form := func(origin string) headers {
		return headers{"Origin": origin, "Content-Type": "application/x-www-form-urlencoded"}
	}
	for _, origin := range []string{"https://other.test", "null", "http://gui.test", "https://gui.test:8443", "https://gui.test.other.test", "http://localhost:1"} {
		s.do("POST", "/services", form(origin), "host=h").wantStatus(403).wantBody("admin_gui_url")
		s.do("OPTIONS", "/services", form(origin), "").wantStatus(403)
	}
	s.do("GET", "/services", nil, "").wantStatus(200).wantBody(`"data":[]`)
	s.do("POST", "/services", form("https://gui.test"), "host=h").wantStatus(201)
	newServer(t, nil).do("POST", "/services", form("https://other.test"), "host=h").wantStatus(403)
}
