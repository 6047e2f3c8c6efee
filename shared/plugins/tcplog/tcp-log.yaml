example: {host: logs.internal, port: 5140, tls: true}
failure: Requests are unaffected. Entries wait in a bounded [queue](../production/logs.md#log-and-trace-queues), and losses are counted.
reach_reviewed: true
form: {host: 127.0.0.1, port: 9}
cases:
  - config: {host: 127.0.0.1, port: $SINK_PORT}
no_calls: It does not use HTTP.
