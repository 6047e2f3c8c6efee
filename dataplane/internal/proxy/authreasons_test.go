package proxy_test

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// The reasons of the default configs for a request without credentials.
const (
	noKey   = "no API key in the request: expected header 'apikey' or query parameter 'apikey'"
	noToken = "no token in the request: expected header 'authorization' with the scheme Bearer or query parameter 'jwt'"
)

// misplaced is a secret that clients put in every wrong place.
const misplaced = "Zq7xK2mV9pLw4RtB8nYc3HdF"

type headerMap = map[string]string

// mistakesOf returns a valid request with one mistake each.
func mistakesOf(valid plugintest.Request) []plugintest.Request {
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	const hmac = `hmac username=%q, algorithm=%q, headers=%q, signature=%q`
	signature := base64.StdEncoding.EncodeToString([]byte(misplaced + "12345678"))
	values := []string{
		"", misplaced, misplaced + " " + misplaced, `"` + misplaced + `"`, strings.Repeat(misplaced+"é", 100),
		fmt.Sprintf(hmac, misplaced, "hmac-sha256", "x-nonce", signature),
		fmt.Sprintf(hmac, "alice", misplaced, "x-nonce", signature),
		fmt.Sprintf(hmac, "alice", "hmac-sha256", misplaced, signature),
		fmt.Sprintf(hmac, "alice", "hmac-sha256", "x-nonce", signature),
	}

	for _, scheme := range []string{"Bearer ", "Bearer Bearer ", "Basic ", "LDAP ", "hmac "} {
		for _, credential := range []string{
			misplaced, `"` + misplaced + `"`,
			base64.StdEncoding.EncodeToString([]byte(misplaced + ":" + misplaced)),
			base64.StdEncoding.EncodeToString([]byte("alice:" + misplaced + "\n")),
			encode(`{"alg":"`+misplaced+`"}`) + "." + encode(`{"iss":"alice"}`) + "." + misplaced,
			encode(`{"alg":"HS256"}`) + "." + encode(`{"iss":"alice"}`) + "." + misplaced,
			encode(`{"alg":"RS256"}`) + "." + encode(`{"iss":"a\n\u001b[2J"}`) + "." + misplaced,
		} {
			values = append(values, scheme+credential)
		}
	}

	list := []plugintest.Request{
		{},
		{Method: "OPTIONS", Headers: headerMap{"Origin": "https://a.test", "Access-Control-Request-Method": "GET"}},
		{Headers: headerMap{misplaced: misplaced, "X-Api-Key": misplaced, "Cookie": misplaced + "=" + misplaced}},
		{Path: "/?" + misplaced + "&api_key=" + misplaced},
		{Path: "/?apikey=" + misplaced + "&jwt=" + misplaced + "&access_token=" + misplaced},
	}
	for name := range valid.Headers {
		for _, value := range values {
			q := valid
			q.Headers = maps.Clone(valid.Headers)
			q.Headers[name] = value
			list = append(list, q)
		}
	}
	return list
}

// reasonFor sends a request as alice, and returns its reason, or "" if its status is below 400.
func (g *secureGateway) reasonFor(q plugintest.Request) (reason string, got userResult) {
	g.t.Helper()
	got = g.sendAs(plainHTTP, userRequest{Request: q, user: "alice"})
	if got.status < "400" {
		return "", got
	}
	reason = recordingGateway{g.gateway, g.recent}.await(requestlog.Query{ID: got.header.Get("X-Kong-Request-Id")}).Reason
	return reason, got
}

// Each refusal of a plugin that authenticates, or that only checks access, tells operators more than clients,
// and never a part of a secret.
func TestEveryRefusalHasAReasonWithoutSecrets(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		if p.Role != pdk.RoleAuthentication && (p.Role != pdk.RoleAuthorization || !p.OnlyRefuses) {
			continue
		}

		manifest := plugintest.Of(t, p.Name)
		for _, d := range manifest.DenialsOrDefault() {
			t.Run(path.Join(p.Name, "denial", d.Variant), func(t *testing.T) {
				if g.in(t).checkReasons(t, p.Name, d.Setup, []plugintest.Request{d.Denied}) == 0 {
					t.Error("the request was not refused")
				}
			})
		}

		for _, login := range manifest.Logins {
			peers := []plugintest.Response{login.Peer}
			if strings.Contains(string(login.Config), "$PEER") {
				inactive := plugintest.Response{Body: strings.Replace(login.Peer.Body, `"active": true`, `"active": false`, 1), Status: login.Peer.Status}
				quoting := plugintest.Response{Status: "400", Body: `{"error":"invalid_token","error_description":"` + misplaced + `"}`}
				peers = append(peers, inactive, quoting, plugintest.Response{Status: "500"})
			}
			t.Run(path.Join(p.Name, "login", login.Variant), func(t *testing.T) {
				for _, peer := range peers {
					login.Peer = peer
					g.in(t).checkReasons(t, p.Name, login.Setup, mistakesOf(login.Request))
				}
			})
		}
	}
}

// checkReasons sends requests to a setup, and returns how many it refused.
func (g *secureGateway) checkReasons(t *testing.T, plugin string, s plugintest.Setup, requests []plugintest.Request) (refused int) {
	g.serveShape(routeShapes[0], plainHTTP, g.start(t, plugin, &s), nil)
	for _, q := range requests {
		reason, got := g.reasonFor(q)
		if reason == "" {
			continue
		}
		refused++
		_, text, _ := strings.Cut(reason, ": ")
		isBare := text == "" || strings.HasPrefix(text, "responded with") || text == "no credentials"
		if isBare || strings.Contains(strings.ToLower(got.body), strings.ToLower(text)) {
			t.Errorf("%.200v: reason %q says no more than the response %s", q, reason, got.body)
		}
		if strings.ContainsFunc(reason, unicode.IsControl) || strings.Contains(reason, "%v") || len(reason) > 1024 {
			t.Errorf("%.200v: reason %q is not one short, formatted line", q, reason)
		}
		for _, form := range []string{misplaced, base64.StdEncoding.EncodeToString([]byte(misplaced))} {
			for i := range len(form) - 4 {
				if strings.Contains(reason, form[i:i+5]) {
					t.Errorf("%.200v: reason %q has a part of the secret", q, reason)
					break
				}
			}
		}
	}
	return refused
}

func TestReasonsOfCommonMistakes(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	provider := plugintest.Response{Body: fmt.Sprintf(
		`{"issuer":"https://idp.test","jwks_uri":"http://{{.Host}}/keys","keys":[{"kty":"OKP","crv":"Ed25519","kid":"k1","x":%q}]}`,
		base64.RawURLEncoding.EncodeToString(private[ed25519.SeedSize:]))}
	now := time.Now().Unix()

	sign := func(method gojwt.SigningMethod, key any, kid string, claims gojwt.MapClaims) string {
		token := gojwt.NewWithClaims(method, claims)
		token.Header["kid"] = kid
		text, err := token.SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}

	authorized := func(value string) plugintest.Request {
		return plugintest.Request{Headers: headerMap{"Authorization": value}}
	}
	shared := func(secret string, claims gojwt.MapClaims) plugintest.Request {
		return authorized("Bearer " + sign(gojwt.SigningMethodHS256, []byte(secret), "", claims))
	}
	issued := func(kid, issuer string, exp int64) plugintest.Request {
		return authorized("Bearer " + sign(gojwt.SigningMethodEdDSA, private, kid,
			gojwt.MapClaims{"iss": issuer, "exp": exp, "sub": "carol", "aud": "web", "scope": "read"}))
	}
	header := func(name, value string) plugintest.Request {
		return plugintest.Request{Headers: headerMap{name: value}}
	}
	signed := func(date time.Time, algorithm, names string) plugintest.Request {
		value := fmt.Sprintf(`hmac username="alice", algorithm=%q, headers=%q, signature="%s"`, algorithm, names, strings.Repeat("A", 43))
		return plugintest.Request{Headers: headerMap{"Date": date.UTC().Format(http.TimeFormat), "Authorization": value}}
	}

	const owner = `"consumer":{"id":"` + plugintest.ConsumerID + `"}`
	entities := map[string][]plugintest.JSON{
		"keyauth_credentials":   {`{"key":"valid",` + owner + `}`},
		"basicauth_credentials": {`{"username":"user","password":"pw",` + owner + `}`},
		"hmacauth_credentials":  {`{"username":"alice","secret":"s",` + owner + `}`},
		"oauth2_credentials":    {`{"name":"shop","client_id":"id","client_secret":"s",` + owner + `}`},
		"acls":                  {`{"group":"silver",` + owner + `}`},
		"jwt_secrets": {
			`{"key":"https://a.test/","secret":"c2VjcmV0",` + owner + `}`,
			`{"key":"https://idp.test","rsa_public_key":"PEM",` + owner + `}`,
		},
	}

	const (
		oidc      = `{"issuer":"http://$PEER","auth_methods":["bearer"],"bearer_token_param_type":["header"]%s}`
		signer    = `{"access_token_jwks_uri":"http://$PEER","access_token_signing":false,"channel_token_optional":true%s}`
		grants    = `{"enable_client_credentials":true}`
		issuer    = "https://idp.test"
		directory = `{"ldap_host":"127.0.0.1","ldap_port":"$LDAP_PORT","base_dn":"dc=a","attribute":"cn",%s}`
	)
	ldapUser := authorized(`LDAP {{base64 "alice:pw"}}`)
	valid := issued("k1", issuer, now+3600)

	for _, c := range []struct {
		plugin, config string
		request        plugintest.Request
		// want is the end of the reason. An ellipsis stands for any text.
		want string
	}{
		{"key-auth", "", header("X-Api-Key", "valid"), noKey + ", but got header 'X-Api-Key'"},
		{"key-auth", "", authorized("Bearer valid"), "but got header 'Authorization' with the scheme Bearer"},
		{"key-auth", `{"key_in_query":false}`, plugintest.Request{Path: "/?apikey=valid"}, "expected header 'apikey', but got query parameter 'apikey'"},
		{"key-auth", "", header("Apikey", `"valid"`), "unknown API key; the value is in quotes"},
		{"key-auth", "", header("Apikey", "Bearer valid"), "unknown API key; the value has the extra prefix Bearer"},
		{"key-auth", "", header("Apikey", plugintest.ConsumerID), "the value is the ID of a consumer, not a key"},
		{
			"key-auth",
			"",
			plugintest.Request{Method: "OPTIONS", Headers: headerMap{"Origin": "https://a.test", "Access-Control-Request-Method": "GET"}},
			"but got a CORS preflight…",
		},
		{"basic-auth", `{"hide_credentials":true}`, authorized("Basic user:pw"), "a value that is not base64 of username:password"},
		{"basic-auth", "", authorized(`Basic {{base64 "user:pw\n"}}`), "wrong password for 'user'; the password ends with a line break"},
		{"basic-auth", "", authorized(`Basic {{base64 "app:pw"}}`), "'app' is a consumer, but no basic-auth credential has that username"},
		{"jwt", "", authorized("a.b.c"), noToken + ", but got header 'Authorization' without a scheme"},
		{"jwt", "", authorized("Bearer opaque"), "expected 3 parts between dots, but got 1"},
		{
			"jwt", "", shared("x", gojwt.MapClaims{"iss": "https://a.test"}),
			"claim 'iss' is 'https://a.test', but no jwt credential has that key; one has 'https://a.test/'",
		},
		{"jwt", "", shared("x", gojwt.MapClaims{"iss": misplaced}), "claim 'iss' is *** (withheld…"},
		{"jwt", "", shared("x", gojwt.MapClaims{"iss": "correct-horse-battery"}), "claim 'iss' is *** (withheld…"},
		{"jwt", "", shared("hunter", gojwt.MapClaims{"iss": "hunter"}), "claim 'iss' is the secret that signed it…"},
		{"jwt", "", shared("x", gojwt.MapClaims{}), "no claim 'iss', which key_claim_name requires"},
		{"jwt", "", valid, "alg is 'EdDSA', but credential 'https://idp.test' has the algorithm 'HS256', which ignores its rsa_public_key…"},
		{"jwt", "", shared("secret", gojwt.MapClaims{"iss": "https://a.test/"}), "it would with secret_is_base64 set to true"},
		{
			"jwt", "", shared("c2VjcmV0", gojwt.MapClaims{"iss": "https://a.test/", "exp": now - 7200}),
			"token expired 2h…s ago; the client needs a new one",
		},
		{"hmac-auth", "", signed(time.Now().Add(-time.Hour), "hmac-sha256", "date"), "is 1h…s behind this node's clock, but clock_skew is 5m0s"},
		{
			"hmac-auth", `{"algorithms":["hmac-sha512"]}`, signed(time.Now(), "hmac-sha256", "date"),
			"algorithm is 'hmac-sha256', but algorithms has 'hmac-sha512'",
		},
		{
			"hmac-auth", "", signed(time.Now(), "hmac-sha256", "date X-Customer-Number"),
			"the header 'X-Customer-Number', which the request does not have; the string to sign is…",
		},
		{
			"oauth2", grants,
			plugintest.Request{Method: "POST", Path: "/oauth2/token?grant_type=password&client_id=id&client_secret=s"},
			"application 'shop' has no redirect_uris…",
		},
		{"oauth2", grants, plugintest.Request{
			Method: "POST",
			Path:   "/oauth2/token?grant_type=client_credentials&client_id=id&client_secret=x",
		}, "wrong client_secret for application 'shop'"},
		{"oauth2", grants, plugintest.Request{Method: "POST", Path: "/oauth2/authorize"}, "no provision_key in the parameters"},
		{"openid-connect", fmt.Sprintf(oidc, ""), authorized("a.b.c"), "with the scheme Bearer, but got header 'Authorization' without a scheme"},
		{
			"openid-connect", fmt.Sprintf(oidc, ""), issued("k1", "https://other.test", now+60),
			"the issuer is 'https://other.test', but the provider's discovery document has 'https://idp.test'",
		},
		{
			"openid-connect", fmt.Sprintf(oidc, ""), issued("k2", "https://other.test", now+60),
			"issuer is 'https://other.test'…kid is 'k2', but the provider's keys have 'k1'",
		},
		{"openid-connect", fmt.Sprintf(oidc, ""), issued("k1", issuer, now-3*86400), "token expired 3 days ago"},
		{"openid-connect", fmt.Sprintf(oidc, `,"audience_required":["api"]`), valid, "claim 'aud' has 'web', but audience_required has 'api'"},
		{
			"openid-connect", fmt.Sprintf(oidc, `,"client_id":["shop"]`), valid,
			"its audience is 'web' and its client is none…put its audience in audience_required",
		},
		{"openid-connect", fmt.Sprintf(oidc, `,"roles_required":["admin"]`), valid, "no claim 'roles', but roles_required has 'admin'"},
		{
			"openid-connect", fmt.Sprintf(oidc, `,"consumer_claim":["sub"]`), valid,
			"the consumer claim is 'carol', and no consumer has that in 'custom_id', 'username'",
		},
		{
			"openid-connect", fmt.Sprintf(oidc, `,"anonymous":"app","client_id":["web"],"client_secret":["read"],"scopes_required":["write"]`), valid,
			"(anonymous after openid-connect: the token's claim 'scope' has '******'…",
		},
		{"session", "", header("Cookie", "session=damaged"), "(anonymous after session: the cookie cannot be decrypted…"},
		{"mtls-auth", `{"ca_certificates":["$CA"]}`, plugintest.Request{}, "no certificate, and no server name, in the TLS handshake"},
		{
			"mtls-auth", `{"ca_certificates":["$CA"],"consumer_by":["custom_id"]}`,
			plugintest.Request{Certificate: true},
			"its names are 'alice'…no consumer in 'custom_id'",
		},
		{
			"ldap-auth-advanced", fmt.Sprintf(directory, `"bind_dn":"cn=a","ldap_password":"pw"`), ldapUser,
			"the search for '(cn=USERNAME)' in 'dc=a' found no entry, or more than one",
		},
		{
			"ldap-auth-advanced", fmt.Sprintf(directory, `"groups_required":["staff"]`), ldapUser,
			"which has 'staff'; the groups of 'alice' directly below 'dc=a' are none",
		},
		{
			"jwt-signer", fmt.Sprintf(signer, `,"access_token_scopes_required":["write"]`), valid,
			"access_token: the token's claim 'scope' has 'read', but scopes_required has 'write'",
		},
		{
			"ai-mcp-oauth2", `{"resource":"https://mcp.test","authorization_servers":["https://idp.test"]}`, valid,
			"claim 'aud' has 'web', but resource or extra_audiences has 'https://mcp.test'",
		},
		{"acl", `{"allow":["gold"]}`, header("Apikey", "valid"), "allow has 'gold', and its ACL groups are 'silver'"},
		{
			"ip-restriction", `{"allow":["192.0.2.0/24"]}`, header("X-Forwarded-For", "192.0.2.1"),
			"got 127.0.0.1, expected '192.0.2.0/24'; that is the address of a trusted proxy…",
		},
	} {
		setup := plugintest.Setup{Config: plugintest.JSON(cmp.Or(c.config, "{}")), Peer: provider, Entities: entities}
		switch {
		case c.plugin == "acl":
			setup.With = map[string]plugintest.JSON{"key-auth": "{}"}
		case c.plugin == "session", strings.Contains(c.config, "anonymous"):
			setup.With = map[string]plugintest.JSON{"request-termination": `{"status_code":401}`}
		}

		g.serveShape(routeShapes[0], plainHTTP, g.start(t, c.plugin, &setup), nil)
		reason, got := g.reasonFor(c.request)
		if !regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(c.want), "…", ".*") + "$").MatchString(reason) {
			t.Errorf("%s: reason %q\nwant one that ends with %q", c.plugin, reason, c.want)
		}
		if slices.ContainsFunc([]string{`"reason"`, "expected", ", but "}, func(word string) bool { return strings.Contains(got.body, word) }) {
			t.Errorf("%s: the client got a reason: %s", c.plugin, got.body)
		}
	}
}
