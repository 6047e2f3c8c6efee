description: |
  [Limits requests in sliding or fixed windows](../how-to/rate-limiting-advanced.md), with consumer group tiers and throttling.
example: {limit: [100], window_size: [60], strategy: local}
failure: A request over the limit gets 429. While Redis or the control plane is down, nodes [count locally](../rate-limiting.md#strategies).
reach_reviewed: true
harmless_fields: [path] # of a URL
form: {limit: [5], window_size: [60]}
cases:
  - config: {limit: [100], window_size: [60], strategy: local}
