example: {path: /var/log/sluice/requests.log}
failure: Requests are unaffected. Entries wait in a bounded [queue](../production/logs.md#log-and-trace-queues), and losses are counted.
reach_reviewed: true
form: {path: /tmp/walk.log}
cases:
  - config: {path: $DIR/log}
benchmark: {config: {path: /dev/null}}
