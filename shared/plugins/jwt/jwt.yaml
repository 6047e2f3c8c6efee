description: Authenticates consumers by JWT. Verified tokens are [cached](../openid-connect.md#caches-and-limits).
example: {claims_to_verify: [exp]}
failure: A missing or invalid token gets 401, unless `anonymous` is set. Expiry is checked only if `claims_to_verify` includes `exp`.
reach_reviewed: true
cases:
  - config: {anonymous: $CONSUMER}
