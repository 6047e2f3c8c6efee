example: {realm: orders}
failure: Missing or wrong credentials get 401, unless `anonymous` is set. If too many password checks are pending, the request gets 503.
reach_reviewed: true
cases:
  - config: {anonymous: $CONSUMER}
logins:
  - entities: {basicauth_credentials: [{username: "{{.User}}", password: pw, consumer: {id: "{{.ID}}"}}]}
    request: {headers: {Authorization: 'Basic {{print .User ":pw" | base64}}'}}
redis:
  config.brute_force_protection.redis:
    skip: It is refused.
