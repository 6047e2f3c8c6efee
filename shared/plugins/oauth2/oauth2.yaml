example: {enable_client_credentials: true, scopes: [read, write]}
failure: |
  A missing or invalid token gets 401. While the control plane is down, existing tokens stay valid, and requests for new ones get 503
  with `temporarily_unavailable` and `Retry-After: 1`. A body over 1 MiB is not searched for parameters.
reach_reviewed: true
form: {scopes: [email], enable_client_credentials: true, provision_key: walk}
cases:
  - config: {enable_client_credentials: true, anonymous: $CONSUMER}
