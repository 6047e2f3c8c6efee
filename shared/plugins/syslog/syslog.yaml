example: {facility: local0}
failure: Requests are unaffected. Entries wait in a bounded [queue](../production/logs.md#log-and-trace-queues), and losses are counted.
reach_reviewed: true
no_cases: It has only a log phase, and would write to the host's syslog socket.
