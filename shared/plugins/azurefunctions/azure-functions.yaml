example: {appname: shop, functionname: orders}
failure: A timeout or a response over 16 MiB causes a 500, and the cause is logged. A request body over 16 MiB gets 413.
reach_reviewed: true
form: {appname: walk, functionname: hello}
cases:
  - config: {appname: "127", hostdomain: "0.0.1:$UPSTREAM_PORT", functionname: f, https: false}
    stream_error: Unimplemented
benchmark: {skip: It calls a third-party service.}
no_denials: It takes the place of the upstream.
changes:
  - {config: {appname: "127", hostdomain: "0.0.1:$PEER_PORT", functionname: f, https: false}, body: $USER, cached: never}
calls:
  - config: {appname: "127", hostdomain: "0.0.1:$PORT", functionname: f, https: false}
    input: CallerRequest
