package e2e

import (
	"encoding/json"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
)

// alternateBetween returns the URL of a proxy that sends each request to the next node.
func alternateBetween(t *testing.T, nodes []*node) string {
	var turn atomic.Int32
	front := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		target, _ := url.Parse(nodes[int(turn.Add(1))%len(nodes)].base)
		r.SetURL(target)
	}})
	t.Cleanup(front.Close)
	return front.URL
}

func TestOfficialMCPClient(t *testing.T) {
	t.Parallel()
	project := officialMCPProject(t)
	s := newOIDCSetup(t, false)
	front := alternateBetween(t, s.nodes)
	s.addService("rest", startRESTTools(t), "/rest")

	for _, revision := range suiteRevisions {
		server := startEverythingServer(t, revision)
		for _, mode := range []string{"passthrough-listener", "conversion-listener"} {
			route := mode + "-" + revision
			resource := front + "/" + route
			allowed := restTool("test_simple_text")
			allowed["acl"] = object{"allow": []string{"alice"}}
			s.addService(route, server, "/"+route)
			s.addRoutePlugin(route, "ai-mcp-oauth2", object{
				"resource":              resource,
				"authorization_servers": []string{s.issuer},
				"scopes_supported":      []string{"read"},
			})
			s.addRoutePlugin(route, "ai-mcp-proxy", object{
				"mode": mode, "tools": []object{allowed, restTool("test_image_content")}, "default_acl": []object{{"allow": []string{"bob"}}},
				"acl_attribute_type": "oauth_access_token", "access_token_claim_field": "sub",
			})

			if _, err := runTool(project, nil, "node", "login.js", resource, revision); err != nil {
				t.Error(err)
			}
			s.nodes[0].must("GET", "/"+route, nil, 401, s.token("urn:other"))
		}
	}

	checkMCPIntrospection(t, s)
}

func checkMCPIntrospection(t *testing.T, s *oidcSetup) {
	key, _ := json.Marshal(s.clientKey)
	for _, method := range oidcClients[:5] {
		s.addService(method, s.upstream, "/"+method)
		s.addRoutePlugin(method, "ai-mcp-oauth2", object{
			"resource": s.nodes[0].base, "authorization_servers": []string{s.issuer}, "insecure_relaxed_audience_validation": true,
			"introspection_endpoint": s.issuer + "/token/introspection", "mtls_introspection_endpoint": s.mtlsURL + "/token/introspection",
			"client_auth": method, "client_id": method, "client_secret": oidcSecret, "client_jwk": string(key),
			"tls_client_auth_cert": string(s.cert), "tls_client_auth_key": string(s.key), "tls_client_auth_ssl_verify": false,
		})
		s.nodes[0].must("GET", "/"+method, nil, 200, s.token(""))
		s.nodes[0].must("GET", "/"+method, nil, 401, headers{"Authorization", "Bearer unknown"})
	}
}
