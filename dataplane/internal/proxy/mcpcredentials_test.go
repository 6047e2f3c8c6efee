package proxy_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
)

// credentialSpy is an MCP server that records the credentials it gets.
type credentialSpy struct {
	url  string
	mu   sync.Mutex
	seen string
}

func newCredentialSpy(t *testing.T, needsToken bool) *credentialSpy {
	s := new(credentialSpy)
	server, _ := url.Parse(mcpServer(t, true))
	next := httputil.NewSingleHostReverseProxy(server)
	s.url = testServer(t, func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		for _, name := range []string{"Authorization", "Cookie", "X-Api-Key", "X-Tenant"} {
			if r.Header.Get(name) != "" && !strings.Contains(s.seen, name) {
				s.seen += name + " "
			}
		}
		s.mu.Unlock()
		if needsToken && r.Header.Get("Authorization") == "" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
	return s
}

func (s *credentialSpy) received() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.TrimSpace(s.seen)
}

func TestMergedServersDoNotShareCredentials(t *testing.T) {
	t.Parallel()
	encode := base64.RawURLEncoding.EncodeToString
	token := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(`{"iss":"alice","exp":99999999999}`))
	mac := hmac.New(sha256.New, []byte("0123456789abcdef0123456789abcdef"))
	mac.Write([]byte(token))
	headers := "Host: a\r\nCookie: a=b\r\nX-Api-Key: alice\r\nX-Tenant: t\r\nAuthorization: Bearer " + token + "." + encode(mac.Sum(nil))

	const all = "Authorization Cookie X-Api-Key X-Tenant"
	for _, c := range []struct {
		name, field, plugin string
		alone, needsToken   bool
		first, second       string
	}{
		{name: "omitted", first: "X-Tenant", second: "X-Tenant"},
		{name: "null", field: `,"forward_client_headers":null`, first: "X-Tenant", second: "X-Tenant"},
		{name: "true", field: `,"forward_client_headers":true`, first: all, second: all},
		{name: "false", field: `,"forward_client_headers":false`},
		{name: "one server", alone: true, first: all},
		{name: "the route's key", plugin: `"name":"key-auth","route":2,"config":{"key_names":["x-api-key"]}`, first: "X-Tenant", second: "X-Tenant"},
		{name: "the route's token", plugin: `"name":"jwt","route":2`, first: "Authorization X-Tenant", second: "X-Tenant"},
		{name: "the listener's token", plugin: `"name":"jwt","route":1`, first: "X-Tenant", second: "X-Tenant"},
		{
			name: "the operator's token", plugin: `"name":"request-transformer","route":2,"config":{"add":{"headers":["Authorization:own"]}}`,
			first: "Authorization X-Tenant", second: "X-Tenant",
		},
		{name: "the servers' token", needsToken: true, first: "X-Tenant", second: "X-Tenant"},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newRecordingGateway(t, 0)
			first := newCredentialSpy(t, c.needsToken)
			second := newCredentialSpy(t, c.needsToken)
			const server = `"name":"ai-mcp-proxy","route":%d,"tags":["mcp"],"config":{"mode":"passthrough-listener"}`
			g.serve(g.parseEntities([]string{
				`consumers 11 "username":"alice"`, `keyauth_credentials 11 "consumer":@11,"key":"alice"`,
				`jwt_secrets 11 "consumer":@11,"key":"alice","secret":"0123456789abcdef0123456789abcdef"`,
			})...)
			g.apply(g.put("services", 2, `"url":%q`, first.url), g.put("services", 3, `"url":%q`, second.url),
				g.put("routes", 1, `"paths":["/all"]`),
				g.put("routes", 2, `"name":"a","paths":["/first"],"service":2`),
				g.put("routes", 3, `"name":"b","paths":["/second"],"service":3`),
				g.put("plugins", 1, `"name":"ai-mcp-proxy","route":1,"config":{"mode":"listener","server":{"tag":"mcp"%s}}`, c.field),
				g.put("plugins", 2, server, 2))
			if !c.alone {
				g.apply(g.put("plugins", 3, server, 3))
			}
			if c.plugin != "" {
				g.apply(g.put("plugins", 4, "%s", c.plugin))
			}

			r := g.do(strings.Replace(mcpPost("/all", mcpList), "Host: a", headers, 1))
			if first.received() != c.first || second.received() != c.second {
				t.Errorf("the servers got %q and %q, want %q and %q", first.received(), second.received(), c.first, c.second)
			}
			if c.needsToken {
				g.expectReason(r, "401", "server.forward_client_headers: true")
			} else if !strings.Contains(r.body, "a_echo") {
				t.Errorf("got %d %s, want the tool a_echo", r.StatusCode, r.body)
			}
		})
	}
}
