package e2e

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

func TestOAuthTokenPlugins(t *testing.T) {
	t.Parallel()
	s := newOIDCSetup(t, false)
	n := s.nodes[0]
	add := func(route, plugin string, config object) {
		s.addService(route, s.upstream, "/"+route)
		s.addRoutePlugin(route, plugin, config)
	}
	endpoint := s.issuer + "/token/introspection"
	basic := func(secret string) string {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte("client_secret_basic:"+secret))
	}
	add("check", "oauth2-introspection", object{"introspection_url": endpoint, "authorization_value": basic(oidcSecret)})
	add("wrong", "oauth2-introspection", object{"introspection_url": endpoint, "authorization_value": basic("wrong")})
	n.must("GET", "/check", nil, 401, headers{"Authorization", "Bearer unknown"})
	n.must("GET", "/wrong", nil, 503, s.token(""))

	for _, method := range oidcClients[:3] {
		add(method, "upstream-oauth", object{
			"oauth":  object{"token_endpoint": s.issuer + "/token", "client_id": method, "client_secret": oidcSecret},
			"client": object{"auth_method": method},
		})
		obtained := http.Header(n.must("GET", "/"+method, nil, 200).echoed(t).Headers).Get("Authorization")
		checked := n.must("GET", "/check", nil, 200, headers{"Authorization", obtained}).echoed(t)
		if got := http.Header(checked.Headers).Get("X-Credential-Client-ID"); got != method {
			t.Errorf("the token belongs to %q, want %s", got, method)
		}
	}

	add("sign", "jwt-signer", object{
		"access_token_jwks_uri":               s.issuer + "/jwks",
		"access_token_introspection_endpoint": endpoint, "access_token_introspection_authorization": basic(oidcSecret),
	})
	checkSignerKeys(t, s)
}

func checkSignerKeys(t *testing.T, s *oidcSetup) {
	const path = "/jwt-signer/jwks/kong"
	token := s.token("urn:api")

	// keyID checks that all nodes sign with the one published key, and returns its ID.
	keyID := func(token headers) string {
		t.Helper()
		var published jose.JSONWebKeySet
		for _, n := range s.nodes {
			sent := http.Header(n.must("GET", "/sign", nil, 200, token).echoed(t).Headers).Get("Authorization")
			signed, err := jose.ParseSignedCompact(strings.TrimPrefix(sent, "Bearer "), []jose.SignatureAlgorithm{jose.RS256})
			if err != nil {
				t.Fatal(err)
			}

			err = json.Unmarshal(s.must("GET", path, nil, 200).body, &published)
			if err != nil || len(published.Keys) != 1 || !published.Keys[0].IsPublic() {
				t.Fatalf("JWKS = %v, %v; want one public key", published, err)
			}
			if _, err := signed.Verify(published); err != nil {
				t.Fatal(err)
			}
		}
		return published.Keys[0].KeyID
	}

	s.must("GET", "/jwt-signer/jwks/unused", nil, 404)
	deleted := keyID(s.token(""))
	s.must("DELETE", path, nil, 204)
	// A node that is still generating its first key may create a new keyset at once.
	if r := s.try("GET", path, nil); strings.Contains(string(r.body), deleted) {
		t.Errorf("the deleted key is still published: %s", r.body)
	}

	s.awaitEqualRootHashes()
	first := keyID(token)
	if first == deleted {
		t.Error("the deleted key still signs")
	}

	if previous := s.must("POST", path+"/rotate", nil, 200).list("previous"); len(previous) != 1 || previous[0]["kid"] != first {
		t.Errorf("previous = %v, want the key %s", previous, first)
	}
	s.awaitEqualRootHashes()
	second := keyID(token)
	if second == first {
		t.Error("rotation kept the key")
	}

	s.nodes[0].stop()
	s.control.stop()
	s.nodes[0].start()
	s.nodes[0].awaitReady()
	s.nodes[0].must("GET", "/sign", nil, 200, token)

	s.control.start()
	s.awaitAdminAPI()
	if got := keyID(token); got != second {
		t.Errorf("after restarts, the key is %s, want %s", got, second)
	}
	if listed := s.must("GET", "/jwt-signer/jwks", nil, 200).list("data"); len(listed) != 1 || listed[0]["name"] != "kong" {
		t.Errorf("keysets = %v, want only kong", listed)
	}
}
