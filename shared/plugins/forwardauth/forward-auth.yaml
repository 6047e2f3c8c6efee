description: |
  [Asks oauth2-proxy, Authelia, OPA or another server](../how-to/forward-auth.md) whether to allow each request. Kong does not have it.
example:
  url: "http://oauth2-proxy.internal:4180/oauth2/auth"
  signin_url: "/oauth2/start?rd=$escaped_request_uri"
  upstream_headers: [X-Auth-Request-User]
failure: The client gets the server's 3xx or 4xx response. If the server is unreachable, times out or responds 5xx, the client gets 503.
reach_reviewed: true
form: {url: "http://127.0.0.1:9/auth"}
cases:
  - config: {url: "http://$SINK"}
benchmark: {config: {url: "http://$UPSTREAM/"}}
logins:
  # Caches take X-Token for a credential that the upstream may check too, but not X-Ticket.
  - config: {url: "http://$PEER", request_headers: [X-Ticket], upstream_headers: [X-User]}
    peer: &inspector
      status: '{{if not (.Header.Get "X-Ticket")}}401{{end}}'
      headers: {X-User: '{{.Header.Get "X-Ticket" | printf "%.3s"}}'}
    request: {headers: {X-Ticket: "{{.User}}-{{.N}}"}}
  - variant: names a role
    config: {url: "http://$PEER", upstream_headers: [X-Role]}
    peer: &authorizer
      status: '{{if not (.Header.Get "X-Token")}}401{{end}}'
      headers: {X-User: '{{.Header.Get "X-Token" | printf "%.3s"}}', X-Role: staff}
    request: {headers: {X-Token: "{{.User}}"}}
    counted: together
  - variant: names nobody
    config: {url: "http://$PEER", upstream_headers: [X-Absent]}
    peer: *authorizer
    request: {headers: {X-Token: "{{.User}}"}}
    cached: never
    counted: together
  - variant: policy only
    config: {url: "http://$PEER", request_headers: [X-Ticket], policy_only: true}
    peer: *inspector
    request: {headers: {X-Ticket: "{{.User}}"}}
    cached: together
    counted: together
  - variant: policy only, but names the user
    config: {url: "http://$PEER", request_headers: [X-Ticket], policy_only: true, upstream_headers: [X-User]}
    peer: *inspector
    request: {headers: {X-Ticket: "{{.User}}-{{.N}}"}}
  - variant: after key-auth
    config: {url: "http://$PEER"}
    with: {key-auth: {}}
    entities: {keyauth_credentials: [{key: app, consumer: {id: $CONSUMER}}]}
    peer: *authorizer
    request: {headers: {Apikey: app, X-Token: "{{.User}}"}}
    counted: together
denials:
  - config: {url: "http://$PEER"}
    peer: *authorizer
    allowed: {headers: {X-Token: alice}}
    status: 401
  - variant: rule for an escaped path
    config: {url: "http://$PEER", mode: opa}
    peer: {body: '{"result": {{not (bodyHas . `"path":"/HR%20Files"`)}}}'}
    denied: {path: /HR%20Files}
    allowed: {path: /Our%20Files}
    status: 403
  - variant: rule for a decoded path
    config: {url: "http://$PEER", mode: opa}
    peer: {body: '{"result": {{not (bodyHas . `"path":"/HR Files"`)}}}'}
    denied: {path: /HR%20Files}
    allowed: {path: /Our%20Files}
    status: 403
calls:
  - config: {url: "http://$PEER"}
    input: CallerRequest
    outage: 503
  - config: {url: "http://$PEER", mode: opa}
    input: CallerContent
    outage: 503
