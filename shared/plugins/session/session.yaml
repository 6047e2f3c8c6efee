example: {secret: "{vault://env/session-secret}", storage: cookie}
failure: |
  A `secret` that cannot be resolved has no fallback. An invalid or expired cookie counts as no session. With storage `kong` and the control plane down, existing sessions stay valid,
  a login succeeds without a session, and a logout gets 503. A body over 1 MiB is not searched for `logout_post_arg`.
reach_reviewed: true
cases:
  - config: {secret: s, logout_methods: [POST], read_body_for_logout: true}
logins:
  - with: {key-auth: {anonymous: app}}
    entities: {keyauth_credentials: [{key: "{{.User}}", consumer: {id: "{{.ID}}"}}]}
    request: {headers: {Apikey: "{{.User}}"}}
  - variant: after jwt of one issuer
    with: {jwt: {anonymous: app}}
    entities: {jwt_secrets: [{key: idp, secret: secret, consumer: {id: $CONSUMER}}]}
    # Beside a session, jwt does not verify the token, so a renewed one would be a cache miss.
    request: {headers: {Authorization: 'Bearer {{printf `{"iss":"idp","uid":%q}` .User | jwt "secret"}}'}}
    claims: {uid: alice}
    counted: together
no_denials: It leaves a request without a session to the next plugin.
