description: |
  [Limits requests](../how-to/rate-limiting.md) in windows from a second to a year: per node, in Redis or cluster-wide.
example: {minute: 100, policy: cluster}
failure: |
  A request over the limit gets 429. While Redis or the control plane is down, nodes [count locally](../security/rate-limiting.md#strategies).
  With `fault_tolerant: false`, requests get 500 while Redis is down.
reach_reviewed: true
harmless_fields: [path] # of a URL
form: {minute: 5, policy: local}
cases:
  - config: {minute: 100, policy: local}
limiter: {config: &once {year: 1, policy: local}}
denials:
  - config: *once
    denied: {headers: {X-Real-IP: 192.0.2.1}}
    repeated: true
    status: 429
redis:
  config.redis:
    config: {minute: 1, hour: 1, policy: redis, redis: $REDIS}
    limits: true
