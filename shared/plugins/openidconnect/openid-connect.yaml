description: |
  [Authenticates with an OpenID provider](../how-to/openid-connect.md): bearer tokens, browser login and [single sign-on](../how-to/single-sign-on.md).
example: {issuer: "https://id.example.com", auth_methods: [bearer], audience_required: [orders]}
failure: An invalid token gets 401 and a missing claim 403. While the provider is down, cached keys keep working, and requests that need it get 503.
reach_reviewed: true
harmless_fields: [upstream_headers.path, downstream_headers.path] # of claims
form: {issuer: "http://127.0.0.1:9/realm", client_id: [walk]}
cases:
  - config: {issuer: "http://$SINK", auth_methods: [bearer], audience_required: [orders], anonymous: $CONSUMER}
logins:
  - config: &introspection {issuer: "http://$PEER", auth_methods: [introspection], client_id: [a], client_secret: [b]}
    peer: # one document serves for discovery and for introspection
      body: |
        {"issuer": "http://{{.Host}}", "introspection_endpoint": "http://{{.Host}}/introspect",
         "active": true, "client_id": "a", "sub": "{{.FormValue "token" | printf "%.3s"}}", "jti": "{{.FormValue "token"}}"}
    request: {headers: {Authorization: "Bearer {{.User}}-{{.N}}"}}
    claims: {sub: ali}
  - variant: one subject
    config: *introspection
    peer:
      body: |
        {"issuer": "http://{{.Host}}", "introspection_endpoint": "http://{{.Host}}/introspect",
         "active": true, "client_id": "a", "sub": "same", "org": "{{.FormValue "token"}}"}
    request: {headers: {Authorization: "Bearer {{.User}}"}}
    claims: {org: alice}
    counted: together
calls:
  - config: {issuer: "http://$PEER", client_id: [a], client_secret: [b], auth_methods: [introspection]}
    input: NoInput
    outage: 503
    pauses: true
  - config: {issuer: "http://$PEER", client_id: [a], client_secret: [b], using_pseudo_issuer: true, auth_methods: [introspection], introspection_endpoint: "http://$PEER"}
    input: CallerContent
    outage: 503
    pauses: true
  - config: {issuer: "http://$PEER", client_id: [a], client_secret: [b], using_pseudo_issuer: true, auth_methods: [userinfo], userinfo_endpoint: "http://$PEER"}
    input: CallerCredential
    outage: 503
    pauses: true
redis:
  config.cluster_cache_redis:
    config: {issuer: "http://$PEER", client_id: [a], client_secret: [b], using_pseudo_issuer: true, auth_methods: [introspection], introspection_endpoint: "http://$PEER", verify_claims: false, cluster_cache_strategy: redis, cluster_cache_redis: $REDIS}
  config.redis:
    skip: TestSessionIsValidOnEveryNode logs in.
