package admin_test

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// listAll follows the pages of a list, one row at a time.
func (g *tenants) listAll(token, path string) (all []schema.Object) {
	g.Helper()
	for next := path + "&size=1"; next != "" && !g.Failed(); {
		var page struct {
			Data []schema.Object
			Next string
		}
		g.wantStatus(200, token, "GET "+next).decode(&page)
		all = append(all, page.Data...)
		next = page.Next
	}
	return all
}

func idsOf(list []schema.Object) (ids []string) {
	for _, row := range list {
		ids = append(ids, fmt.Sprint(row["id"], row["endpoint"]))
	}
	slices.Sort(ids)
	return ids
}

// newListFixture has several rows in most lists. The entities whose ID it returns have children of every kind.
func newListFixture(t *testing.T) (g *tenants, id string) {
	g = newTenants(t, nil)
	id = uuid.New().String()
	g.seed("", id, "s3cr3t")
	g.seed("/pay", uuid.New().String(), "other")
	for i := range 3 {
		for _, request := range []string{
			`services {"name":"s#","host":"h#","port":8#,"enabled":false`, `services/ID/routes {"name":"r#","paths":["/#"],"regex_priority":#`,
			`services/s#/routes {"paths":["/s#"]`, `consumers {"username":"c#","custom_id":"id#"`, `consumers/ID/key-auth {"key":"k#"`,
			`consumers/c#/key-auth {"key":"own#"`, `consumers/ID/acls {"group":"g#"`, `consumers/c#/acls {"group":"g0"`,
			`consumers/c#/basic-auth {"username":"b#","password":"p"`, `upstreams/ID/targets {"target":"t#.test:1","weight":#`,
			`routes/r#/plugins {"name":"cors"`, `services/s#/plugins {"name":"jwt","instance_name":"j#"`,
		} {
			request = strings.NewReplacer("ID", id, "#", fmt.Sprint(i)).Replace("POST /" + request + `,"tags":["t#","all"]}`)
			g.wantStatus(201, g.root, request)
		}
		g.wantStatus(201, g.root, fmt.Sprintf(`POST /consumer_groups/g/consumers {"consumer":"c%d"}`, i))
		g.createUser(fmt.Sprint("u", i), allowAllRule)
	}
	return g, id
}

// For each member of each row of each list, a filter by its value selects the rows that have it, or gets 400.
func TestEveryListObeysOrRefusesEveryFilter(t *testing.T) {
	g, id := newListFixture(t)

	// These are reports, not lists of entities.
	reports := []string{
		"/endpoints", "/history", "/rollouts", "/clustering/problems", "/clustering/route-collisions", "/clustering/unhealthy-targets",
		"/clustering/revisions", "/routes/{routes}/plugin-chain",
	}

	obeyed := map[string]bool{}
	for pattern := range g.api.Areas() {
		path := pathParameter.ReplaceAllString(pattern, id)
		body, _ := schema.DecodeObject(g.send("GET", path, g.root, "").Body.Bytes())
		_, isList := body["next"]
		if !isList || slices.Contains(reports, pattern) || strings.HasPrefix(pattern, "/audit") {
			continue
		}
		for _, query := range []string{"colour=red", "id=", "id=a&id=b", "id=a;b", "id=%zz"} {
			g.wantStatus(400, g.root, "GET "+path+"?"+query)
		}

		all := g.listAll(g.root, path+"?sort_desc=1&apikey=k")
		for _, row := range all {
			for _, field := range slices.Sorted(maps.Keys(row)) {
				if checkFilter(g, path, all, field, field, row[field]) {
					obeyed[pattern+"?"+field] = true
				}

				_, isReference := row[field].(schema.Object)
				if isReference && obeyed[pattern+"?"+field] && !checkFilter(g, path, all, field+"_id", field, row[field]) {
					t.Errorf("%s filters by %s, but not by %[2]s_id", pattern, field)
				}
			}
		}
	}

	for want := range strings.FieldsSeq(`/key-auths?key /key-auths?consumer /consumers?username /consumers?custom_id /services?port /services?enabled
		/services?created_at /routes?service /routes?id /plugins?name /plugins?route /acls?group /consumers/{consumers}/key-auth?key
		/upstreams/{upstreams}/targets?weight /upstreams/{upstreams}/health?target /consumer_groups/{consumer_groups}/consumers?username
		/workspaces?name /rbac/users?name /rbac/roles?name /admin-tokens?role /sessions?session_id`) {
		if !obeyed[want] {
			t.Errorf("%s is no filter", want)
		}
	}
}

func TestEveryReadIgnoresACacheBuster(t *testing.T) {
	g, id := newListFixture(t)
	for pattern := range g.api.Areas() {
		path := pathParameter.ReplaceAllString(pattern, id)
		want := g.send("GET", path, g.root, "").Code
		if got := g.send("GET", path+"?_=1700000000000", g.root, ""); got.Code != want {
			t.Errorf("GET %s with a cache buster = %d %s, want %d", pattern, got.Code, got.Body, want)
		}
	}
}

// checkFilter reports whether a parameter filters a list by a field.
func checkFilter(g *tenants, path string, all []schema.Object, parameter, field string, value any) bool {
	g.Helper()
	textOf := func(v any) string {
		switch v := v.(type) {
		case schema.Object:
			return fmt.Sprint(v["id"])
		case float64:
			return strings.TrimSuffix(fmt.Sprintf("%.3f", v), ".000")
		}
		return fmt.Sprint(v)
	}
	if _, isList := value.([]any); value == nil || isList {
		return false
	}

	filtered := path + "?" + parameter + "=" + url.QueryEscape(textOf(value))
	if g.send("GET", filtered, g.root, "").Code == 400 {
		return false
	}
	want := slices.DeleteFunc(slices.Clone(all), func(row schema.Object) bool { return textOf(row[field]) != textOf(value) })
	if got := idsOf(g.listAll(g.root, filtered)); !slices.Equal(got, idsOf(want)) {
		g.Errorf("GET %s = %v, want %v", filtered, got, idsOf(want))
	}
	return true
}

func TestListFiltersCombine(t *testing.T) {
	g, id := newListFixture(t)
	hash := keyauth.Plugin.Entities[0].HashKey("hashed")
	g.wantStatus(201, g.root, `POST /consumers/c2/key-auth {"key_hash":"`+hash+`"}`)

	for path, want := range map[string]int{
		"/key-auths?key=hashed":                      1,
		"/key-auths?key=none":                        0,
		"/key-auths?key=other":                       0, // it is in another workspace
		"/pay/key-auths?consumer=" + id:              0,
		"/key-auths?key=k1&tags=t1":                  1,
		"/key-auths?key=k1&tags=t2":                  0,
		"/key-auths?key=k1&consumer=c1":              0,
		"/key-auths?consumer.username=c&tags=t0/t1":  2,
		"/key-auths?consumer=nobody":                 0,
		"/key-auths?id=" + strings.ToUpper(id):       1,
		"/consumers/c1/key-auth?key=k1":              0,
		"/consumers?username=c1&custom_id=id2":       0,
		"/routes?service.id=" + id + "&search=r":     3,
		"/routes?_=1&service_id=" + id + "&search=r": 3,
		"/services/s1/routes?service_id=" + id:       0,
		"/consumers?custom_id=id2&_=1":               1,
		"/plugins?name=jw":                           0,
		"/plugins?name=jwt&sort_by=instance_name":    3,
		"/consumer_groups/g/consumers?username=c":    0,
		"/consumer_groups/g/consumers?username=c1":   1,
	} {
		if got := g.listAll(g.root, path); len(got) != want {
			t.Errorf("GET %s has %d rows, want %d", path, len(got), want)
		}
	}

	g.wantStatus(400, g.root, "GET /services?port=x", "GET /services?enabled=maybe", "GET /routes?service.id=s1", "GET /routes?paths=/1",
		"GET /routes?service=s1&service.name=s2", "GET /basic-auths?password=p", "GET /consumers?tags=a&tags=b")
	g.wantStatus(400, g.root, "GET /routes?service_id=s1", "GET /routes?service=s1&service_id="+id, "GET /routes?a_=1", "GET /routes?name_id=r1",
		"DELETE /key-auths/k1?consumer_id="+id)
	g.wantStatus(400, g.root, "GET /key-auths?route_id="+id).wantBody("this list filters by consumer, ")

	// The field wins over the credential of a gateway in front.
	app := `{"credential":{"id":"` + id + `"},"expires_in":0}`
	g.wantStatus(201, g.root, "POST /oauth2_tokens "+app)
	g.wantStatus(200, g.root, "GET /oauth2_tokens?access_token=none").wantBody(`"data":[]`)
}

func TestListFiltersConfirmNothingHidden(t *testing.T) {
	g, _ := newListFixture(t)
	reader := g.createToken(access.TokenRequest{Role: access.ReadOnly})
	for _, guess := range []string{"s3cr3t", "wrong"} {
		for _, path := range []string{"/key-auths?key=", "/consumers/c/key-auth?key=", "/jwts?secret=", "/oauth2_tokens?refresh_token="} {
			g.wantStatus(403, reader, "GET "+path+guess)
		}
	}
	g.wantStatus(200, reader, "GET /key-auths?consumer=c1").wantBody(`"key":"******"`)

	g.wantStatus(201, g.root, `POST /workspaces {"name":"w","comment":"http://user:s3cr3t@host"}`)
	g.wantStatus(200, reader, "GET /workspaces?comment=http://user:s3cr3t@host").wantBody(`"data":[]`)

	denied := g.createUser("denied", allowAllRule, `"workspace":"*","endpoint":"/consumers","actions":"read","negative":true`,
		`"workspace":"*","endpoint":"/consumers/*","actions":"read","negative":true`)
	g.wantStatus(201, g.root, `POST /rbac/users/denied/roles {"roles":"denied"}`)
	g.wantStatus(403, denied, "GET /acls?consumer=c1", "GET /acls?consumer=nobody", "GET /consumer_groups/g/consumers?custom_id=id1")
}
