description: |
  [Exports request, bandwidth and latency metrics](../how-to/observability.md) at `/metrics` on `status_listen`.
example: {status_code_metrics: true, latency_metrics: true}
failure: Requests are unaffected. Beyond `metrics_max_series`, samples for new series are dropped and counted.
reach_reviewed: true
cases:
  - config: {}
benchmark: {config: {status_code_metrics: true, latency_metrics: true, bandwidth_metrics: true}}
