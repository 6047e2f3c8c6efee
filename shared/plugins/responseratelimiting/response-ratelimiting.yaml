example: {limits: {sms: {minute: 10}}, policy: cluster}
failure: |
  A request over the limit gets 429. While a [Redis server](../security/rate-limiting-redis.md) is down, requests for its keys pass uncounted,
  or get 500 with `fault_tolerant: false`. With policy `cluster` and the control plane down, each node admits its share of the limit
  and what it had already been granted, regardless of `fault_tolerant`.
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
