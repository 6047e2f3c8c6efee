package openidconnect_test

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

const everyMethod = `"auth_methods":["password","client_credentials","authorization_code","bearer","introspection","userinfo",` +
	`"kong_oauth2","refresh_token","session"]`

// providerClaims returns the claims with which providers describe an access token of a client, by their documentation.
func providerClaims(client string) map[string]object {
	const graph = "00000003-0000-0000-c000-000000000000"
	return map[string]object{
		"Keycloak":              {"aud": "account", "azp": client},
		"Keycloak with mapper":  {"aud": []string{"account", client}, "azp": "frontend"},
		"Entra ID v1":           {"aud": graph, "appid": client},
		"Entra ID v1, own API":  {"aud": "api://" + client, "appid": "frontend"},
		"Entra ID v2":           {"aud": client, "azp": "frontend"},
		"Okta":                  {"aud": "api://default", "cid": client},
		"Cognito":               {"aud": nil, "client_id": client},
		"Auth0":                 {"aud": []string{"https://orders.test", "https://tenant.test/userinfo"}, "azp": client},
		"Google":                {"aud": client, "azp": client},
		"RFC 7662 and RFC 9068": {"aud": "https://orders.test", "client_id": client},
	}
}

func TestTokensOfOtherApplications(t *testing.T) {
	for _, config := range []string{``, everyMethod, `"auth_methods":["bearer","introspection"]`, `"client_id":["first","app"]`} {
		for _, opaque := range []bool{false, true} {
			p := newProvider(t)
			p.opaque = opaque
			g := p.gateway(config)
			for client, want := range map[string]int{"app": 200, "other": 403, "other app": 403} {
				for name, claims := range providerClaims(client) {
					if claims["client_id"] == nil {
						claims["client_id"] = nil // removes the mock's
					}
					request := bearer(p.token(claims))
					for _, pass := range []string{"new", "cached"} {
						r := g.do(request)
						if r.Status != want {
							t.Errorf("%s: %s token of %s for %q, opaque %t: got %d, want %d", config, pass, name, client, opaque, r.Status, want)
						}
						if want == 403 {
							assertContains(t, r.Exchange.Ending.Reason, "another application", "audience_required")
						}
					}
				}
			}
		}
	}
}

func TestWaysToAcceptOtherApplications(t *testing.T) {
	p := newProvider(t)
	other := bearer(p.token(object{"client_id": "other", "tenant": "app"}))
	for _, config := range []string{`"audience_required":["api"]`, `"audience_claim":["tenant"]`, `"client_id":null`, `"verify_claims":false`} {
		p.gateway(config).expect(200, other)
	}
	p.gateway(``).expect(403, bearer(p.token(object{"client_id": nil, "aud": nil})))
}

func TestGrantsOfOtherApplications(t *testing.T) {
	for _, opaque := range []bool{false, true} {
		p := newProvider(t)
		p.opaque = opaque
		p.accessClaims = object{"client_id": nil}
		g := p.gateway(sessionsForAll)
		for _, own := range []string{"alice:pass word", "app:machine-secret"} {
			client := g.withCookies(cookieJar{})
			client.expect(200, basic(own))
			client.expect(200, home)
		}
		browser := g.withCookies(cookieJar{})
		browser.login(200, home)
		p.advanceClock(300)
		browser.expect(200, home) // with refreshed tokens

		g.expect(403, basic("machine:machine-secret"))
		p.editUnderLock(func() { p.accessClaims = object{"client_id": "partner", "aud": "app"} })
		g.expect(200, basic("partner:machine-secret"))
	}
}

func TestMethodsThatCannotShowTheApplication(t *testing.T) {
	p := newProvider(t)
	p.opaque = true
	p.metadata = object{"introspection_endpoint": nil}
	for method, request := range map[string]pdktest.Request{"userinfo": bearer(p.token(nil)), "client_credentials": basic("machine:machine-secret")} {
		for _, config := range []string{``, everyMethod} {
			assertContains(t, p.gateway(config).expect(403, request).Exchange.Ending.Reason, "'"+method+"' cannot show", "list it in auth_methods")
		}
		p.gateway(fmt.Sprintf(`"auth_methods":[%q]`, method)).expect(200, request)
	}
}

// Routes with the same client share sessions, and each judges the tokens in them.
func TestSessionOfAnotherApplication(t *testing.T) {
	p := newProvider(t)
	const secret = sessionsForAll + `"session_secret":"shared",`
	cookies := cookieJar{}
	open := p.gateway(secret + `"audience_required":["api"]`).withCookies(cookies)
	open.expect(200, bearer(p.token(object{"client_id": "other"})))
	open.expect(200, home)
	p.gateway(secret).withCookies(cookies).expect(403, home)
}
