example: {host: logs.internal, port: 5140}
failure: Requests never wait for the [queue](../production/logs.md#log-and-trace-queues). Lost UDP datagrams are not sent again.
reach_reviewed: true
form: {host: 127.0.0.1, port: 9}
cases:
  - config: {host: 127.0.0.1, port: $UDP_PORT}
