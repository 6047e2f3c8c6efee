package controlplane

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// surroundings are the entities to which the cases refer.
const surroundings = `"consumers":[{"username":"ann"},{"username":"bob"}],
	"services":[{"name":"shop","host":"shop.test","routes":[{"name":"shop","paths":["/shop"]}]},{"name":"blog","host":"blog.test"}]`

func documentWith(members ...string) string {
	return `POST /config {"_format_version":"3.0",` + strings.Join(members, ",") + "}"
}

// migrateFrom stores a document as a migration does, which takes all that another gateway has served.
func (p *testPlane) migrateFrom(request string) {
	p.t.Helper()
	document, err := schema.DecodeObject([]byte(strings.TrimPrefix(request, "POST /config ")))
	if err != nil {
		p.t.Fatal(err)
	}

	entities := map[string][]schema.Object{}
	for kind, list := range document {
		items, _ := list.([]any)
		for _, item := range items {
			o := item.(schema.Object)
			delete(o, "routes")
			entities[kind] = append(entities[kind], o)
		}
	}
	entities["routes"] = append(entities["routes"], schema.Object{"name": "shop", "paths": []any{"/shop"}, "service": "shop"})
	if _, err := p.catalog.Declare(p.t.Context(), bulk.Declaration{Workspace: "default", Entities: bulk.Objects(entities), Migration: true}); err != nil {
		p.t.Fatal(err)
	}
}

func TestAMistakeIsRefusedUnlessItIsStored(t *testing.T) {
	t.Parallel()
	p := openTestPlane(t, t.TempDir(), "--basic_auth_password_hash=sha1")
	b := p.browser()
	const ann = `"consumer":{"username":"ann"}`
	for _, c := range []struct{ path, kind, fields, bad, good, blames string }{
		{"key-auths", "keyauth_credentials", ann + `,"key":%q`, "${API_KEY}", "k$y", "key"},
		{"key-auths", "keyauth_credentials", ann + `,"key":%q`, "$API_KEY", "$api-key", "key"},
		{"key-auths", "keyauth_credentials", ann + `,"key":%q`, " k1 ", "k 1", "key"},
		{"jwts", "jwt_secrets", ann + `,"key":"iss","secret":%q`, "${JWT_SECRET}", "s3cr3t", "secret"},
		{"basic-auths", "basicauth_credentials", ann + `,"password":"p","username":%q`, "a:b", "a@b", "username"},
		{"basic-auths", "basicauth_credentials", ann + `,"username":"a","password":%q`, "${PASSWORD}", "a:b", "password"},
		{"plugins", "plugins", `"name":"session","config":{"secret":%q}`, "${SECRET}", "{vault://env/secret}", "secret"},
		{"plugins", "plugins", `"name":"request-transformer","config":{"add":{"headers":[%q]}}`, "A:Bearer {vault://env/a}", "A:${B}", "add"},
		{"plugins", "plugins", `"name":"acl","config":{"deny":[%q]}`, "banned,other", "Acme, Inc.", "deny"},
		{"plugins", "plugins", `"name":"bot-detection","config":{"deny":[%q]}`, "/curl/i", "(?i)curl", "deny"},
		{"plugins", "plugins", `"name":"proxy-cache","config":{"strategy":"memory","vary_headers":[%q]}`, "X-Tenant, Accept", "X-Tenant", "vary_headers"},
		{"plugins", "plugins", `"name":"key-auth","condition":%q`, `http.method == "delete"`, `http.method == "DELETE"`, "condition"},
		{"plugins", "plugins", `"name":"key-auth","route":{"name":"shop"},"service":{"name":%q}`, "blog", "shop", "service"},
	} {
		bad, good := "{"+fmt.Sprintf(c.fields, c.bad)+"}", "{"+fmt.Sprintf(c.fields, c.good)+"}"
		listing := func(entity string) string { return documentWith(surroundings, fmt.Sprintf("%q:[%s]", c.kind, entity)) }

		b.send(http.StatusCreated, documentWith(surroundings))
		for _, request := range []string{"POST /" + c.path + " " + bad, listing(bad)} {
			if body := b.send(http.StatusBadRequest, request).Body.String(); !strings.Contains(body, `"`+c.blames+`":`) {
				t.Errorf("%s: got %s, want it to blame %s", request, body, c.blames)
			}
		}
		b.send(http.StatusCreated, "POST /"+c.path+" "+good)
		b.send(http.StatusBadRequest, listing(bad))

		p.migrateFrom(listing(bad))
		b.send(http.StatusCreated, listing(bad))
		b.send(http.StatusCreated, listing(`{"tags":["team"],`+bad[1:]))
		b.send(http.StatusCreated, listing(good))
	}
}

func TestAStoredMistakeBlocksOnlyItsField(t *testing.T) {
	t.Parallel()
	p := openTestPlane(t, t.TempDir())
	b := p.browser()
	const acl = "/plugins/guard "
	b.send(http.StatusCreated, `POST /plugins {"name":"acl","instance_name":"guard","config":{"deny":["Sales, EMEA"]},"tags":["allow-odd_name"]}`)
	b.send(http.StatusOK, "PATCH "+acl+`{"tags":[]}`)
	if body := b.send(http.StatusOK, "GET /clustering/problems").Body.String(); !strings.Contains(body, "odd_name") {
		t.Errorf("got the problems %s, want odd_name", body)
	}

	b.send(http.StatusOK, "PATCH "+acl+`{"config":{"include_consumer_groups":true}}`)
	b.send(http.StatusBadRequest, "PATCH "+acl+`{"config":{"deny":["Sales, EMEA","other"]}}`)
	b.send(http.StatusOK, "PATCH "+acl+`{"enabled":false}`)
	b.send(http.StatusBadRequest, "PATCH "+acl+`{"enabled":true}`)
}

func TestAWriteThatContradictsItselfIsRefused(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	b.send(http.StatusCreated, documentWith(surroundings))
	bob, _ := schema.DecodeObject(b.send(http.StatusOK, "GET /consumers/bob").Body.Bytes())

	const key = `"consumers":[{"username":"ann","keyauth_credentials":[{"key":"k","consumer":%q}]},{"username":"bob"}]`
	const service = `"services":[{"name":"new","url":"http://a.test:81",%s}]`
	const moved = `"services":[{"name":"a","host":"a.test"},{"name":"b","host":"b.test"}],
		"routes":[{"name":"r","paths":["/"],"service":%q}],"plugins":[{"name":"key-auth","route":"r","service":"a"}]`
	for _, c := range []struct {
		request string
		want    int
	}{
		{`POST /plugins {"name":"acl","config":{"deny":["a"],"deny":["b"]}}`, 400},
		{`POST /plugins {"name":"acl","config":{"deny":["a"], "deny": ["a"]}}`, 201},
		{`POST /batch {"operations":[{"method":"DELETE","path":"/consumers/ann","path":"/consumers/bob"}]}`, 400},
		{`POST /services {"url":"http://a.test","port":8080}`, 400},
		{`PATCH /services/shop {"url":"http://a.test","protocol":"https"}`, 400},
		{`PUT /services/shop {"url":"http://a.test:8080","port":8080,"host":"a.test"}`, 200},
		{`POST /services {"url":"http://a.test","path":"/ignored"}`, 201},
		{`POST /consumers/ann/key-auth {"consumer":{"username":"bob"}}`, 400},
		{fmt.Sprintf(`PUT /consumers/ann/key-auth/k {"consumer":{"id":%q}}`, bob["id"]), 400},
		{fmt.Sprintf(`POST /consumers/bob/key-auth {"consumer":{"id":%q}}`, bob["id"]), 201},
		{`POST /consumers/ann/key-auth {"consumer":{"username":"gone"}}`, 201},
		{fmt.Sprintf(`POST /key-auths {"consumer":{"id":%q,"username":"ann"}}`, bob["id"]), 400},
		{fmt.Sprintf(`POST /key-auths {"consumer":{"id":%q,"username":"robert"}}`, bob["id"]), 201},
		{`PUT /consumers/ann/key-auth/old {"key":"new"}`, 400},

		{documentWith(`"plugins":[{"name":"key-auth"}]`, `"plugins":[{"name":"cors"}]`), 400},
		{documentWith(fmt.Sprintf(key, "bob")), 400},
		{documentWith(fmt.Sprintf(key, "gone")), 201},
		{documentWith(fmt.Sprintf(service, `"port":82`)), 400},
		{documentWith(fmt.Sprintf(service, `"port":81`)), 201},
		{documentWith(fmt.Sprintf(service, `"port":82`)), 201}, // it changes nothing
		{documentWith(fmt.Sprintf(moved, "a")), 201},
		{documentWith(fmt.Sprintf(moved, "b")), 400},
	} {
		b.send(c.want, c.request)
	}
}
