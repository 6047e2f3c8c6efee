example: {aws_region: eu-west-1, function_name: orders}
failure: |
  A failed function causes a 502, and an event over Lambda's size limit a 413. A timeout, another AWS error or a response over 16 MiB
  causes a 500, and the cause is logged. A failed credential lookup is retried after 1 s.
reach_reviewed: true
harmless_fields: [aws_region] # falls back to the node's region
cases:
  - config:
      aws_region: eu-west-1
      aws_key: k
      aws_secret: s
      function_name: f
      host: 127.0.0.1
      port: $UPSTREAM_PORT
      disable_https: true
      forward_request_body: true
    stream_error: Unimplemented
benchmark: {skip: It calls a third-party service.}
no_denials: It takes the place of the upstream.
changes:
  - config: {aws_region: eu-west-1, aws_key: k, aws_secret: s, function_name: f, host: 127.0.0.1, port: $PEER_PORT, disable_https: true, forward_request_headers: true}
    cached: never
calls:
  - config: {aws_region: eu-west-1, aws_key: k, aws_secret: s, function_name: f, host: "127.0.0.1", port: $PORT, disable_https: true}
    input: CallerContent
    outage: 500
