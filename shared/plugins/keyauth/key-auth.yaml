description: |
  [Authenticates consumers by API key](../how-to/authentication.md) in a header, query or body.
  Keys can also be [bearer tokens, and be stored as hashes](../security/api-keys.md).
example: {key_names: [apikey]}
failure: A missing or unknown key gets 401, unless `anonymous` is set. A body over 8 MiB is not searched for a key.
reach_reviewed: true
cases:
  - config: {key_in_body: true, anonymous: $CONSUMER}
logins:
  - entities: {keyauth_credentials: [{key: "{{.User}}", consumer: {id: "{{.ID}}"}}]}
    request: {headers: {Apikey: "{{.User}}"}}
  - variant: bearer
    config: {key_in_bearer: true, hide_credentials: false}
    entities: {keyauth_credentials: [{key: "{{.User}}", consumer: {id: "{{.ID}}"}}]}
    request: {headers: {Authorization: "Bearer {{.User}}"}}
  - variant: hidden bearer
    config: {key_in_bearer: true}
    entities: {keyauth_credentials: [{key: "{{.User}}", consumer: {id: "{{.ID}}"}}]}
    request: {headers: {Authorization: "Bearer {{.User}}"}}
  - variant: one consumer
    entities: {keyauth_credentials: [{key: app, consumer: {id: $CONSUMER}}]}
    request: {headers: {Apikey: app, X-Visitor: "{{.User}}"}}
    cached: together
    counted: together
