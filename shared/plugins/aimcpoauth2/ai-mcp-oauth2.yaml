description: |
  [Sends MCP clients to an OAuth 2.0 login](../ai/mcp.md#oauth), and checks their tokens.
example: {resource: "https://api.example.com/mcp", authorization_servers: ["https://id.example.com"]}
failure: A missing or invalid token gets 401, and one without its consumer 403. While the provider is down, cached keys and tokens keep working, and requests that need it get 503.
reach_reviewed: true
harmless_fields: [upstream_headers.path] # of claims
form: {resource: "http://127.0.0.1:9/mcp", authorization_servers: ["http://127.0.0.1:9"]}
no_cases: admits no request without a provider's token
benchmark: {skip: needs an authorization server}
logins:
  - config: {resource: "http://mcp.test", authorization_servers: ["http://$PEER"], introspection_endpoint: "http://$PEER"}
    peer:
      body: '{"active": true, "aud": "http://mcp.test", "sub": "{{.FormValue "token" | printf "%.3s"}}", "jti": "{{.FormValue "token"}}"}'
    request: {headers: {Authorization: "Bearer {{.User}}-{{.N}}"}}
    claims: {sub: ali}
  - variant: one consumer
    config: {resource: "http://mcp.test", authorization_servers: ["http://$PEER"], introspection_endpoint: "http://$PEER", consumer_claim: [client_id]}
    peer: {body: '{"active": true, "aud": "http://mcp.test", "client_id": "app"}'}
    request: {headers: {Authorization: "Bearer {{.User}}"}}
    claims: {client_id: app}
    counted: together
calls:
  - config: {resource: "http://mcp.test", authorization_servers: ["http://$PEER"], introspection_endpoint: "http://$PEER"}
    input: CallerCredential
    outage: 503
    pauses: true
