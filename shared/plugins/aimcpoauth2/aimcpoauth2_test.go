package aimcpoauth2

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const resource = "https://api.test/mcp"

// fixture is a plugin with the issuers $URL/a (RFC 8414), $URL/b (OpenID discovery) and $URL/c (no metadata).
type fixture struct {
	*pdktest.Plugin
	t     *testing.T
	url   string
	calls atomic.Int32 // of the introspection and token endpoints
}

func keyOf(issuer string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte(issuer), ed25519.SeedSize))
}

func configWith(url, members string) string {
	return strings.ReplaceAll(`{"resource":"`+resource+`","authorization_servers":["$URL/a","$URL/b","$URL/c"],`+members+`}`, "$URL", url)
}

func newFixture(t *testing.T, members string) *fixture {
	f := &fixture{t: t}
	mux := http.NewServeMux()
	serve := func(path string, body func(*http.Request) schema.Object) {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(body(r))
		})
	}

	for name, path := range map[string]string{"a": "/.well-known/oauth-authorization-server/a", "b": "/b/.well-known/openid-configuration"} {
		serve(path, func(*http.Request) schema.Object {
			return schema.Object{"issuer": f.url + "/" + name, "jwks_uri": f.url + "/keys/" + name}
		})
		serve("/keys/"+name, func(*http.Request) schema.Object {
			return schema.Object{"keys": []jose.JSONWebKey{{Key: keyOf(name).Public()}}}
		})
	}

	serve("/introspect", func(r *http.Request) schema.Object {
		f.calls.Add(1)
		return schema.Object{"active": r.FormValue("token") == r.FormValue("extra")+r.Header.Get("Extra"), "aud": resource, "exp": pdktest.Start.Unix() + 400}
	})
	serve("/token", func(r *http.Request) schema.Object {
		f.calls.Add(1)
		client, _, _ := r.BasicAuth()
		if client != "gateway" || !idp.IsJWT(r.FormValue("subject_token")) || len(r.Form["audience"]) != 2 {
			t.Errorf("exchange by %q with %v", client, r.Form)
		}
		return schema.Object{"access_token": r.FormValue("actor_token"), "expires_in": 3600}
	})

	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	f.url = server.URL

	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"username": "alice"}), pdktest.NewEntity(t, entity.ConsumerGroups, schema.Object{"name": "staff"}))
	f.Plugin = pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: configWith(f.url, members), View: view})
	return f
}

func (f *fixture) token(issuer string, changes schema.Object) string {
	claims := map[string]any{"iss": f.url + "/" + issuer, "aud": resource, "sub": "alice", "groups": []string{"staff"}, "exp": pdktest.Start.Unix() + 100}
	maps.Copy(claims, changes)
	signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: keyOf(issuer)}, nil)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		f.t.Fatal(err)
	}
	return token
}

func bearer(token string, second int, more ...[2]string) pdktest.Request {
	return pdktest.Request{Header: append(more, [2]string{"Authorization", "Bearer " + token}), At: pdktest.Start.Add(time.Duration(second) * time.Second)}
}

func TestMetadata(t *testing.T) {
	for endpoint, advertised := range map[string]string{`null`: "/mcp" + wellKnownResource, `"/about"`: "/about"} {
		f := newFixture(t, `"scopes_supported":["read"],"metadata_endpoint":`+endpoint)
		for _, path := range []string{advertised, wellKnownResource + "/mcp"} {
			r := f.Do(pdktest.Request{Path: path})
			if r.Called || gjson.Get(r.Body, "[resource,scopes_supported,authorization_servers.#]").Raw != `["`+resource+`",["read"],3]` {
				t.Errorf("GET %s = %d %s", path, r.Status, r.Body)
			}
		}
		for _, request := range []pdktest.Request{
			{Method: "POST", Path: advertised},
			{Path: advertised + "/x"},
			{Path: "/?access_token=" + f.token("a", nil)},
		} {
			r := f.Do(request)
			if got := r.Get("WWW-Authenticate"); r.Status != 401 || got != `Bearer resource_metadata="https://api.test`+advertised+`"` {
				t.Errorf("%s %s = %d with the challenge %s", request.Method, request.Path, r.Status, got)
			}
		}
	}
}

// Whoever writes a Bearer challenge on the route, it tells the client where the metadata is.
func TestEveryChallengeNamesTheMetadata(t *testing.T) {
	const own = `resource_metadata="https://api.test/mcp` + wellKnownResource + `"`
	f := newFixture(t, `"scopes_supported":["read"]`)
	for challenge, want := range map[string]string{
		`Bearer error="insufficient_scope", scope="a b"`: `Bearer ` + own + `, error="insufficient_scope", scope="a b"`,
		`bearer`: `Bearer ` + own,
		`Bearer resource_metadata="https://other.test"`: `Bearer resource_metadata="https://other.test"`,
		`Basic realm="x"`: `Basic realm="x"`,
	} {
		r := f.DoWith(bearer(f.token("a", nil), 0), func(*pdk.Exchange) pdktest.Response {
			return pdktest.Response{Status: 403, Header: [][2]string{{"WWW-Authenticate", challenge}}}
		})
		if got := r.Get("WWW-Authenticate"); got != want {
			t.Errorf("%s became %s, want %s", challenge, got, want)
		}
	}
}

func TestSignedTokens(t *testing.T) {
	f := newFixture(t, `"jwt_claims_leeway":10,"consumer_claim":["sub"],"consumer_groups_claim":["groups"]`)
	for _, c := range []struct {
		issuer         string
		claims         schema.Object
		second, status int
	}{
		{"c", nil, 0, 503},
		{"d", nil, 0, 401},
		{"b", nil, 0, 200},
		{"a", nil, 109, 200},
		{"a", nil, 110, 401},
		{"a", schema.Object{"iss": f.url + "/b"}, 0, 401},
		{"a", schema.Object{"aud": []string{"other", resource + "/"}}, 0, 200},
		{"a", schema.Object{"aud": resource + "/other"}, 0, 401},
		{"a", schema.Object{"aud": nil}, 0, 401},
		{"a", schema.Object{"exp": nil}, 0, 401},
		{"a", schema.Object{"nbf": pdktest.Start.Unix() + 11}, 0, 401},
		{"a", schema.Object{"sub": "bob"}, 0, 403},
		{"a", schema.Object{"groups": "guests"}, 0, 403},
	} {
		r := f.Do(bearer(f.token(c.issuer, c.claims), c.second))
		challenged := strings.HasSuffix(r.Get("WWW-Authenticate"), wellKnownResource+`", error="invalid_token"`)
		if r.Status != c.status || challenged != (c.status == 401) {
			t.Errorf("%+v: got %d %v", c, r.Status, r.Header)
		}
	}
}

func TestUpstreamRequest(t *testing.T) {
	for _, mapping := range []string{
		`"claim_to_header":[{"claim":"org.id","header":"X-Org"},{"claim":"role","header":"X-Role"}],"jwks_endpoint":"$URL/keys/a"`,
		`"upstream_headers":[{"path":["team","id"],"header":"X-Org"},{"path":["role"],"header":"X-Role"}],"metadata_discovery_endpoint":"$URL/.well-known/oauth-authorization-server/a"`,
	} {
		f := newFixture(t, mapping+`,"insecure_relaxed_audience_validation":true,"consumer_groups_claim":["groups"]`)
		token := f.token("a", schema.Object{"iss": f.url + "/c", "aud": "other", "org.id": 7, "team": schema.Object{"id": 7}})
		r := f.Do(bearer(token, 0, [2]string{"X_Role", "admin"}))
		for name, want := range map[string]string{"X-Org": "7", "X_Role": "", "Authorization": "", "X-Credential-Identifier": "alice"} {
			if got := r.Upstream.Get(name); got != want {
				t.Errorf("%s: %s = %q, want %q", mapping, name, got, want)
			}
		}
		if groups := r.Exchange.ConsumerGroups; len(groups) != 1 {
			t.Errorf("consumer groups = %v, want staff", groups)
		}
	}
}

func TestIntrospection(t *testing.T) {
	for cached, want := range map[bool]int32{true: 3, false: 5} {
		f := newFixture(t,
			fmt.Sprint(`"introspection_endpoint":"$URL/introspect","args":{"extra":"go"},"headers":{"Extra":"od"},"cache_introspection":`, cached))
		for _, step := range []struct {
			token          string
			second, status int
		}{{f.token("a", nil), 0, 401}, {"good", 0, 200}, {"good", 299, 200}, {"good", 300, 200}, {"good", 400, 401}} {
			if r := f.Do(bearer(step.token, step.second)); r.Status != step.status {
				t.Errorf("%+v: got %d", step, r.Status)
			}
		}
		if got := f.calls.Load(); got != want {
			t.Errorf("cache_introspection %t: %d calls, want %d", cached, got, want)
		}
	}
}

func TestTokenExchange(t *testing.T) {
	for cache, want := range map[string]int32{``: 2, `"cache":{"enabled":false},`: 4} {
		f := newFixture(t, `"client_id":"gateway","client_secret":"s","passthrough_credentials":true,"token_exchange":{`+cache+
			`"enabled":true,"client_auth":"inherit",
			"token_endpoint":"$URL/token","request":{"audience":["a","b"],"scopes":["read"],"actor_token_source":"header","actor_token_header":"Actor"}}`)
		subject := f.token("a", schema.Object{"scope": "admin"})
		for actor, scope := range map[string]string{"opaque": "read", f.token("b", schema.Object{"scope": "list"}): "list"} {
			for range 2 {
				r := f.Do(bearer(subject, 0, [2]string{"Actor", actor}))
				claims := idp.VerifiedClaims(r.Exchange)
				if r.Upstream.Get("Authorization") != "Bearer "+actor || r.Upstream.Get("Actor") != "" || gjson.Get(claims, "scope").Str != scope {
					t.Errorf("got %v with %s, want the exchanged token with the scope %s", r.Upstream.Header, claims, scope)
				}
			}
		}
		for name, request := range map[string]pdktest.Request{"no actor": bearer(subject, 0), "expired": bearer(subject, 100, [2]string{"Actor", "opaque"})} {
			if r := f.Do(request); r.Status != 401 {
				t.Errorf("%s: got %d, want 401", name, r.Status)
			}
		}
		if got := f.calls.Load(); got != want {
			t.Errorf("%s: %d exchanges, want %d", cache, got, want)
		}
	}
}

func TestRefusedConfigs(t *testing.T) {
	const exchange = `"token_exchange":{"enabled":true,"token_endpoint":"$URL"`
	for members, field := range map[string]string{
		`"client_auth":"client_secret_post"`: "client_id",
		`"client_auth":"private_key_jwt"`:    "client_auth",
		`"client_auth":"tls_client_auth"`:    "client_auth",
		exchange + `}`:                       "passthrough_credentials",

		exchange + `,"request":{"actor_token_source":"config"}},"passthrough_credentials":true`:           "actor_token",
		`"claim_to_header":[{"claim":"a","header":"A"}],"upstream_headers":[{"path":["a"],"header":"A"}]`: "claim_to_header",
	} {
		_, err := pdktest.TryBuild(t, pdktest.Options{Plugin: Plugin, Config: configWith("http://id.test", members)})
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v, want an error about %s", members, err, field)
		}
	}
}
