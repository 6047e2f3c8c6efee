example: {enable_client_credentials: true, scopes: [read, write]}
failure: |
  A missing or invalid token gets 401. While the control plane is down, existing tokens stay valid, and requests for new ones get 503
  with `temporarily_unavailable` and `Retry-After: 1`. So do they if too many checks of hashed client secrets are pending.
  A body over 1 MiB is not searched for parameters.
reach_reviewed: true
form: {scopes: [email], enable_client_credentials: true, provision_key: walk}
cases:
  - config: {enable_client_credentials: true, anonymous: $CONSUMER}
logins:
  - config: &global {enable_client_credentials: true, global_credentials: true}
    entities:
      oauth2_credentials: [{id: "{{.ID}}", name: app, consumer: {id: "{{.ID}}"}}]
      oauth2_tokens:
        - {access_token: "{{.User}}-0", expires_in: 0, credential: {id: "{{.ID}}"}}
        - {access_token: "{{.User}}-1", expires_in: 0, credential: {id: "{{.ID}}"}}
    request: {headers: {Authorization: "Bearer {{.User}}-{{.Visit}}"}}
    claims: {active: "true"}
  - variant: one application
    config: *global
    entities:
      oauth2_credentials: [{id: $CONSUMER, name: app, consumer: {id: $CONSUMER}}]
      oauth2_tokens: [{access_token: "{{.User}}", authenticated_userid: "{{.User}}", expires_in: 0, credential: {id: $CONSUMER}}]
    request: {headers: {Authorization: "Bearer {{.User}}"}}
    claims: {sub: alice}
    counted: together
