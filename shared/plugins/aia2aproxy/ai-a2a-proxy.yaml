description: Points an [A2A agent](../ai/a2a.md)'s card at the gateway, and logs and traces its calls.
example: {logging: {log_statistics: true}}
failure: A request that is malformed or exceeds `max_request_body_size` reaches the agent unexamined. A card that is not JSON passes unchanged.
reach_reviewed: true
cases:
  - config: {max_request_body_size: 0, logging: {log_statistics: true, log_payloads: true}}
benchmark:
  config: {logging: {log_statistics: true}}
  headers: ["Content-Type: application/json"]
  body: '{"jsonrpc":"2.0","id":1,"method":"GetTask","params":{"id":"t1"}}'
denials:
  - denied: {headers: {Origin: "https://page.example.com"}, body: '{"jsonrpc":"2.0","id":1,"method":"SendMessage"}'}
    allowed: {body: '{"jsonrpc":"2.0","id":1,"method":"SendMessage"}'}
    status: 403
changes:
  - skip: It removes only Accept-Encoding, and the caches keep a variant per encoding.
