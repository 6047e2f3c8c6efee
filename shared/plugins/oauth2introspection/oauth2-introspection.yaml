description: |
  [Authenticates bearer tokens](../security/oauth-tokens.md#oauth2-introspection) at an OAuth 2.0 introspection endpoint.
example: {introspection_url: "https://id.example.com/introspect", authorization_value: "{vault://env/introspection-authorization}"}
failure: A missing or inactive token gets 401. While the endpoint is down or refuses `authorization_value`, tokens that are not cached get 503.
reach_reviewed: true
form: {introspection_url: "http://127.0.0.1:9/introspect", authorization_value: walk}
cases:
  - config: {introspection_url: "http://$SINK", authorization_value: a, anonymous: $CONSUMER}
benchmark: {skip: needs an introspection endpoint}
logins:
  - config: &peer {introspection_url: "http://$PEER", authorization_value: a}
    peer:
      body: '{"active": true, "sub": "{{.FormValue "token" | printf "%.3s"}}", "jti": "{{.FormValue "token"}}"}'
    request: {headers: {Authorization: "Bearer {{.User}}-{{.N}}"}}
    claims: {sub: ali}
  - variant: no subject
    config: *peer
    peer: {body: '{"active": true, "client_id": "app"}'}
    request: {headers: {Authorization: "Bearer {{.User}}"}}
    claims: {client_id: app}
    counted: together
calls:
  - config: {introspection_url: "http://$PEER", authorization_value: a}
    input: CallerContent
    outage: 503
    pauses: true
