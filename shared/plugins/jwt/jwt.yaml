description: Authenticates consumers by JWT. Verified tokens are [cached](../security/openid-connect.md#caches-and-limits). See also [claims as headers](../how-to/jwt-claims.md).
example: {claims_to_verify: [exp]}
failure: A missing, invalid or expired token gets 401, unless `anonymous` is set.
reach_reviewed: true
cases:
  - config: {anonymous: $CONSUMER}
logins:
  - entities: {jwt_secrets: [{key: "{{.User}}", secret: secret, consumer: {id: "{{.ID}}"}}]}
    request: {headers: {Authorization: 'Bearer {{printf `{"iss":%q,"iat":%d}` .User .N | jwt "secret"}}'}}
    claims: {iss: alice}
  - variant: one issuer
    entities: {jwt_secrets: [{key: idp, secret: secret, consumer: {id: $CONSUMER}}]}
    request: {headers: {Authorization: 'Bearer {{printf `{"iss":"idp","uid":%q,"iat":%d}` .User .N | jwt "secret"}}'}}
    claims: {uid: alice}
    counted: together
  - variant: before key-auth
    with: {key-auth: {}}
    entities:
      jwt_secrets: [{key: idp, secret: secret, consumer: {id: $CONSUMER}}]
      keyauth_credentials: [{key: app, consumer: {id: $CONSUMER}}]
    request: {headers: {Apikey: app, Authorization: 'Bearer {{printf `{"iss":"idp","uid":%q,"iat":%d}` .User .N | jwt "secret"}}'}}
    claims: {uid: alice}
    counted: together
