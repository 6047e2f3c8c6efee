description: Transcodes HTTP and JSON to gRPC, using a `.proto` file.
example: {proto: /etc/sluice/orders.proto}
failure: |
  A missing or invalid `.proto` file does not block the configuration. Calls that need it get 500 and the cause is logged. Files are
  checked every 10 s; if one becomes invalid, its last good version stays in use. A JSON or base64 body over 8 MiB gets 413.
  [JSON to gRPC](../traffic/grpc-transcoding.md) has the JSON format, the statuses of failed calls, and where an unusable file is reported.
reach_reviewed: true
cases:
  - config: {proto: $DIR/echo.proto}
    stream_error: Unimplemented
benchmark: {skip: It needs a gRPC upstream.}
no_denials: It only translates between protocols.
changes:
  - skip: A gRPC response has trailers, so it is never stored.
