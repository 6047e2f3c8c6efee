example: {http_endpoint: "https://logs.example.com/ingest", queue: {max_batch_size: 100}}
failure: |
  Requests are unaffected. Failed batches are retried from a bounded [queue](../production/logs.md#log-and-trace-queues).
  A 4xx other than 408 or 429 drops the batch.
reach_reviewed: true
form: {http_endpoint: "http://127.0.0.1:9/log"}
cases:
  - config: {http_endpoint: "http://$SINK"}
calls:
  - config: {http_endpoint: "http://$PEER", queue: {max_batch_size: 1, max_retry_time: 0}}
    input: NoInput
    outage: 200
