package controlplane

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func openLoginPlane(t *testing.T, method string, args ...string) *testPlane {
	t.Helper()
	return openTestPlane(t, t.TempDir(), append(args, "--enforce_rbac=on", "--password=root", "--admin_gui_auth="+method)...)
}

// browser calls the Admin API as the web UI does, and keeps cookies.
type browser struct {
	*testPlane
	cookies map[string]*http.Cookie
}

func (p *testPlane) browser() browser { return browser{p, map[string]*http.Cookie{}} }

// send sends "METHOD PATH BODY" with header names and values, and checks the status unless want is 0.
func (b browser) send(want int, request string, header ...string) *httptest.ResponseRecorder {
	b.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "{}")
	r := httptest.NewRequestWithContext(b.t.Context(), parts[0], parts[1], strings.NewReader(parts[2]))
	header = append([]string{"Content-Type", "application/json", "Kong-Admin-User", "session"}, header...)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	for _, c := range b.cookies {
		r.AddCookie(c)
	}
	w := httptest.NewRecorder()
	b.admin.ServeHTTP(w, r)
	if want != 0 && w.Code != want {
		b.t.Errorf("%s: got %d %s, want %d", request, w.Code, w.Body, want)
	}
	for _, line := range w.Header().Values("Set-Cookie") {
		if c, err := http.ParseSetCookie(line); err == nil {
			b.cookies[c.Name] = c
		}
	}
	return w
}

func (b browser) logIn(want int, credentials string) int {
	b.t.Helper()
	return b.send(want, "POST /auth", "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(credentials))).Code
}

func (b browser) token(request string, header ...string) string {
	b.t.Helper()
	var body struct{ Token string }
	if err := json.Unmarshal(b.send(200, request, header...).Body.Bytes(), &body); err != nil {
		b.t.Fatal(err)
	}
	return body.Token
}

func registration(token string) string {
	return fmt.Sprintf(`POST /admins/register {"username":"ann","token":%q,"password":"s3cr3t one"}`, token)
}

// openWithAdmins returns the browsers of kong_admin and of an admin without roles.
func openWithAdmins(t *testing.T) (root, ann browser) {
	t.Helper()
	root = openLoginPlane(t, "basic-auth", "--audit_log=on").browser()
	root.logIn(200, "kong_admin:root")
	ann = root.browser()
	ann.send(201, registration(root.token(`POST /admins {"username":"ann","email":"ann@example.test"}`)))
	ann.logIn(200, "ann:s3cr3t one")
	return root, ann
}

func TestAdminRolesAndAudit(t *testing.T) {
	t.Parallel()
	root, ann := openWithAdmins(t)
	root.send(409, `POST /admins {"username":"ANN"}`)
	root.send(409, `POST /admins {"username":"other","custom_id":"ann"}`)
	const workspace = `POST /workspaces {"name":"team","id":"0a0a0a0a-0000-4000-8000-000000000000"}`
	root.send(201, workspace)
	ann.send(403, "GET /team/services")
	root.send(201, `POST /team/admins/ann@example.test/roles {"roles":"workspace-super-admin"}`)
	ann.send(201, `POST /team/services {"host":"h"}`)
	for _, request := range []string{"GET /services", "GET /team/admins", `POST /team/groups {"name":"g"}`} {
		ann.send(403, request)
	}
	for path, want := range map[string]string{
		"/history":               `"ann"`,
		"/audit/objects":         `"rbac_user_name":"ann"`,
		"/team/admins/ann/roles": "workspace-super-admin",
		"/admins/ann/workspaces": `"team"`,
		"/userinfo":              "kong_admin",
	} {
		if got := root.send(200, "GET "+path).Body.String(); !strings.Contains(got, want) || strings.Contains(got, "$2a$") {
			t.Errorf("%s = %s, want %s and no hash", path, got, want)
		}
	}
	root.send(204, "DELETE /workspaces/team?cascade=true")
	root.send(201, workspace)
	ann.send(403, "GET /team/services")

	// Permission to read everything does not include a password reset.
	root.send(201, `POST /rbac/roles {"name":"auditor"}`)
	root.send(201, `POST /rbac/roles/auditor/endpoints {"endpoint":"*","workspace":"*","actions":"read"}`)
	root.send(201, `POST /admins/ann/roles {"roles":"auditor"}`)
	ann.send(200, "GET /admins/kong_admin")
	ann.send(403, "GET /admins/kong_admin?generate_register_url=true")
}

func TestNegativeRulesMatchEveryKeyOfAdminsAndGroups(t *testing.T) {
	t.Parallel()
	const id = "0a0a0a0a-0000-4000-8000-000000000000"
	root, ann := openWithAdmins(t)
	root.send(201, `POST /workspaces {"name":"team"}`)
	root.send(200, "PUT /admins/"+id+` {"username":"jo","email":"jo@example.test"}`)
	root.send(200, "PUT /groups/"+id+` {"name":"ops"}`)
	root.send(201, `POST /rbac/roles {"name":"auditor"}`)
	root.send(201, `POST /rbac/roles/auditor/endpoints {"endpoint":"*","workspace":"*","actions":"read"}`)
	root.send(201, `POST /admins/ann/roles {"roles":"auditor"}`)
	for _, paths := range [][]string{{"/admins/jo", "/admins/jo@example.test", "/admins/" + id}, {"/groups/ops", "/groups/" + id}} {
		for _, denied := range paths {
			ann.send(200, "GET "+denied)
			root.send(201, fmt.Sprintf(`POST /rbac/roles/auditor/endpoints {"endpoint":%q,"workspace":"*","actions":"read","negative":true}`, denied))
			for _, path := range paths {
				ann.send(403, "GET "+path)
				ann.send(403, "GET /team"+path)
			}
			ann.send(200, "GET /admins/kong_admin")
			root.send(204, "DELETE /rbac/roles/auditor/endpoints/*"+denied)
		}
	}
}

func TestGroupsMapToRoles(t *testing.T) {
	t.Parallel()
	root, ann := openWithAdmins(t)
	report := func(groups ...string) {
		if _, err := root.tokens.Admit(t.Context(), &access.Login{Match: func(u *access.User) bool { return u.Name == "ann" }, Groups: groups}); err != nil {
			t.Fatal(err)
		}
	}
	root.send(201, `POST /workspaces {"name":"team"}`)
	report("team:workspace-read-only", "gone:admin", "super-admin", "ops")
	ann.send(200, "GET /team/services")
	ann.send(403, "GET /services")
	root.send(200, "PUT /groups/ops")
	root.send(201, `POST /groups/ops/roles {"rbac_role_id":"read-only"}`)
	ann.send(200, "GET /services")
	root.send(204, "DELETE /groups/ops/roles?rbac_role_id=read-only&workspace_id=default")
	ann.send(403, "GET /services")
	report()
	ann.send(403, "GET /team/services")
}

func TestSessionsEnd(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(root, ann browser){
		"logout":  func(_, ann browser) { ann.send(200, "DELETE /auth?session_logout=true") },
		"removal": func(root, _ browser) { root.send(204, "DELETE /admins/ann") },
		"disabling": func(root, ann browser) {
			root.send(200, `PATCH /admins/ann {"enabled":false}`)
			ann.logIn(403, "ann:s3cr3t one")
			root.send(200, `PATCH /admins/ann {"enabled":true}`)
		},
		"password change": func(_, ann browser) {
			ann.send(400, `PATCH /admins/self/password {"old_password":"wrong","password":"s3cr3t two"}`)
			ann.send(400, `PATCH /admins/self/password {"old_password":"s3cr3t one","password":"short"}`)
			ann.send(200, `PATCH /admins/self/password {"old_password":"s3cr3t one","password":"s3cr3t two"}`)
			ann.send(200, "GET /userinfo")
			ann.logIn(401, "ann:s3cr3t one")
		},
		"password reset": func(root, ann browser) {
			replaced := root.token("GET /admins/ann?generate_register_url=true")
			token := root.token("GET /admins/ann?generate_register_url=true")
			ann.send(401, registration(replaced))
			ann.send(413, registration(strings.Repeat("x", 1<<15)))
			ann.send(201, registration(token))
			ann.send(401, registration(token))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root, ann := openWithAdmins(t)
			copied := browser{ann.testPlane, maps.Clone(ann.cookies)}
			copied.send(200, "GET /userinfo")

			end(root, ann)
			copied.send(401, "GET /userinfo")
		})
	}
}

func TestSessionsResistCSRF(t *testing.T) {
	t.Parallel()
	for url, refusal := range map[string]int{"": 403, "*": 401, "http://example.com": 403} {
		b := openLoginPlane(t, "basic-auth", "--admin_gui_url="+url).browser()
		b.logIn(200, "kong_admin:root")
		b.send(200, "GET /services", "Origin", "http://example.com")
		b.send(401, "GET /services", "Kong-Admin-User", "")
		for _, origin := range []string{"http://example.com:8000", "http://other.test", "null"} {
			b.send(refusal, "GET /services", "Origin", origin)
			b.send(403, "POST /auth", "Origin", origin)
		}
	}
}

func TestStrangerCannotLockOutKnownBrowser(t *testing.T) {
	t.Parallel()
	_, ann := openWithAdmins(t)
	for n := 0; ann.browser().logIn(0, "ann:guess") != 429; n++ {
		if n == 20 {
			t.Fatal("failed logins are not limited")
		}
	}
	ann.logIn(200, "ann:s3cr3t one")
}

func TestPeopleRenewTheirTokens(t *testing.T) {
	t.Parallel()
	const header = "Kong-Admin-Token"
	root, ann := openWithAdmins(t)
	token := ann.token("PATCH /admins/self/token")
	ann.send(200, "GET /userinfo", header, token)
	root.send(200, `PATCH /admins/ann {"rbac_token_enabled":false}`)
	ann.send(401, "GET /userinfo", header, token)
	ann.send(403, "PATCH /admins/self/token")

	if root.send(201, `POST /rbac/users {"name":"ci","user_token":"weak"}`).Header().Get("X-Sluice-Warning") == "" {
		t.Error("no warning for a weak token")
	}
	ci := root.browser()
	ci.send(400, `PATCH /admins/self/token {"token":"chosen"}`, header, "weak")
	ci.send(200, "GET /whoami", header, ci.token("PATCH /admins/self/token", header, "weak"))
	ci.send(401, "GET /whoami", header, "weak")
}

func TestTokensWorkWhileProviderHangs(t *testing.T) {
	t.Parallel()
	called := make(chan struct{})
	release := make(chan struct{})
	notify := sync.OnceFunc(func() { close(called) })
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		notify()
		<-release
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer provider.Close()
	p := openLoginPlane(t, "openid-connect", `--admin_gui_auth_conf={"client_id":["c"],"issuer":"`+provider.URL+`"}`)
	if p.logins == nil {
		t.Fatal("logins are disabled")
	}
	var login sync.WaitGroup
	login.Go(func() { p.browser().send(503, "GET /auth") })
	<-called
	p.browser().send(201, `POST /services {"host":"h"}`, "Kong-Admin-Token", "root")
	close(release)
	login.Wait()
}

func TestLoginSettingsNeverFailTheStart(t *testing.T) {
	t.Parallel()
	const oidc = `--admin_gui_auth_conf={"issuer":"http://127.0.0.1:1","client_id":["c"],`
	for _, test := range []struct {
		method, arg string
		enabled     bool
	}{
		{"key-auth", "--admin_gui_auth_conf={}", false},
		{"basic-auth", "--admin_gui_session_conf={", false},
		{"basic-auth", `--admin_gui_session_conf={"secret":"s","storage":"kong","cookie_samesite":"off","cookie_lifetime":60}`, true},
		{"ldap-auth-advanced", "--admin_gui_auth_conf={vault://aws/conf}", false},
		{"openid-connect", oidc + `"groups_requird":["a"]}`, false},
		{"openid-connect", oidc + `"client_secret":["{vault://env/secret}"]}`, false},
		{"openid-connect", oidc + `"admin_claim":"sub","consumer_by":["username"],"logout_methods":["GET"],"session_cookie_secure":false}`, true},
	} {
		p := openLoginPlane(t, test.method, test.arg)
		if got := p.logins != nil; got != test.enabled {
			t.Errorf("%s %s: logins enabled = %t, want %t", test.method, test.arg, got, test.enabled)
		}
		p.browser().send(401, "GET /services")
	}
}

func TestReplacedFirstTokenIsNoPassword(t *testing.T) {
	t.Parallel()
	b := openLoginPlane(t, "basic-auth").browser()
	token := b.token("PATCH /admins/self/token", "Kong-Admin-Token", "root")
	b.logIn(401, "kong_admin:root")
	b.logIn(200, "kong_admin:"+token)
}
