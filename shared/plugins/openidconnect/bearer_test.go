package openidconnect_test

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestBearerClaims(t *testing.T) {
	now := pdktest.Start.Unix()

	for _, test := range []struct {
		config string
		claims object
		status int
	}{
		{``, nil, 200},
		{`"issuer":"$IDP/.well-known/openid-configuration?appid=1"`, nil, 200},
		{`"issuer":"$IDP/"`, nil, 200},
		{`"issuer":"$IDP/none","using_pseudo_issuer":true,"jwks_endpoint":"$IDP/jwks","issuers_allowed":["$IDP"]`, nil, 200},
		{``, object{"iss": "other"}, 401},
		{``, object{"iss": nil}, 401},
		{`"verify_claims":null`, object{"iss": "other"}, 401},
		{`"verify_claims":false`, object{"iss": "other"}, 200},
		{`"verify_claims":false,"issuers_allowed":["other"]`, nil, 401},
		{`"issuers_allowed":["other"]`, object{"iss": "other"}, 200},
		{``, object{"exp": now}, 401},
		{``, object{"exp": 0}, 401},
		{``, object{"exp": nil}, 401},
		{``, object{"nbf": "soon"}, 401},
		{``, object{"iat": now + 3600}, 401},
		{`"leeway":10`, object{"exp": now - 5, "nbf": now + 5}, 200},
		{`"max_age":60`, object{"auth_time": now - 61}, 401},
		{`"max_age":60`, object{"auth_time": now - 59}, 200},
		{`"audience_required":["api"]`, object{"aud": []string{"x", "api"}}, 200},
		{`"audience_required":["api"]`, object{"aud": "api2"}, 403},
		{`"audience_required":["app"],"audience_claim":["azp"]`, object{"azp": "app"}, 200},
		{`"scopes_required":["email admin"]`, nil, 403},
		{`"scopes_required":["admin","email openid"]`, nil, 200},
		{`"scopes_required":[" "]`, nil, 403},
		{`"scopes_required":["a"],"scopes_claim":["scp"]`, object{"scp": []string{"a"}}, 200},
		{`"groups_required":["Domain Admins"]`, object{"groups": []string{"Domain Admins"}}, 200},
		{`"groups_required":["Admins"]`, object{"groups": []string{"Not Admins"}}, 403},
		{`"groups_required":["a"],"groups_claim":["https://a.test/g"]`, object{"https://a.test/g": "a"}, 200},
		{`"roles_required":["a"],"roles_claim":["realm_access","roles"]`, object{"realm_access": object{"roles": []string{"a"}}}, 200},
		{`"roles_required":["a"],"roles_claim":["realm_access","roles"]`, object{"realm_access": `{"roles":["a"]}`}, 403},
		{`"claims_forbidden":["nonce"]`, object{"nonce": "n"}, 403},
		{`"domains":["a.test"]`, object{"hd": "a.test"}, 200},
		{`"domains":["a.test"]`, nil, 403},
		{`"jwt_session_cookie":"c"`, object{"sid": "1"}, 200},
		{`"jwt_session_cookie":"c","jwt_session_claim":"s"`, object{"sid": "1", "s": "2"}, 401},
		{`"auth_methods":["password"]`, nil, 401},
	} {
		t.Run(fmt.Sprint(test.config, test.claims), func(t *testing.T) {
			p := newProvider(t)
			g, r := p.gateway(test.config), bearer(p.token(test.claims), "Cookie", "c=1")
			g.expect(test.status, r)
			g.expect(test.status, r) // the second request is served from the cache
		})
	}
}

func TestSignatures(t *testing.T) {
	p := newProvider(t)
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(p.key.Public().Key))})
	foreign := sign(gojwt.SigningMethodES256, newKey().Key, p.key.KeyID, p.claims(nil))
	none := sign(gojwt.SigningMethodNone, gojwt.UnsafeAllowNoneSignatureType, p.key.KeyID, p.claims(nil))
	confused := sign(gojwt.SigningMethodHS256, public, p.key.KeyID, p.claims(nil))
	for _, config := range []string{``, `"enable_hs_signatures":true`, `"verify_signature":null`} {
		for _, token := range []string{foreign, none, confused, "a.b.c", strings.Repeat("a", 40_000)} {
			r := p.gateway(config).expect(401, bearer(token))
			assertEqual(t, r.Body+r.Get("WWW-Authenticate"), `{"message":"Unauthorized"}Bearer realm="127.0.0.1", error="invalid_token"`)
		}
	}
	shared := bearer(sign(gojwt.SigningMethodHS256, []byte(clientSecret), "oct", p.claims(nil)))
	p.gateway(``).expect(401, shared)
	p.gateway(`"enable_hs_signatures":true`).expect(200, shared)
	p.gateway(`"verify_signature":false`).expect(200, bearer(foreign))
	p.gateway(`"verify_signature":false`).expect(401, bearer(none))

	other := newProvider(t)
	p.gateway(`"jwks_endpoint":"`+other.URL+`/jwks"`).expect(401, alice)
	p.gateway(`"jwks_endpoint":"`+other.URL+`/jwks","ignore_signature":["password"]`).expect(200, alice)
	g := p.gateway(`"extra_jwks_uris":["$IDP/broken","` + other.URL + `/jwks"],"issuers_allowed":["$IDP","` + other.URL + `"]`)
	g.expect(200, bearer(other.token(nil)))
	g.expect(200, bearer(p.token(nil)))
}

func TestTimesAreCheckedOnEveryRequest(t *testing.T) {
	p := newProvider(t)
	g, r := p.gateway(``), bearer(p.token(object{"nbf": p.now.Unix() + 100}))
	for _, status := range []int{401, 200, 200, 401} {
		g.expect(status, r)
		p.advanceClock(100)
	}
}

func TestKeyRotation(t *testing.T) {
	p := newProvider(t)
	g, old := p.gateway(`"cache_ttl":100`), bearer(p.token(nil))
	g.expect(200, old)
	p.key = newKey()
	current := bearer(p.token(nil))
	g.expect(200, current)
	g.expect(401, old)
	for fetches := 2; fetches <= 3; fetches++ {
		for range 20 {
			g.expect(401, bearer(sign(gojwt.SigningMethodES256, p.key.Key, rand.Text(), p.claims(nil))))
		}
		p.expectCalls("/jwks", fetches)
		p.advanceClock(30)
	}
	// A key that the provider has removed must be rejected after cache_ttl, even if all requests use
	// cached tokens.
	g.expect(200, current)
	p.key = newKey()
	p.advanceClock(100)
	testkit.WaitFor(t, "the token of a withdrawn key to be rejected", func() bool { return g.do(current).Status == 401 })
}

func TestConfigChangeAppliesToCachedTokens(t *testing.T) {
	p := newProvider(t)
	g, r := p.gateway(`"enable_hs_signatures":true`), bearer(sign(gojwt.SigningMethodHS256, []byte(clientSecret), "", p.claims(nil)))
	g.expect(200, r)
	rotated := p.config(`"enable_hs_signatures":true,"client_secret":["new-` + clientSecret + `"]`)
	assertEqual(t, pdktest.Build(t, pdktest.Options{Plugin: openidconnect.Plugin, Config: rotated, Node: g.Env.Node}).Do(r).Status, 401)
}

func TestProviderOutage(t *testing.T) {
	p := newProvider(t)
	warm, cold := p.gateway(``), p.gateway(``)
	warm.expect(200, bearer(p.token(nil)))
	p.editUnderLock(func() { p.down = true })
	p.advanceClock(7200)
	warm.expect(401, bearer(sign(gojwt.SigningMethodES256, p.key.Key, "new", p.claims(nil))))
	warm.expect(200, bearer(p.token(nil)))
	for _, r := range []pdktest.Request{bearer(p.token(nil)), bearer("opaque"), alice, home} {
		cold.expect(503, r)
	}
	assertEqual(t, p.gateway(`"unexpected_redirect_uri":["$IDP/oops"]`).expect(302, alice).Get("Location"), p.URL+"/oops")
	p.editUnderLock(func() { p.down = false })
	p.advanceClock(20)
	cold.expect(200, bearer(p.token(nil)))

	p.editUnderLock(func() { p.hanging = true })
	p.gateway(`"timeout":20`).expect(503, bearer(p.token(nil)))
	p.gateway(`"timeout":20,"token_endpoint":"$IDP/token"`).expect(503, alice)
}

func TestCredentialLocations(t *testing.T) {
	p := newProvider(t)
	token := p.token(nil)
	for _, test := range []struct {
		config  string
		request pdktest.Request
		secret  string
	}{
		{``, bearer(token), token},
		{``, get("/", "X-Access-Token", token), token},
		{``, get("/?access_token=" + token), token},
		{``, post("/", "a=b&access_token="+token), token},
		{`"bearer_token_header_name":"t"`, get("/", "T", "bearer "+token), token},
		{`"bearer_token_param_type":["cookie"],"bearer_token_cookie_name":"t"`, get("/", "Cookie", "a=b; t="+token), token},
		{``, alice, "Basic"},
		{``, post("/", "username=alice&password=pass+word"), "password"},
		{``, basic("machine:machine-secret"), "Basic"},
		{``, get("/?client_id=m&client_secret=machine-secret"), "machine-secret"},
	} {
		for _, hide := range []bool{true, false} {
			r := p.gateway(fmt.Sprintf(`"upstream_access_token_header":null,"hide_credentials":%v,%s`, hide, test.config)).expect(200, test.request)
			assertEqual(t, strings.Contains(fmt.Sprint(r.Upstream), test.secret), !hide)
		}
		p.gateway(`"bearer_token_param_type":[],"password_param_type":[],"client_credentials_param_type":[]`).expect(302, test.request)
	}
}

func TestCertificateBoundTokens(t *testing.T) {
	p := newProvider(t)
	sum := sha256.Sum256([]byte("mine"))
	bound := bearer(p.token(object{"cnf": object{"x5t#S256": base64.RawURLEncoding.EncodeToString(sum[:])}}))
	for _, method := range []string{"bearer", "introspection"} {
		for mode, unbound := range map[string]int{"strict": 401, "optional": 200} {
			g, cookies := p.gateway(`"auth_methods":["session","`+method+`"],"proof_of_possession_mtls":"`+mode+`"`), cookieJar{}
			g.expect(401, bound)
			certificate := &x509.Certificate{Raw: []byte("mine")}
			g.prepare = func(x *pdk.Exchange) { x.Request.ClientChain = []*x509.Certificate{certificate} }
			g.expect(unbound, bearer(p.token(nil)))
			g.withCookies(cookies).expect(200, bound)
			g.withCookies(cookies).expect(200, home)
			certificate.Raw = []byte("another")
			g.expect(401, bound)
			g.withCookies(cookies).expect(401, home)
			assertEqual(t, len(cookies), 0)
		}
	}
	p.gateway(`"proof_of_possession_mtls":"strict","proof_of_possession_auth_methods_validation":false`).expect(200, alice)
}

// cachedTokenSender returns a function that sends one request per call, cycling through 1,000 cached
// tokens. Each request also has ten other headers.
func cachedTokenSender(t testing.TB, config string) func() {
	p := newProvider(t, testEntities(t)...)
	g := p.gateway(`"audience_required":["api"],` + config)
	var values []string
	for range 1000 {
		r := bearer(p.token(object{"tier": "gold", "padding": strings.Repeat("x", 400)}))
		g.expect(200, r)
		values = append(values, r.Header[0][1])
	}
	others := strings.Fields("Accept Accept-Encoding Accept-Language Cookie Origin Referer Sec-Fetch-Dest Sec-Fetch-Mode Priority User-Agent")
	x, next := new(pdk.Exchange), 0
	return func() {
		x.Reset()
		x.View, x.Start = p.plane, p.now
		for _, name := range others {
			x.Request.Header.Add(name, "a=b")
		}
		next++
		x.Request.Header.Add("Authorization", values[next%len(values)])
		if g.Phases.Access(x) != nil || g.Phases.HeaderFilter(x) != nil || x.Credential.ID != "alice" {
			t.Fatal("not authenticated")
		}
	}
}

var reuseConfigs = map[string]string{
	"bearer":                   `"auth_methods":["bearer"]`,
	"all methods and mappings": `"consumer_claim":["sub"],"consumer_groups_claim":["tier"],"upstream_headers":[{"header":"X-User","path":["sub"]}]`,
}

func TestReusedTokenDoesNotAllocate(t *testing.T) {
	for _, config := range reuseConfigs {
		assertEqual(t, testing.AllocsPerRun(1000, cachedTokenSender(t, config)), 0)
	}
}

func BenchmarkReusedToken(b *testing.B) {
	for name, config := range reuseConfigs {
		b.Run(name, func(b *testing.B) {
			send := cachedTokenSender(b, config)
			for b.Loop() {
				send()
			}
		})
	}
}

func FuzzCredentials(f *testing.F) {
	g := newProvider(f).gateway(`"auth_methods":["bearer","session","authorization_code"],"session_remember":true`)
	f.Add("e30.e30.", "session=0~AQ.0~AQ; authorization=s~", "code=a&state=b")
	f.Add("", "remember=~", "access_token=%00")
	f.Fuzz(func(t *testing.T, token, cookie, query string) {
		x := g.NewExchange(get("/?"+query, "Authorization", "Bearer "+token, "Cookie", cookie))
		if err := g.Phases.Access(x); err != nil || !x.Exited() {
			t.Errorf("not refused: %v", err)
		}
	})
}

func TestForbiddenClaimsFailClosed(t *testing.T) {
	const forbid, broken = `"claims_forbidden":["guest"]`, `"introspection_endpoint":"$IDP/jwks"`
	p := newProvider(t)
	p.opaque = true
	p.gateway(forbid).expect(200, alice)
	p.gateway(forbid+`,"auth_methods":["userinfo"]`).expect(200, bearer(p.token(nil)))
	p.editUnderLock(func() { p.accessClaims = object{"guest": true} })
	p.gateway(forbid).expect(403, alice)
	p.gateway(broken).expect(200, alice)
	p.gateway(forbid+","+broken).expect(403, alice)
}
