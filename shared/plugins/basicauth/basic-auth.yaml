example: {hide_credentials: true}
failure: Missing or wrong credentials get 401, unless `anonymous` is set.
reach_reviewed: true
cases:
  - config: {anonymous: $CONSUMER}
