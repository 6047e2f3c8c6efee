example: {limits: {sms: {minute: 10}}, policy: cluster}
failure: |
  A request over the limit gets 429. While a [Redis server](../rate-limiting.md#redis) is down, requests for its keys pass uncounted,
  or get 500 with `fault_tolerant: false`. With policy `cluster` and the control plane down, each node admits its share of the limit
  and what it had already been granted, regardless of `fault_tolerant`.
reach_reviewed: true
form: {limits: {video: {minute: 5}}}
cases:
  - config: {limits: {a: {minute: 100}}, policy: local}
benchmark: {config: {limits: {video: {hour: 1000000000}}}}
