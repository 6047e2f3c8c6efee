example: {secret: "{vault://env/session-secret}", storage: cookie}
failure: |
  A `secret` that cannot be resolved has no fallback. An invalid or expired cookie counts as no session. With storage `kong` and the control plane down, existing sessions stay valid,
  a login succeeds without a session, and a logout gets 503. A body over 1 MiB is not searched for `logout_post_arg`.
reach_reviewed: true
cases:
  - config: {secret: s, logout_methods: [POST], read_body_for_logout: true}
