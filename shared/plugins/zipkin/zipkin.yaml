example: {http_endpoint: "http://zipkin.internal:9411/api/v2/spans", sample_ratio: 0.1}
failure: |
  Requests are unaffected. Failed batches are retried from a bounded [queue](../production/logs.md#log-and-trace-queues).
  A 4xx other than 408 or 429 drops the batch.
reach_reviewed: true
cases:
  - config: {http_endpoint: "http://$SINK"}
changes:
  - {config: {sample_ratio: 1}, cached: together}
calls:
  - config: {http_endpoint: "http://$PEER", sample_ratio: 1, queue: {max_batch_size: 1, max_retry_time: 0}}
    input: NoInput
    outage: 200
