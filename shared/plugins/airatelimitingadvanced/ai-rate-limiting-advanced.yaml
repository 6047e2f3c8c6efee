description: |
  [Enforces token and cost budgets](../how-to/ai-rate-limiting-advanced.md) for LLM calls.
example: {strategy: cluster, policies: [{limits: [{limit: 100000, window_size: 86400}]}]}
failure: An exhausted budget causes a 429. Nodes [keep counting locally](../how-to/ai-rate-limiting-advanced.md#on-failure) during an outage.
reach_reviewed: true
harmless_fields: [path] # of a URL
form: {llm_providers: [{name: mistral, limit: [1000], window_size: [60]}]}
cases:
  - config: {strategy: local, policies: [{limits: [{limit: 100000, window_size: 60}]}]}
benchmark: {skip: It counts the tokens of an AI proxy.}
