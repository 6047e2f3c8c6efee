example: {traces_endpoint: "http://collector.internal:4318/v1/traces"}
failure: |
  Requests are unaffected. Batches are retried from a bounded [queue](../production/logs.md#log-and-trace-queues), but only after network
  errors, 429, 502, 503 and 504, or their gRPC counterparts. Partial success is logged.
reach_reviewed: true
form: {traces_endpoint: "http://127.0.0.1:9/v1/traces"}
cases:
  - config: {traces_endpoint: "http://$SINK"}
changes:
  - {config: {traces_endpoint: "http://$SINK"}, cached: together}
calls:
  - config: {traces_endpoint: "http://$PEER", queue: {max_batch_size: 1, max_retry_time: 0}}
    input: NoInput
    outage: 200
