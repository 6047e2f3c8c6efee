description: |
  [Asks Open Policy Agent](../how-to/forward-auth.md#the-opa-plugin) whether to allow each request.
example: {opa_host: opa.internal, opa_path: /v1/data/app/allow}
failure: |
  A denied request gets the policy's status, or 403. If OPA is unreachable, takes over 60 seconds or returns no decision, the client gets 500.
  A body that the policy needs gets 413 if it is too large, and 400 if it is invalid JSON or repeats a member.
reach_reviewed: true
harmless_fields: [opa_path] # of a URL
form: {opa_path: /v1/data/app/allow}
cases:
  - config: {opa_host: 127.0.0.1, opa_port: $SINK_PORT, opa_path: /allow}
  - variant: body
    config: {opa_host: 127.0.0.1, opa_port: $SINK_PORT, opa_path: /allow, include_body_in_opa_input: true, include_parsed_json_body_in_opa_input: true}
    stream_error: Unimplemented
benchmark: {skip: It needs an OPA server.}
denials:
  - config: {opa_host: 127.0.0.1, opa_port: $SINK_PORT, opa_path: /allow}
    denied: {headers: {X-Deny: "1"}}
    status: 403
logins:
  - variant: policy only
    config: {opa_host: 127.0.0.1, opa_port: $SINK_PORT, opa_path: /allow, policy_only: true}
    with: {key-auth: {}}
    entities: {keyauth_credentials: [{key: app, consumer: {id: $CONSUMER}}]}
    request: {headers: {Apikey: app, X-Visitor: "{{.User}}"}}
    cached: together
    counted: together
changes:
  - config: {opa_host: 127.0.0.1, opa_port: $PEER_PORT, opa_path: /allow}
    peer: {body: '{"result":{"allow":true,"headers":{"X-Tenant":"a"}}}'}
    only_alice: true
calls:
  - config: {opa_host: "127.0.0.1", opa_port: $PORT, opa_path: /allow}
    input: CallerContent
    outage: 500
