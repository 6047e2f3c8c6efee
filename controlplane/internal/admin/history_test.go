package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

type historyField struct {
	Field         string
	Before, After any
	Secret        bool
}

type historyEntity struct {
	Operation, Kind, ID string
	Name, Workspace     any
	Fields              []historyField
}

type historyBody struct {
	Revision, Head int64
	Changes        int
	Entities       []historyEntity
	Actor          any
}

func (s *server) history(path string) (p historyBody) {
	s.t.Helper()
	s.do("GET", path, nil, "").wantStatus(200).decode(&p)
	return p
}

func (s *server) position() store.Position {
	s.t.Helper()
	p, err := s.store.Position()
	if err != nil {
		s.t.Fatal(err)
	}
	return p
}

// fields formats the changed fields of entity i as field=before>after.
func (p *historyBody) fields(i int) string {
	var out []string
	for _, f := range p.Entities[i].Fields {
		out = append(out, fmt.Sprintf("%s=%v>%v", f.Field, f.Before, f.After))
	}
	return strings.Join(out, " ")
}

func TestHistory(t *testing.T) {
	s := newServer(t, nil)
	s.do("POST", "/services", asJSON, `{"name":"one","host":"a.example"}`).wantStatus(201)
	s.do("POST", "/services/one/routes", asJSON, `{"name":"r","paths":["/r"]}`).wantStatus(201)
	s.do("POST", "/consumers", asJSON, `{"username":"luka"}`).wantStatus(201)
	s.do("POST", "/consumers/luka/key-auth", asJSON, `{"key":"very-secret"}`).wantStatus(201)
	good := s.position()

	s.do("PATCH", "/services/one", asJSON, `{"host":"b.example","tags":["x"]}`).wantStatus(200)
	patched := s.position().Revision
	s.do("PUT", "/consumers/luka/key-auth/very-secret", asJSON, `{"key":"other-secret","tags":["x"]}`) // a change of timestamps alone would not be undone
	s.do("DELETE", "/consumers/luka", nil, "").wantStatus(204)
	s.do("POST", "/plugins", asJSON, `{"name":"rate-limiting","config":{"minute":5,"policy":"redis","redis":{"host":"h","password":"hush"}}}`).wantStatus(201)
	s.do("DELETE", "/routes/r", nil, "").wantStatus(204)
	s.do("POST", "/services/one/routes", asJSON, `{"name":"r","paths":["/other"]}`).wantStatus(201) // takes the name of the route to be restored

	var list struct {
		Data []struct {
			Revision   int64
			Restorable bool
			First      []historyEntity
			Updated    int
		}
		Oldest int64 `json:"oldest_restorable"`
	}
	r := s.do("GET", "/history?size=50", nil, "").wantStatus(200)
	r.decode(&list)
	if len(list.Data) < 9 || list.Data[0].First[0].Operation != "create" || list.Data[0].First[0].Name != "r" || !list.Data[0].Restorable || list.Oldest != 0 {
		t.Errorf("the list: %+v", list)
	}

	one := s.history(fmt.Sprint("/history/", patched))
	if len(one.Entities) != 1 || one.Entities[0].Operation != "update" || one.Entities[0].Name != "one" || one.Entities[0].Workspace != "default" {
		t.Fatalf("the patch: %+v", one)
	}
	if got := one.fields(0); got != "host=a.example>b.example tags=<nil>>[x]" {
		t.Errorf("fields of the patch: %s", got)
	}

	preview := s.history(fmt.Sprint("/history/", good.Revision, "/preview?include_consumers=true"))
	byKind := map[string][]string{}
	for _, e := range preview.Entities {
		byKind[e.Kind] = append(byKind[e.Kind], e.Operation)
	}
	want := "map[consumers:[create] keyauth_credentials:[create] plugins:[delete] routes:[create delete] services:[update]]"
	if got := fmt.Sprint(byKind); got != want && got != strings.Replace(want, "create delete", "delete create", 1) ||
		preview.Head != int64(s.position().Revision) {
		t.Errorf("preview %s, head %d", got, preview.Head)
	}

	for _, path := range []string{
		"/history?size=50",
		fmt.Sprint("/history/", good.Revision),
		fmt.Sprint("/history/", good.Revision, "/preview?include_consumers=true"),
		fmt.Sprint("/history/", s.position().Revision-2),
	} {
		for _, secret := range []string{"very-secret", "other-secret", "hush"} {
			if r := s.do("GET", path, nil, "").wantStatus(200); strings.Contains(r.body, secret) {
				t.Errorf("%s shows a secret: %s", path, r.body)
			}
		}
	}

	// The restore fails if the configuration has changed since the preview.
	before := s.position()
	s.do("POST", fmt.Sprint("/history/", good.Revision, "/restore"), asJSON, fmt.Sprintf(`{"head":%d,"include_consumers":true}`, before.Revision-1)).
		wantStatus(409).
		wantBody("head: the newest revision is")
	s.do("POST", fmt.Sprint("/history/", good.Revision, "/restore"), asJSON, `{"x":1}`).wantStatus(400)
	if s.position() != before {
		t.Error("a refused restore changed something")
	}

	request := fmt.Sprintf(`{"head":%d,"include_consumers":true}`, before.Revision)
	restored := s.do("POST", fmt.Sprint("/history/", good.Revision, "/restore"), asJSON, request).wantStatus(200)
	now := s.position()
	if restored.header.Get("X-Sluice-Revision") != fmt.Sprint(now.Revision) || now.Revision != before.Revision+1 {
		t.Errorf("restored as revision %s of %d", restored.header.Get("X-Sluice-Revision"), now.Revision)
	}
	if now.Root != good.Root {
		t.Error("the configuration is not what it was")
	}
	s.do("GET", "/consumers/luka/key-auth/very-secret", nil, "").wantStatus(200)
	s.do("GET", "/routes/r", nil, "").wantStatus(200).wantBody(`"paths":["/r"]`)
	if got := s.history(fmt.Sprint("/history/", good.Revision, "/preview?include_consumers=true")); got.Changes != 0 {
		t.Errorf("there is something left to restore: %+v", got)
	}

	// Restoring the current state changes nothing, and a restore can itself be undone.
	s.do("POST", fmt.Sprint("/history/", good.Revision, "/restore"), asJSON, `{"include_consumers":true}`).wantStatus(200).wantBody(`"changes":0`)
	if s.position() != now {
		t.Error("a restore of nothing made a revision")
	}
	s.do("POST", fmt.Sprint("/history/", before.Revision, "/restore"), asJSON, `{"include_consumers":true}`).wantStatus(200)
	if s.position().Root != before.Root {
		t.Error("the undone restore is not undone")
	}

	s.do("GET", "/history/9999", nil, "").wantStatus(404)
	s.do("GET", "/history/x", nil, "").wantStatus(400)
	s.do("GET", "/history/9999/preview", nil, "").wantStatus(404)
	s.do("POST", "/history/9999/restore", nil, "").wantStatus(404)
	s.do("POST", "/history/0/restore", nil, "").wantStatus(200)
	s.do("GET", "/services", nil, "").wantStatus(200).wantBody(`"data":[]`)
}

// TestHistoryOfAWorkspace checks that a workspace's history shows and restores only its own changes.
func TestHistoryOfAWorkspace(t *testing.T) {
	s := newServer(t, nil)
	s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(201)
	s.do("POST", "/services", asJSON, `{"name":"one","host":"a.example"}`).wantStatus(201)
	s.do("POST", "/team/services", asJSON, `{"name":"one","host":"a.example"}`).wantStatus(201)
	good := s.position()

	s.do("PATCH", "/services/one", asJSON, `{"host":"b.example"}`).wantStatus(200)
	elsewhere := s.position().Revision
	s.do("PATCH", "/team/services/one", asJSON, `{"host":"b.example"}`).wantStatus(200)

	if r := s.do("GET", "/team/history", nil, "").wantStatus(200); strings.Count(r.body, `"revision":`) != 2 {
		t.Errorf("the team's history: %s", r.body)
	}
	s.do("GET", fmt.Sprint("/team/history/", elsewhere), nil, "").wantStatus(404)
	if p := s.history(fmt.Sprint("/team/history/", good.Revision, "/preview")); p.Changes != 1 || p.Entities[0].Workspace != "team" {
		t.Errorf("preview %+v", p)
	}

	s.do("POST", fmt.Sprint("/team/history/", good.Revision, "/restore"), nil, "").wantStatus(200)
	s.do("GET", "/team/services/one", nil, "").wantStatus(200).wantBody("a.example")
	s.do("GET", "/services/one", nil, "").wantStatus(200).wantBody("b.example")

	// A workspace deleted with cascade is restored with its entities.
	s.do("DELETE", "/workspaces/team?cascade=true", nil, "").wantStatus(204)
	s.do("GET", "/team/services/one", nil, "").wantStatus(404)
	s.do("POST", fmt.Sprint("/history/", good.Revision, "/restore"), nil, "").wantStatus(200)
	s.do("GET", "/team/services/one", nil, "").wantStatus(200).wantBody("a.example")
	if s.position().Root != good.Root {
		t.Error("the configuration is not what it was")
	}

	// The restore also works if a new workspace has taken the deleted workspace's name.
	s.do("DELETE", "/workspaces/team?cascade=true", nil, "").wantStatus(204)
	s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(201)
	s.do("POST", "/team/services", asJSON, `{"name":"one","host":"c.example"}`).wantStatus(201)
	s.do("POST", fmt.Sprint("/history/", good.Revision, "/restore"), nil, "").wantStatus(200)
	s.do("GET", "/team/services/one", nil, "").wantStatus(200).wantBody("a.example")

	// A workspace created after the revision is deleted.
	s.do("POST", "/history/0/restore", nil, "").wantStatus(200)
	s.do("GET", "/workspaces/team", nil, "").wantStatus(404)
}

// TestRestoreWhileOthersWrite checks that the "head" field makes a restore fail only if the restore
// would undo changes that its preview did not show.
func TestRestoreWhileOthersWrite(t *testing.T) {
	const (
		service = `{"name":"two","host":"h"}`
		app     = "0b6f5c1e-5d3c-4a53-9a55-0c1d8f1c7a01"
		token   = `{"credential":{"id":"` + app + `"},"expires_in":7200}`
	)
	for name, test := range map[string]struct {
		within, path, body string
		status             int
		host               string
	}{
		"another workspace":        {"/team", "/services", service, 200, "good.example"},
		"the same workspace":       {"/team", "/team/services", service, 409, "bad.example"},
		"one of all workspaces":    {"", "/services", service, 409, "bad.example"},
		"a token":                  {"", "/team/oauth2_tokens", token, 200, "good.example"},
		"a token in the workspace": {"/team", "/team/oauth2_tokens", token, 200, "good.example"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, nil)
			s.do("POST", "/workspaces", asJSON, `{"name":"team"}`).wantStatus(201)
			s.do("POST", "/team/consumers", asJSON, `{"username":"luka"}`).wantStatus(201)
			s.do("POST", "/team/consumers/luka/oauth2", asJSON, `{"name":"app","id":"`+app+`"}`).wantStatus(201)
			s.do("POST", "/team/services", asJSON, `{"name":"one","host":"good.example"}`).wantStatus(201)
			good := fmt.Sprint(test.within, "/history/", s.position().Revision)
			s.do("PATCH", "/team/services/one", asJSON, `{"host":"bad.example"}`).wantStatus(200)
			head := s.history(good + "/preview").Head
			var created struct{ ID string }
			s.do("POST", test.path, asJSON, test.body).wantStatus(201).decode(&created)

			s.do("POST", good+"/restore", asJSON, `{"head":9999}`).wantStatus(409).wantBody("head: the newest revision is")
			s.do("POST", good+"/restore", asJSON, fmt.Sprintf(`{"head":%d}`, head)).wantStatus(test.status)
			s.do("GET", "/team/services/one", nil, "").wantStatus(200).wantBody(test.host)
			s.do("GET", test.path+"/"+created.ID, nil, "").wantStatus(200)
		})
	}
}

func TestHistoryPermissions(t *testing.T) {
	g := newAuthServer(t, nil)
	tokens := map[string]string{
		"admin":  g.createToken(access.TokenRequest{Role: access.Admin}),
		"editor": g.createToken(access.TokenRequest{Role: access.Editor}),
		"reader": g.createToken(access.TokenRequest{Role: access.ReadOnly}),
	}

	if w := g.send("POST", "/workspaces", tokens["admin"], `{"name":"team"}`); w.Code != 201 {
		t.Fatal(w.Body)
	}
	if w := g.send("POST", "/team/services", tokens["editor"], `{"name":"one","host":"h"}`); w.Code != 201 {
		t.Fatal(w.Body)
	}
	tokens["team editor"] = g.createToken(access.TokenRequest{Role: access.Editor, Workspace: "team"})
	tokens["team reader"] = g.createToken(access.TokenRequest{Role: access.ReadOnly, Workspace: "team"})

	for _, test := range []struct {
		who, method, path string
		want              int
	}{
		{"reader", "GET", "/history", 200},
		{"reader", "GET", "/history/2/preview", 200},
		{"reader", "POST", "/history/2/restore", 403},
		{"editor", "POST", "/history/2/restore", 200},
		{"team reader", "GET", "/history", 403},
		{"team reader", "GET", "/team/history", 200},
		{"team reader", "POST", "/team/history/2/restore", 403},
		{"team editor", "POST", "/history/2/restore", 403},
		{"team editor", "POST", "/default/history/2/restore", 403},
		{"team editor", "POST", "/team/history/1/restore", 200},
		{"admin", "PUT", "/workspaces/spare", 200},
		{"editor", "POST", "/history/0/restore", 403}, // it would delete a workspace
		{"admin", "POST", "/history/0/restore", 200},
	} {
		if w := g.send(test.method, test.path, tokens[test.who], ""); w.Code != test.want {
			t.Errorf("%s %s by %s: %d %s, want %d", test.method, test.path, test.who, w.Code, w.Body, test.want)
		}
	}

	w := g.send("GET", "/history", tokens["reader"], "")
	if r := (&response{t: t, body: w.Body.String()}); w.Code == 200 {
		r.wantBody(`"actor":"editorteam"`)
	}
}

func TestHistorySearch(t *testing.T) {
	s := newServer(t, nil)
	s.do("PUT", "/consumers/Alice", asJSON, `{}`).wantStatus(200)
	s.do("POST", "/consumers/Alice/key-auth", asJSON, `{"key":"s3cr3t"}`).wantStatus(201)
	s.do("PUT", "/services/orders", asJSON, `{"host":"a"}`).wantStatus(200)
	s.do("PUT", "/services/billing", asJSON, `{"host":"a"}`).wantStatus(200)
	s.do("DELETE", "/services/orders", nil, "").wantStatus(204)
	s.do("GET", "/history?search=lic", nil, "").wantStatus(200).wantBody(`"name":"Alice"`).wantAbsent("services")
	s.do("GET", "/history?search=RDER", nil, "").wantBody(`"operation":"create"`).wantBody(`"operation":"delete"`).wantAbsent("billing")
	s.do("GET", "/history?search=rder&size=1", nil, "").wantBody("search=rder").wantAbsent(`"operation":"create"`)
	s.do("GET", "/history?search=s3cr3t", nil, "").wantBody(`"data":[]`)
}
