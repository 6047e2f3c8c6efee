description: Sets retry conditions, backoff, budgets and hedging. Kong has no such plugin.
example: {retries: 2, per_try_timeout: 500, backoff: 25}
failure: When the retries or the budget run out, the client gets the result of the last attempt.
reach_reviewed: true
cases:
  - config: {}
benchmark: {}
