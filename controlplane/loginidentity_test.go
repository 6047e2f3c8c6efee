package controlplane

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

func (b browser) expectIn(request, want string) {
	b.t.Helper()
	if got := b.send(200, request).Body.String(); !strings.Contains(got, want) {
		b.t.Errorf("%s = %s, want %s", request, got, want)
	}
}

// editAdmin changes a stored admin, to reproduce what an earlier release has left.
func (p *testPlane) editAdmin(name string, edit func(*access.User)) {
	p.t.Helper()
	err := p.tokens.Update(p.t.Context(), access.DefaultWorkspace, "edit", func(r *access.Realm) error {
		u, err := r.Admin(name)
		if err != nil {
			return err
		}
		edit(u)
		return r.SaveUser(u, nil)
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

// Whatever addresses people claim, each admin is one person and each person one admin.
func TestAdminIsOnePerson(t *testing.T) {
	t.Parallel()
	idp := newLoginProvider(t)
	prefix := t.TempDir()
	const issuers = `,"issuers_allowed":["https://0.test","https://1.test"]`
	plane := idp.open(prefix, issuers)

	random := rand.New(rand.NewPCG(1, 2))
	adminOf := map[string]string{}
	taken := map[string]bool{}
	for step := range 60 {
		name := fmt.Sprintf("%d@example.test", random.IntN(3))
		switch {
		case step == 30:
			plane.stop()
			plane = idp.open(prefix, issuers)
		case step%7 == 0:
			plane.call("PUT /admins/"+name+" {}", false, 200)
		case step%11 == 0:
			plane.call("DELETE /admins/"+name+" {}", false, 204)
			maps.DeleteFunc(adminOf, func(_, admin string) bool { return admin == name })
			delete(taken, name)
		}

		person := claims{"iss": fmt.Sprintf("https://%d.test", random.IntN(2)), "sub": []string{"a", "A", "b"}[random.IntN(3)]}
		key := fmt.Sprint(person)
		maps.Copy(person, claims{"email": name, "email_verified": []any{nil, true}[random.IntN(2)], "groups": []string{"default:read-only"}})
		if adminOf[key] == "" && taken[name] {
			idp.logIn(plane, 403, person)
			continue
		}

		if adminOf[key] == "" {
			adminOf[key] = name
			taken[name] = true
		}
		idp.logIn(plane, 302, person).expectIn("GET /userinfo", adminOf[key])
	}
}

func TestFirstLoginOfExistingAdmin(t *testing.T) {
	t.Parallel()
	idp := newLoginProvider(t)
	plain := idp.open(t.TempDir(), "")
	strict := idp.open(t.TempDir(), `,"admin_require_verified_email":true`)

	for i, test := range []struct {
		plane      *testPlane
		lastGroups string
		person     claims
		want       int
	}{
		{plain, "", claims{}, 302},
		{plain, "", claims{"email_verified": false}, 403},
		{plain, "", claims{"email_verified": "False"}, 403},
		{plain, "", claims{"xms_edov": false}, 403},
		{plain, "staff ops", claims{}, 403},
		{plain, "staff ops", claims{"groups": []string{"ops", "new"}}, 302},
		{plain, "staff ops", claims{"email_verified": "true"}, 302},
		{plain, "staff default:admin", claims{"groups": []string{"staff"}}, 403},
		{plain, "staff default:admin", claims{"groups": []string{"default:admin"}}, 302},
		{plain, "Wiki Admins", claims{"groups": "Wiki Admins"}, 302},
		{plain, "Admins", claims{"groups": "Wiki Admins"}, 403},
		{strict, "", claims{}, 403},
		{strict, "", claims{"xms_edov": true}, 302},
	} {
		name := fmt.Sprintf("%d@example.test", i)
		test.plane.call("PUT /admins/"+name+" {}", false, 200)
		test.plane.editAdmin(name, func(u *access.User) { u.Account.Groups = strings.Fields(test.lastGroups) })
		maps.Copy(test.person, claims{"sub": fmt.Sprint(i), "email": name})
		idp.logIn(test.plane, test.want, test.person)
	}
}

// Only admin_claim names the admin, also beside the plugin's fields for a caller's credential.
func TestCredentialClaimsDoNotNameAnAdmin(t *testing.T) {
	t.Parallel()
	idp := newLoginProvider(t)
	plane := idp.open(t.TempDir(), `,"credential_claims":[["sub"]]`)
	plane.call("PUT /admins/ann@example.test {}", false, 200)

	idp.logIn(plane, 302, claims{"sub": "1", "email": "ann@example.test"}).expectIn("GET /userinfo", "ann@example.test")
}

// Providers such as authentik call every address unverified.
func TestBoundAdminNeedsNoVerifiedAddress(t *testing.T) {
	t.Parallel()
	idp := newLoginProvider(t)
	plane := idp.open(t.TempDir(), "")
	person := func(subject, name string, verified bool) claims {
		return claims{"sub": subject, "email": name, "email_verified": verified, "groups": "default:read-only"}
	}
	idp.logIn(plane, 403, person("a", "ann", false))
	idp.logIn(plane, 302, person("a", "ann", true))
	idp.logIn(plane, 302, person("a", "ann", false)).expectIn("GET /userinfo", "ann")
	idp.logIn(plane, 403, person("b", "ann", false))
}

func TestOperatorsManageIdentities(t *testing.T) {
	t.Parallel()
	idp := newLoginProvider(t)
	plane := idp.open(t.TempDir(), "", "--audit_log=on")
	root := idp.logIn(plane, 302, claims{"sub": "root", "email": "root", "groups": "default:super-admin"})
	bind := func(subject string) string {
		return fmt.Sprintf(`PUT /admins/ann/identity {"issuer":%q,"subject":%q}`, idp.URL, subject)
	}
	root.send(200, "PUT /admins/ann")
	root.expectIn("GET /admins/ann/identity", `"subject":null`)
	root.send(400, `PUT /admins/ann/identity {"subject":"first"}`)
	root.send(409, bind("root"))
	root.send(200, bind("first"))
	root.expectIn("GET /audit/objects", idp.URL)
	idp.logIn(plane, 403, claims{"sub": "second", "email": "ann"})

	for _, test := range []struct {
		subject, change string
		status          int
	}{{"first", bind("second"), 200}, {"second", "DELETE /admins/ann/identity", 204}} {
		ann := idp.logIn(plane, 302, claims{"sub": test.subject, "email": "ann", "groups": "default:admin"})
		root.send(200, bind(test.subject))
		token := ann.token("PATCH /admins/self/token")
		ann.send(403, test.change)
		root.send(test.status, test.change)
		ann.send(401, "GET /userinfo")
		ann.send(401, "GET /userinfo", "Kong-Admin-Token", token)
	}
	idp.logIn(plane, 302, claims{"sub": "third", "email": "ann"})
	root.expectIn("GET /admins/ann/identity", `"subject":"third"`)

	root.send(200, `PATCH /admins/ann {"enabled":false,"username":"former"}`)
	idp.logIn(plane, 403, claims{"sub": "third", "email": "new", "groups": "default:admin"})
}

func TestOneFirstLoginWinsOnPostgres(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	idp := newLoginProvider(t)
	store := "--store_url=" + postgrestest.New(t).URL()
	planes := []*testPlane{idp.open(t.TempDir(), "", store), idp.open(t.TempDir(), "", store)}
	planes[0].call("PUT /admins/ann {}", false, 200)
	var admitted atomic.Int32
	var logins sync.WaitGroup
	for i := range 8 {
		logins.Go(func() {
			b := idp.logIn(planes[i%2], 0, claims{"sub": fmt.Sprint(i), "email": "ann"})
			if b.send(0, "GET /userinfo").Code == 200 {
				admitted.Add(1)
			}
		})
	}
	logins.Wait()
	if got := admitted.Load(); got != 1 {
		t.Errorf("%d people became the admin, want 1", got)
	}
}

func TestGroupNamesStayWhole(t *testing.T) {
	t.Parallel()
	idp := newLoginProvider(t)
	for extra, tests := range map[string][]struct {
		claim any
		want  string // "" means that the login is refused
	}{
		``: {
			{"Wiki Admins", `["Wiki Admins"]`},
			{"not default:admin", `["not default:admin"]`},
			{"a:admin b:admin", `["a:admin","b:admin"]`},
			{[]string{"a b", "c,d"}, `["a b","c,d"]`},
		},
		`,"authenticated_groups_delimiter":" "`:                         {{"a b", `["a","b"]`}, {[]string{"a b"}, `["a b"]`}},
		`,"authenticated_groups_delimiter":",","groups_required":["c"]`: {{"a b, c,", `["a b","c"]`}, {"a,b c", ""}},
		`,"roles_claim":["groups"],"roles_required":["Admins"]`:         {{"Admins", `["Admins"]`}, {"Wiki Admins", ""}},
	} {
		plane := idp.open(t.TempDir(), extra)
		plane.call("PUT /admins/ann {}", false, 200)
		for _, test := range tests {
			person := claims{"sub": "1", "email": "ann", "groups": test.claim}
			if test.want == "" {
				idp.logIn(plane, 403, person)
				continue
			}
			idp.logIn(plane, 302, person).expectIn("GET /userinfo", `"groups":`+test.want)
		}
	}
}

func TestLoginUsesOnlyVerifiedTokens(t *testing.T) {
	t.Parallel()
	idp := newLoginProvider(t)
	plane := idp.open(t.TempDir(), "")
	ann := claims{"sub": "1", "email": "ann", "groups": []string{"default:read-only"}}
	forAPI := claims{"iss": "https://sts.windows.net/tenant/", "aud": "00000003-0000-0000-c000-000000000000", "sub": "2", "groups": []string{"default:admin"}}
	const oktaHeader = `{"alg":"RS256","kid":"unpublished"}`
	for _, token := range []string{"opaque", idp.signAs(oktaHeader, oktaHeader, forAPI), idp.signForGraph(forAPI)} {
		idp.access = token
		idp.logIn(plane, 302, ann).expectIn("GET /userinfo", `"groups":["default:read-only"]`)
	}
	idp.logIn(idp.open(t.TempDir(), `,"claims_forbidden":["act"]`), 403, ann)

	idp.access = idp.sign(forAPI) // Keycloak has roles in the access token only
	idp.logIn(plane, 302, ann).expectIn("GET /userinfo", `"groups":["default:admin"]`)

	idp.signID = idp.signForGraph
	idp.logIn(plane, 401, ann)
}
