package openidconnect_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/acl"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
)

const aliceID = "00000000-0000-4000-8000-0000000000a1"

func testEntities(t testing.TB) []pdktest.Entity {
	return []pdktest.Entity{
		pdktest.NewEntity(t, entity.Consumers, object{"id": aliceID, "username": "alice", "custom_id": "42"}),
		pdktest.NewEntity(t, entity.Consumers, object{"username": "guest"}),
		pdktest.NewEntity(t, entity.ConsumerGroups, object{"name": "gold"}),
	}
}

func TestConsumerMapping(t *testing.T) {
	p := newProvider(t, testEntities(t)...)
	r := bearer(p.token(object{"user": object{"number": 42, "id": aliceID}, "tier": []string{"tin", "gold"}}))
	for config, want := range map[string]string{
		``:                         "200 ",
		`"consumer_claim":["sub"]`: "200 alice",
		`"consumer_claims":[["aud"],["user","number"]]`:                   "200 alice",
		`"consumer_claim":["user","id"],"consumer_by":["id"]`:             "200 alice",
		`"consumer_claim":["sub"],"consumer_by":["custom_id"]`:            "403 ",
		`"consumer_claim":["aud"],"consumer_optional":true`:               "200 ",
		`"consumer_claim":["aud"],"anonymous":"guest"`:                    "200 guest",
		`"consumer_groups_claim":["tier"]`:                                "200 gold",
		`"consumer_groups_claim":["aud"]`:                                 "403 ",
		`"consumer_groups_claim":["aud"],"consumer_groups_optional":true`: "200 ",
	} {
		result := p.gateway(config).do(r)
		got := fmt.Sprint(result.Status, " ", result.Upstream.Get("X-Consumer-Username"))
		for _, group := range result.Exchange.ConsumerGroups {
			got += group.Name
		}
		assertEqual(t, config+got, config+want)
	}
	g := p.gateway(`"consumer_claim":["sub"],"credential_claim":["aud"]`)
	assertEqual(t, g.expect(200, r).Upstream.Get("X-Credential-Identifier"), "api")
	g.prepare = func(x *pdk.Exchange) { x.View = pdktest.NewView() } // the consumer is deleted
	g.expect(403, r)
}

func TestACLGroups(t *testing.T) {
	p := newProvider(t)
	g := p.gateway(`"authenticated_groups_claim":["scope"]`)
	g.chain = append(g.chain, pdktest.Build(t, pdktest.Options{Plugin: acl.Plugin, Config: `{"allow":["email"]}`}))
	assertEqual(t, g.expect(200, alice).Upstream.Get("X-Authenticated-Groups"), "openid, email")
	g.expect(403, bearer(p.token(object{"scope": "openid"})))
}

func TestHeaders(t *testing.T) {
	p := newProvider(t)
	p.opaque = true
	p.accessClaims = object{"list": []any{"a", 1}, "user": object{"name": "Zoë"}, "bad": "a\r\nX-Admin: 1"}
	for _, side := range []string{"upstream", "downstream"} {
		config := `"@_headers_claims":["list","user","bad","email"],"@_headers_names":["List","User","Bad","Email"],"@_headers":[{"header":"Name","path":["user","name"]}]`
		for name := range strings.FieldsSeq("access_token id_token id_token_jwk refresh_token introspection user_info session_id") {
			config += `,"@_` + name + `_header":"` + name + `"`
		}
		send := func(config string, request pdktest.Request) func(string) string {
			r := p.gateway(sessionsForAll+strings.ReplaceAll(config, "@", side)).expect(200, request)
			if side == "upstream" {
				return r.Upstream.Get
			}
			return r.Get
		}
		header := send(config, alice)
		decoded := func(name string) string { return string(must(base64.StdEncoding.DecodeString(header(name)))) }
		assertEqual(t, [...]string{header("List"), decoded("User"), header("Bad"), header("Email"), header("Name")},
			[...]string{"a, 1", `{"name":"Zoë"}`, "", "alice@example.test", "Zoë"})
		assertContains(t, decoded("id_token_jwk"), p.key.KeyID)
		assertContains(t, decoded("introspection"), `"active":true`)
		assertContains(t, decoded("user_info"), `"email"`)
		_, refreshes := p.singleUse[header("refresh_token")]
		assertEqual(t, refreshes && p.active[header("access_token")] != nil && len(header("session_id")) == 32, true)
		header = send(`"@_access_token_jwk_header":"access_token"`, bearer(header("id_token")))
		assertContains(t, decoded("access_token"), p.key.KeyID)
	}
}

func TestClientCannotSendIdentityHeaders(t *testing.T) {
	p := newProvider(t, testEntities(t)...)
	g := p.gateway(`"anonymous":"guest","run_on_preflight":false,"upstream_headers":[{"header":"X-Role","path":["missing"]}],` +
		`"upstream_id_token_header":"id_token","upstream_session_id_header":"Sid","session_request_headers":["subject"]`)
	for _, r := range []pdktest.Request{bearer(p.token(nil)), bearer("invalid"), {Method: "OPTIONS"}} {
		for name := range strings.FieldsSeq("X-Role x_role Id-Token Sid Session-Subject X-Consumer-ID X_Consumer_Username X-Consumer-Custom-ID " +
			"X-Consumer-Groups X-Authenticated-Groups X-Credential-Identifier X-Anonymous-Consumer") {
			r.Header = append(r.Header, [2]string{name, "forged"}, [2]string{name, "forged"})
		}
		if sent := fmt.Sprint(g.expect(200, r).Upstream); strings.Contains(sent, "forged") {
			t.Errorf("the upstream got %s", sent)
		}
	}
}

func TestErrorResponses(t *testing.T) {
	p := newProvider(t)
	g := p.gateway(`"roles_required":["a"],"unauthorized_error_message":"Who","forbidden_error_message":"No","display_errors":true,"expose_error_code":false`)
	assertEqual(t, g.expect(403, alice).Body, `{"message":"No (required roles not found)"}`)
	r := g.expect(401, bearer("x"))
	assertEqual(t, r.Body+r.Get("WWW-Authenticate"), `{"message":"Who (token not active)"}Bearer realm="127.0.0.1"`)
	g.expect(401, get("/", "X-Requested-With", "XMLHttpRequest"))
	g = p.gateway(`"roles_required":["a"],"unauthorized_redirect_uri":["$IDP/401"],"forbidden_redirect_uri":["$IDP/403"]`)
	assertEqual(t, g.expect(302, bearer("x")).Get("Location"), p.URL+"/401")
	assertEqual(t, g.expect(302, alice).Get("Location"), p.URL+"/403")
}

func TestTokensOfTheOAuth2Plugin(t *testing.T) {
	ref := object{"id": aliceID}
	token := func(text string, service any) pdktest.Entity {
		return pdktest.NewEntity(t, oauth2.Tokens, object{
			"credential": ref, "service": service, "access_token": text, "scope": "a", "expires_in": 60, "created_at": pdktest.Start.Unix(),
		})
	}
	application := pdktest.Entity{Def: oauth2.Credentials, Value: &oauth2.Credential{ID: aliceID, Consumer: &entity.Ref{ID: aliceID}}}
	p := newProvider(t, append(testEntities(t), application, token("global", nil), token("elsewhere", ref))...)
	g := p.gateway(`"auth_methods":["kong_oauth2"],"scopes_required":["a"]`)
	assertEqual(t, g.expect(200, bearer("global")).Upstream.Get("X-Consumer-Username"), "alice")
	assertContains(t, p.gateway(``).expect(403, bearer("global")).Exchange.Ending.Reason, "'kong_oauth2' cannot show", "list it in auth_methods")
	g.expect(401, bearer("elsewhere"))
	p.advanceClock(60)
	g.expect(401, bearer("global"))
	p.advanceClock(-60)
	g.prepare = func(x *pdk.Exchange) { x.View = pdktest.NewView(application) } // the token is deleted
	g.expect(401, bearer("global"))
}

func TestProxyCacheDoesNotShareSessions(t *testing.T) {
	p := newProvider(t)
	g := p.gateway(`"disable_session":["bearer"],"downstream_refresh_token_header":"r"`)
	g.chain = append(g.chain, pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory"}`}))
	first := g.expect(200, alice)
	assertContains(t, first.Get("Set-Cookie"), "session=")
	r := g.expect(200, get("/", "Authorization", first.Upstream.Get("Authorization")))
	assertEqual(t, r.Get("X-Cache-Status")+r.Get("Set-Cookie")+r.Get("r"), "Hit")
}
