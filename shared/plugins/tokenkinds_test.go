package plugins_test

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/aimcpoauth2"
	"github.com/sluice-gateway/sluice/shared/plugins/jwtsigner"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2introspection"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect"
)

// tokenVerdict says which configs admit a token.
type tokenVerdict int

const (
	admittedAlways      tokenVerdict = iota
	admittedByDefault                // unless require_access_token is set
	admittedBySignature              // likewise, and unless it is introspected
	admittedNever
)

// providerToken has the members by which a provider's kinds of token differ. An opaque token has no claims.
// A token without a reply cannot be introspected.
type providerToken struct {
	name                       string
	verdict                    tokenVerdict
	prefix, typ, claims, reply string
}

var providerTokens = []providerToken{
	// oauth2/introspector.go
	{name: "Hydra access", reply: `"token_type":"Bearer","token_use":"access_token","scope":"offline"`},
	{name: "Hydra refresh", verdict: admittedNever, reply: `"token_type":"Bearer","token_use":"refresh_token","scope":"offline"`},
	// RefreshTokenCreator.java and IdToken.java
	{name: "UAA access", claims: `"zid":"uaa","client_id":"app","scope":["openid"]`},
	{name: "UAA refresh", verdict: admittedNever, claims: `"zid":"uaa","client_id":"app","granted_scopes":["openid"]`},
	{name: "UAA ID", verdict: admittedBySignature, claims: `"zid":"uaa","client_id":"app","scope":["openid"],"previous_logon_time":1`},
	// TokenUtil.java
	{name: "Keycloak access", claims: `"typ":"Bearer","nonce":"n","aud":"app","azp":"app"`, reply: `"typ":"Bearer","nonce":"n"`},
	{name: "Keycloak DPoP", claims: `"typ":"DPoP"`, reply: `"typ":"DPoP"`},
	{name: "Keycloak ID", verdict: admittedBySignature, claims: `"typ":"ID"`, reply: `"typ":"ID"`},
	{name: "Keycloak refresh", verdict: admittedNever, claims: `"typ":"Refresh","scope":"openid"`, reply: `"typ":"Refresh"`},
	{name: "Keycloak offline", verdict: admittedNever, claims: `"typ":"Offline","scope":"openid"`, reply: `"typ":"Offline"`},
	{name: "Keycloak cookie", verdict: admittedNever, claims: `"typ":"Serialized-ID"`},
	{name: "Keycloak logout", verdict: admittedNever, claims: `"typ":"Logout"`},
	// server/introspectionhandler.go. Dex's access tokens are ID tokens.
	{name: "Dex access", claims: `"at_hash":"h","nonce":"n","aud":"app"`, reply: `"token_type":"Bearer","token_use":"access_token"`},
	{name: "Dex refresh", verdict: admittedNever, reply: `"token_type":"Bearer","token_use":"refresh_token"`},
	// lib/actions/introspection.js, in an early version and a recent one
	{name: "early node-oidc-provider access", reply: `"token_type":"access_token"`},
	{name: "early node-oidc-provider client", reply: `"token_type":"client_credentials"`},
	{name: "early node-oidc-provider refresh", verdict: admittedNever, reply: `"token_type":"refresh_token"`},
	{name: "node-oidc-provider access", reply: `"token_type":"Bearer","client_id":"app","scope":"openid offline_access"`},
	{name: "node-oidc-provider refresh", verdict: admittedByDefault, reply: `"client_id":"app","scope":"openid offline_access"`},
	// OAuth2TokenIntrospectionAuthenticationProvider.java
	{name: "Spring access", claims: `"aud":"app","scope":["read"]`, reply: `"token_type":"Bearer","aud":["app"],"client_id":"app"`},
	{name: "Spring ID", verdict: admittedBySignature, claims: `"aud":"app","azp":"app"`, reply: `"aud":["app"],"azp":"app","client_id":"app"`},
	{name: "Spring refresh", verdict: admittedByDefault, reply: `"client_id":"app"`},
	// fosite's introspection response, and Authelia's prefixes
	{name: "Authelia access", prefix: "authelia_at_", reply: `"client_id":"app","scope":"openid"`},
	{name: "Authelia refresh", verdict: admittedNever, prefix: "authelia_rt_", reply: `"client_id":"app","scope":"openid"`},
	{name: "Authelia refresh without its prefix", verdict: admittedByDefault, reply: `"client_id":"app","scope":"openid"`},
	// views/introspection.py responds with the claims of the ID token.
	{name: "authentik access", claims: `"nonce":"n","aud":"app","azp":"app"`, reply: `"nonce":"n","at_hash":"h","scope":"openid"`},
	{name: "authentik refresh", verdict: admittedByDefault, reply: `"nonce":"n","at_hash":"h","scope":"openid"`},
	// services/oauth2_provider/token.go
	{name: "Gitea access", claims: `"gnt":7,"tt":0`, reply: `"scope":"openid"`},
	{name: "Gitea refresh", verdict: admittedNever, claims: `"gnt":7,"tt":1`, reply: `"scope":"openid"`},
	// jwt_service.go
	{name: "Pocket ID access", claims: `"aud":"app","type":"oauth-access-token"`},
	{name: "Pocket ID ID", verdict: admittedBySignature, claims: `"aud":"app","type":"id-token"`},
	{name: "Pocket ID refresh", verdict: admittedNever, claims: `"aud":"app","type":"refresh-token"`},
	{name: "Zitadel access", reply: `"token_type":"Bearer","scope":"openid","aud":["app"],"client_id":"app","auth_time":1`},
	// Tokens and responses that users of the providers have published
	{name: "Okta access", claims: `"jti":"AT.1","cid":"app","scp":["openid"],"auth_time":1`},
	{name: "Okta ID", verdict: admittedBySignature, claims: `"jti":"ID.1","aud":"app","at_hash":"h"`},
	{name: "Cognito access", claims: `"token_use":"access"`},
	{name: "Cognito ID", verdict: admittedBySignature, claims: `"token_use":"id","aud":"app"`},
	{name: "Entra user", claims: `"aud":"app","azp":"app","azpacr":"0","scp":"read"`},
	{name: "Entra application", claims: `"aud":"app","azp":"app","azpacr":"1"`},
	{name: "Entra v1 application", claims: `"appid":"app"`},
	{name: "PingFederate access", reply: `"token_type":"urn:pingidentity.com:oauth2:validated_token"`},
	{name: "PingAM ID", verdict: admittedBySignature, claims: `"tokenName":"id_token","tokenType":"JWTToken"`},
	// Standards and variations
	{name: "RFC 9068", typ: "application/at+JWT", claims: `"nonce":"n"`, reply: `"client_id":"app"`},
	{name: "RFC 9449", verdict: admittedNever, typ: "at+jwt", claims: `"cnf":{"jkt":"k"}`, reply: `"token_type":"DPoP"`},
	{name: "RFC 9449, opaque", verdict: admittedNever, reply: `"token_type":"DPoP","cnf":{"jkt":"k"}`},
	{name: "RFC 8705", typ: "at+jwt", claims: `"cnf":{"x5t#S256":"c"}`, reply: `"token_type":"Bearer"`},
	{name: "minimal access", verdict: admittedByDefault, claims: `"aud":"app"`, reply: `"aud":"app","client_id":"app"`},
	{name: "scope only in the reply", verdict: admittedByDefault, claims: `"jti":"1"`, reply: `"scope":"openid"`},
	{name: "logout type", verdict: admittedNever, typ: "logout+jwt", claims: `"sid":"s"`},
	{name: "logout event", verdict: admittedNever, claims: `"events":{"http://schemas.openid.net/event/backchannel-logout":{}}`},
	{name: "ID called Bearer", verdict: admittedBySignature, claims: `"at_hash":"h"`, reply: `"token_type":"Bearer"`},
	{name: "ID by jti", verdict: admittedNever, reply: `"token_type":"Bearer","jti":"ID.1"`},
	{name: "ID by nonce", verdict: admittedNever, reply: `"nonce":"n"`},
	{name: "ID by type", verdict: admittedNever, reply: `"token_type":"id_token","scope":"openid"`},
	{name: "refresh URN", verdict: admittedNever, reply: `"token_type":"urn:ietf:params:oauth:token-type:refresh_token"`},
	{name: "contradiction", verdict: admittedNever, reply: `"token_use":"access_token","typ":"Refresh"`},
	{name: "code", verdict: admittedNever, reply: `"token_usage":"authorization_code"`},
}

// tokenProvider issues providerTokens to the subject alice.
type tokenProvider struct {
	url     string
	key     ed25519.PrivateKey
	replies sync.Map
	// dropsReused makes it close a connection when its second request arrives. clients holds their addresses.
	dropsReused atomic.Bool
	clients     sync.Map
}

func newTokenProvider(t *testing.T) *tokenProvider {
	p := &tokenProvider{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, reused := p.clients.LoadOrStore(r.RemoteAddr, true); reused && p.dropsReused.Load() {
			p.clients.Delete(r.RemoteAddr)
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "application/json")
		if reply, ok := p.replies.Load(r.FormValue("token")); ok {
			_, _ = fmt.Fprint(w, reply)
			return
		}
		const metadataAndKeys = `{"issuer":%[1]q,"jwks_uri":%[1]q,"introspection_endpoint":%[1]q,"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`
		_, _ = fmt.Fprintf(w, metadataAndKeys, "http://"+r.Host, base64.RawURLEncoding.EncodeToString(p.key[ed25519.SeedSize:]))
	}))
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *tokenProvider) issue(token providerToken) pdktest.Request {
	encode := base64.RawURLEncoding.EncodeToString
	common := fmt.Sprintf(`"iss":%q,"sub":"alice","exp":99999999999,"name":%q`, p.url, token.name)
	text := token.prefix + encode([]byte(token.name))
	if token.claims != "" {
		text = encode(fmt.Appendf(nil, `{"alg":"EdDSA","typ":%q}`, cmp.Or(token.typ, "JWT"))) + "." + encode([]byte("{"+common+","+token.claims+"}"))
		text += "." + encode(ed25519.Sign(p.key, []byte(text)))
	}
	p.replies.Store(text, `{"active":true,`+common+","+token.reply+"}")
	return pdktest.Request{Header: [][2]string{{"Authorization", "Bearer " + text}}}
}

func (p *tokenProvider) build(t *testing.T, plugin *pdk.Plugin, members string) *pdktest.Plugin {
	t.Helper()
	return pdktest.Build(t, pdktest.Options{Plugin: plugin, Config: "{" + strings.ReplaceAll(members, "$URL", p.url) + "}"})
}

const (
	oidcMembers          = `"issuer":"$URL","client_id":["app"],"client_secret":["s"],"audience_claim":["sub"],"audience_required":["alice"]`
	introspectionMembers = `"introspection_url":"$URL","authorization_value":"a"`
	mcpMembers           = `"resource":"http://mcp.test","authorization_servers":["$URL"]`
	relaxedMCPMembers    = mcpMembers + `,"insecure_relaxed_audience_validation":true`
)

// tokenCheckers lists each way in which a plugin checks a token.
var tokenCheckers = []struct {
	plugin                            *pdk.Plugin
	members                           string
	introspectsOpaque, introspectsJWT bool
}{
	{openidconnect.Plugin, oidcMembers, true, false},
	{openidconnect.Plugin, oidcMembers + `,"introspect_jwt_tokens":true`, true, true},
	{openidconnect.Plugin, oidcMembers + `,"auth_methods":["introspection"]`, true, true},
	{oauth2introspection.Plugin, introspectionMembers, true, true},
	{aimcpoauth2.Plugin, relaxedMCPMembers, false, false},
	{aimcpoauth2.Plugin, relaxedMCPMembers + `,"introspection_endpoint":"$URL"`, true, true},
	{
		jwtsigner.Plugin,
		`"access_token_jwks_uri":"$URL","access_token_introspection_endpoint":"$URL","access_token_signing":false,"channel_token_optional":true`,
		true, false,
	},
}

func (token *providerToken) wantStatus(introspected, strict bool) int {
	markedOnlyInReply := token.name == "Dex access" || token.name == "authentik access"
	switch {
	case token.verdict == admittedNever,
		token.verdict == admittedBySignature && introspected,
		strict && token.verdict != admittedAlways,
		strict && markedOnlyInReply && !introspected:
		return http.StatusUnauthorized
	}
	return http.StatusOK
}

func TestEveryTokenPluginWithEveryKindOfToken(t *testing.T) {
	t.Parallel()
	provider := newTokenProvider(t)
	for _, strict := range []string{"", `,"require_access_token":true`} {
		for _, c := range tokenCheckers {
			p := provider.build(t, c.plugin, c.members+strict)
			for _, token := range providerTokens {
				opaque := token.claims == ""
				introspected := opaque || c.introspectsJWT
				canIntrospect := c.introspectsOpaque && token.reply != ""
				if introspected && !canIntrospect {
					continue
				}
				want := token.wantStatus(introspected, strict != "")
				for _, attempt := range []string{"first", "cached"} {
					if got := p.Do(provider.issue(token)).Status; got != want {
						t.Errorf("%s, %s: got %d, want %d from %s with %s", token.name, attempt, got, want, p.Name, c.members+strict)
					}
				}
			}
		}
	}
}

// A provider may close an idle connection just as a call is sent on it.
func TestTokenPluginsRepeatACallOnAClosedConnection(t *testing.T) {
	t.Parallel()
	provider := newTokenProvider(t)
	provider.dropsReused.Store(true)
	for _, c := range tokenCheckers {
		if !c.introspectsOpaque {
			continue
		}
		p := provider.build(t, c.plugin, c.members)
		for _, name := range []string{"first", "second", "third"} {
			if got := p.Do(provider.issue(providerToken{name: name, reply: `"token_type":"Bearer"`})).Status; got != http.StatusOK {
				t.Errorf("%s, %s token: got %d, want 200", p.Name, name, got)
			}
		}
	}
}

func TestHintAdmitsIDTokens(t *testing.T) {
	t.Parallel()
	provider := newTokenProvider(t)
	hints := map[*pdk.Plugin]string{
		openidconnect.Plugin:       `,"introspection_hint":"id_token"`,
		oauth2introspection.Plugin: `,"token_type_hint":"id_token"`,
		aimcpoauth2.Plugin:         `,"args":{"token_type_hint":"id_token"}`,
		jwtsigner.Plugin:           `,"access_token_introspection_hint":"id_token"`,
	}
	for _, c := range tokenCheckers {
		if !c.introspectsOpaque {
			continue
		}
		p := provider.build(t, c.plugin, c.members+hints[c.plugin])
		for use, want := range map[string]int{"id_token": 200, "refresh_token": 401} {
			if got := p.Do(provider.issue(providerToken{name: use, reply: `"token_use":"` + use + `"`})).Status; got != want {
				t.Errorf("%s, %s: got %d, want %d", p.Name, use, got, want)
			}
		}
	}
}

func TestMCPAudiences(t *testing.T) {
	t.Parallel()
	const guid = `"00000000-0000-4000-8000-00000000000a"`
	provider := newTokenProvider(t)
	p := provider.build(t, aimcpoauth2.Plugin, mcpMembers+`,"extra_audiences":[`+guid+`]`)
	for claims, want := range map[string]int{
		`"scp":"read","aud":` + guid:            200,
		`"azpacr":"1","aud":["a",` + guid + `]`: 200,
		`"aud":"http://mcp.test"`:               200,
		`"scp":"read","aud":"other"`:            401,
		`"scp":"read"`:                          401,
		`"roles":["a"],"aud":` + guid:           401, // an ID token of the same application
	} {
		if got := p.Do(provider.issue(providerToken{claims: claims})).Status; got != want {
			t.Errorf("%s: got %d, want %d", claims, got, want)
		}
	}
}
