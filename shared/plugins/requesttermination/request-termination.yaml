example: {status_code: 503, message: Down for maintenance}
failure: The plugin responds by itself, so it works while the upstream is down.
reach_reviewed: true
cases:
  - config: {echo: true}
    stream_error: Unimplemented
    responds: true
denials:
  - config: {status_code: 403, trigger: X-Deny}
    denied: {headers: {X-Deny: a}}
    status: 403
