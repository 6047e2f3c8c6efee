description: |
  [Verifies a request's tokens](../security/oauth-tokens.md#jwt-signer) and replaces them with JWTs that the gateway signs.
example: {access_token_jwks_uri: "https://id.example.com/jwks", access_token_audiences_allowed: [orders]}
failure: |
  A missing or invalid token gets 401, and a wrong subject, audience, scope or consumer 403. A request gets 503 if it needs a server that
  is down, and 500 if a token that the config requires has no request header.
reach_reviewed: true
cases:
  - config: {access_token_request_header: X-Access-Token, access_token_optional: true, channel_token_optional: true, access_token_signing: false}
benchmark: {skip: needs a token issuer}
logins:
  - config: {access_token_introspection_endpoint: "http://$PEER", access_token_signing: false}
    peer:
      body: '{"active": true, "exp": 99999999999, "sub": "{{.FormValue "token" | printf "%.3s"}}", "jti": "{{.FormValue "token"}}"}'
    request: {headers: {Authorization: "Bearer {{.User}}-{{.N}}"}}
    claims: {sub: ali}
calls:
  - config: {access_token_introspection_endpoint: "http://$PEER", access_token_signing: false}
    input: CallerCredential
    outage: 503
    pauses: true
