example: {key: "{vault://env/loggly-token}"}
failure: Requests never wait for the [queue](../production/logs.md#log-and-trace-queues). Lost UDP datagrams are not sent again.
reach_reviewed: true
form: {key: walk}
cases:
  - config: {key: k, host: 127.0.0.1, port: $UDP_PORT}
