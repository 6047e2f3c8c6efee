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
