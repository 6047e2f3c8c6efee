package proxy_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/config"
)

// A cache keeps two users apart and one user together, also where they are not separate consumers.
func TestCachesKeepCallersApart(t *testing.T) {
	var calls atomic.Int32
	upstream := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = fmt.Fprint(w, calls.Add(1))
	})
	authorizer := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-User", r.Header.Get("X-Token"))
		w.Header().Set("X-Role", "staff")
	})
	provider := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_, _ = fmt.Fprintf(w, `{"issuer":"http://%s","introspection_endpoint":"http://%[1]s/introspect"}`, r.Host)
			return
		}
		_, _ = fmt.Fprintf(w, `{"active":true,"sub":"same","org":%q}`, r.FormValue("token"))
	})
	openID := fmt.Sprintf(`"name":"openid-connect","config":{"issuer":%q,"auth_methods":["introspection"],"client_id":["a"],"client_secret":["b"]}`, provider)
	token := func(user string) string { return "X-Token: " + user }
	basic := func(user string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":pw"))
	}
	bearer := func(user string) string { return "Authorization: Bearer " + user }
	issued := 0
	signed := func(user string) string {
		issued++
		encode := base64.RawURLEncoding.EncodeToString
		text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(fmt.Appendf(nil, `{"iss":"idp","uid":%q,"iat":%d}`, user, issued))
		mac := hmac.New(sha256.New, []byte("secret"))
		mac.Write([]byte(text))
		return bearer(text + "." + encode(mac.Sum(nil)))
	}
	forwardAuth := func(headers string) string {
		return fmt.Sprintf(`"name":"forward-auth","config":{"url":%q,"upstream_headers":[%s]}`, authorizer, headers)
	}
	const keyAuth = `"name":"key-auth"`
	apart := [4]string{"200 Miss 1", "200 Miss 2", "200 Hit 1", "200 Hit 2"}
	unshared := [4]string{"200 Bypass 1", "200 Bypass 2", "200 Bypass 3", "200 Bypass 4"}
	shared := [4]string{"200 Miss 1", "200 Hit 1", "200 Hit 1", "200 Hit 1"}
	for name, test := range map[string]struct {
		plugins    []string
		credential func(user string) string
		want       [4]string // for alice, bob, alice and bob
	}{
		"forward-auth names the user":  {[]string{forwardAuth(`"X-User"`)}, token, apart},
		"forward-auth names a role":    {[]string{forwardAuth(`"X-Role"`)}, token, apart},
		"forward-auth names nobody":    {[]string{forwardAuth(`"X-Absent"`)}, token, unshared},
		"forward-auth after key-auth":  {[]string{keyAuth, forwardAuth("")}, token, apart},
		"htpasswd-auth":                {[]string{`"name":"htpasswd-auth","config":{"htpasswd":"alice:{PLAIN}pw\nbob:{PLAIN}pw"}`}, basic, apart},
		"jwt of one issuer":            {[]string{`"name":"jwt"`}, signed, apart},
		"jwt, then its session":        {[]string{`"name":"jwt","config":{"anonymous":"app"}`, `"name":"session"`}, signed, apart},
		"openid-connect, one subject":  {[]string{openID}, bearer, apart},
		"jwt before key-auth":          {[]string{`"name":"jwt"`, keyAuth}, signed, apart},
		"oauth2 of one application":    {[]string{`"name":"oauth2","config":{"enable_client_credentials":true,"global_credentials":true}`}, bearer, apart},
		"key-auth of one consumer":     {[]string{keyAuth}, token, shared},
		"route without authentication": {nil, token, shared},
	} {
		for _, cache := range []string{"proxy-cache", "proxy-cache-advanced"} {
			t.Run(name+"/"+cache, func(t *testing.T) {
				g := newGateway(t, nil)
				id := numberedID(1)
				changes := []config.Change{
					g.put("services", 1, `"url":%q`, upstream),
					g.put("routes", 1, `"paths":["/"],"service":1`),
					g.put("consumers", 1, `"username":"app"`),
					g.put("keyauth_credentials", 1, `"key":"app","consumer":{"id":%q}`, id),
					g.put("jwt_secrets", 1, `"key":"idp","secret":"secret","consumer":{"id":%q}`, id),
					g.put("oauth2_credentials", 1, `"name":"app","consumer":{"id":%q}`, id),
					g.put("plugins", 1, `"name":%q,"config":{"strategy":"memory"}`, cache),
				}
				for i, user := range []string{"alice", "bob"} {
					changes = append(changes, g.put("oauth2_tokens", i+1, `"access_token":%q,"authenticated_userid":%q,"expires_in":0,"credential":{"id":%q}`, user, user, id))
				}
				for i, plugin := range test.plugins {
					changes = append(changes, g.put("plugins", i+2, "%s", plugin))
				}
				g.serve(changes...)
				cookies := map[string]string{}
				for _, user := range []string{"alice", "bob"} {
					cookies[user], _, _ = strings.Cut(g.get("/login", test.credential(user), "Apikey: app").Header.Get("Set-Cookie"), ";")
				}
				calls.Store(0)
				for i, user := range []string{"alice", "bob", "alice", "bob"} {
					g.wantCached(test.want[i], test.credential(user), "Apikey: app", "Cookie: "+cookies[user], fmt.Sprint("X-Request-Id: ", i))
				}
			})
		}
	}
}
