example: {limits: {sms: {minute: 10}}, policy: cluster}
failure: |
  A request over the limit gets 429. While Redis or the control plane is down, nodes [count locally](../security/rate-limiting.md#strategies).
  With `fault_tolerant: false`, requests get 500 while Redis is down.
reach_reviewed: true
form: {limits: {video: {minute: 5}}}
cases:
  - config: {limits: {a: {minute: 100}}, policy: local}
benchmark: {config: {limits: {video: {hour: 1000000000}}}}
limiter:
  config: &once {limits: {a: {year: 1}}, policy: local, block_on_first_violation: true}
  upstream: &usage {headers: {X-Kong-Limit: a=1}}
denials:
  - config: *once
    upstream: *usage
    denied: {headers: {X-Real-IP: 192.0.2.1}}
    repeated: true
    status: 429
changes:
  - {config: {limits: {a: {year: 100}}, policy: local}, only_alice: true, cached: together}
redis:
  config.redis:
    config: {limits: {a: {minute: 1, hour: 1}}, block_on_first_violation: true, policy: redis, redis: $REDIS}
    limits: true
