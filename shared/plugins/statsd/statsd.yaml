example: {host: statsd.internal}
failure: Requests never wait for the [queue](../production/logs.md#log-and-trace-queues). Lost UDP datagrams are not sent again.
reach_reviewed: true
cases:
  - config: {host: 127.0.0.1, port: $UDP_PORT}
