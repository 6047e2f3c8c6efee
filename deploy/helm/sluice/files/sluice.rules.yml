# Alerts for Sluice. Severity "page" is urgent; "ticket" can wait for working hours. Request alerts need the
# prometheus plugin with status_code_metrics and latency_metrics.
#
# What a control plane can know is decided by its checks, sluice_problems. With "and on()", another of its
# metrics adds the labels. With "or on()", the nodes' metrics also raise the alert, even while it is down.
#
# A process with both planes is scraped in the job sluice-dataplane. Several of them may each have their own
# store, so their leaders and revisions are not compared.
groups:
  - name: sluice-planes
    rules:
      - alert: SluiceNoDataPlane
        expr: absent(up{job="sluice-dataplane"} == 1)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: All data planes are down
          description: No data plane responds on its status port, so traffic is probably not being served.
      - alert: SluiceDataPlaneDown
        expr: up{job="sluice-dataplane"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} is down
          description: Its status port has been unreachable for two minutes.
      - alert: SluiceControlPlaneDown
        expr: up{job="sluice-controlplane"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Control plane {{ $labels.instance }} is down
          description: Its data planes keep serving and fail over. If no control plane is left, the configuration cannot change and new nodes get none.
      - alert: SluiceNoControlPlane
        expr: max(up{job="sluice-controlplane"}) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: All control planes are down
          description: Data planes keep serving, but writes, new nodes and new OAuth2 tokens fail, and cluster rate limits are enforced per node.
      - alert: SluiceControlPlaneMissing
        expr: min(sluice_problems{check="control_plane_down"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: A control plane has stopped sending heartbeats
          description: It has crashed or cannot reach PostgreSQL. See /clustering/control-planes of the Admin API.
      - alert: SluiceLeaderCount
        expr: sum(sluice_controlplane_leader{job!="sluice-dataplane"}) != 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: The control planes do not have exactly one leader
          description: With none, ACME renewals and expiry stop. With several, they use different stores or a transaction pooler.
      - alert: SluiceControlPlaneBehind
        expr: |
          sluice_controlplane_revision{job!="sluice-dataplane"}
            < on() group_left() max(sluice_controlplane_revision{job!="sluice-dataplane"} offset 1m)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: A control plane is more than a minute behind
          description: Its data planes get an old configuration. Check its connection to PostgreSQL.
      # Only a process with a control plane has sluice_store_writable.
      - alert: SluiceStoreUnreadable
        expr: kong_datastore_reachable{job="sluice-controlplane"} == 0 or (kong_datastore_reachable == 0 and sluice_store_writable)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The control plane cannot read its store
          description: PostgreSQL is unreachable or the store is damaged. The cause is at /status and in the log.
      - alert: SluiceStoreLost
        expr: max by (check) (sluice_problems{check="store_lost"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The control plane has another store in place of its own
          description: Data planes keep serving; do not restart them. "sluice status" has the cause and the remedy.
      - alert: SluiceQuotaEvicted
        expr: max by (check) (sluice_problems{check="quota_evicted"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: Some clients' quotas have started again from zero
          description: The control plane's counter table was full of windows of a day or more. Raise rate_limiting_max_keys.
      - alert: SluiceWritesLost
        expr: max by (check) (sluice_problems{check="writes_lost"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The store has lost writes
          description: Revoked credentials may work again. List the writes with "sluice nodes release --dry-run", repeat them, and release the rest.
      - alert: SluiceKongChanged
        expr: max by (check) (sluice_problems{check="kong_changed"}) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Kong's tables have changes that the store has not copied
          description: Credentials that were revoked through Kong may still work. "sluice status" names the tables and the remedy.
      - alert: SluiceStoreNotWritable
        expr: max without (check) (sluice_problems{check="store_unwritable"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The control plane cannot write its store
          description: Writes are rejected; traffic is unaffected. See /status on the control plane. After a full disk, it recovers once space is freed.
      - alert: SluiceNodeDisconnected
        expr: kong_control_plane_connected == 0 unless on() (max(up{job="sluice-controlplane"}) == 0)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} is not connected
          description: It keeps serving its current configuration. See /status on its status port for the cause.
      - alert: SluiceHandshakesFailing
        expr: max by (check) (sluice_problems{check="handshake_failed"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A certificate keeps data planes from connecting
          description: They get no changes. Run sluice status for their addresses and the fix.
      # A killed node is a problem for 15 minutes, so one alone raises no alert.
      - alert: SluiceNodesVanishing
        expr: max by (check) (sluice_problems{check="node_disconnected"}) > 0
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: Data planes keep vanishing without a shutdown, or none is connected
          description: Run sluice status for their names. Those that still run get no changes.
      - alert: SluiceNodesUnknown
        expr: max by (check) (sluice_problems{check="node_unknown"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Data planes have not left a control plane that sends no heartbeats
          description: Run sluice status for their names. They get no changes.
      # A process with both planes may know only its own node, so any that still serves clears the alert.
      - alert: SluiceAllNodesDrained
        expr: |
          max by (check) (sluice_problems{check="all_nodes_drained"}) > 0
            unless on() (sluice_problems{check="all_nodes_drained"} == 0 and on(job, instance) sluice_dataplane_revision)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Every connected data plane is draining
          description: Load balancers have no ready node. Start one, or run sluice nodes drain --off ID.
      # The planes are scraped at different moments, so their latest samples differ while writes continue.
      - alert: SluiceNodeBehind
        expr: |
          sluice_dataplane_revision < on() group_left() max(sluice_controlplane_revision{job!="sluice-dataplane"} offset 1m)
            or on() max by (check) (sluice_problems{check="node_lagging"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ or $labels.instance "(see sluice status)" }} serves an old configuration
          description: "{{ if $labels.instance }}It serves revision {{ $value }}. {{ end }}If it rejected a newer one, see /clustering/data-planes in the Admin API."
      # Every control plane reports all data planes, hence max.
      - alert: SluiceNodeStuck
        expr: |
          max by (node_id, hostname, state) (sluice_data_plane_stuck) == 1
            and on() sluice_problems{check="node_stuck"} > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Data plane {{ $labels.hostname }} is connected but does not follow the configuration ({{ $labels.state }})
          description: Changes, including revoked credentials, do not reach it. "sluice nodes" shows the reason; "sluice nodes release" releases held nodes.
      - alert: SluiceEntityNotApplied
        expr: |
          max by (kind, id, name, workspace_id, outcome, field, message) (sluice_config_entity_error{outcome!="blocking"})
            and on() sluice_problems{check=~"held_back|node_stuck"} > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.kind }} {{ or $labels.name $labels.id }} is not applied on {{ $value }} data plane(s) ({{ $labels.outcome }})"
          description: "{{ with $labels.field }}{{ . }}: {{ end }}{{ $labels.message }}"
      - alert: SluiceEntityBlocksRequests
        expr: |
          max by (kind, id, name, workspace_id, field, message) (sluice_config_entity_error{outcome="blocking"})
            and on() sluice_problems{check="held_back"} > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Requests that need {{ $labels.kind }} {{ or $labels.name $labels.id }} get 503 on {{ $value }} data plane(s)"
          description: "{{ with $labels.field }}{{ . }}: {{ end }}{{ $labels.message }}"
      # The next two stand in when no control plane is scraped.
      - alert: SluiceNodeNotFollowing
        expr: |
          sluice_dataplane_revision != sluice_dataplane_head_revision and changes(sluice_dataplane_revision[1m]) == 0
            unless on() sluice_data_plane_stuck
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Data plane {{ $labels.instance }} does not follow its control plane
          description: Changes, including revoked credentials, do not reach it. See /status on its status port for the reason.
      - alert: SluiceNodeHoldsBack
        expr: sluice_dataplane_held_back_entities > 0 unless on() sluice_config_entity_error
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} holds back {{ $value }} entities
          description: See configuration.held_back in /status on its status port for the entities and reasons.
      - alert: SluiceConfigurationNotOnDisk
        expr: |
          (kong_datastore_reachable{job="sluice-dataplane"} == 0 unless sluice_store_writable)
            or on() max by (check) (sluice_problems{check="disk_unwritable"}) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ or $labels.instance "(see sluice status)" }} cannot write its disk cache
          description: It cannot restore its current configuration if it restarts while the control plane is down.
      # Joined nodes renew their certificates every 12 hours, so 6 hours remain only if renewal fails.
      - alert: SluiceCertificateNotRenewed
        expr: kong_data_plane_cluster_cert_expiry_timestamp - time() < 6 * 3600
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: The certificate of data plane {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: Without a renewal it cannot connect to the control plane. It keeps serving its current configuration.
      - alert: SluiceCertificateEnds
        expr: kong_data_plane_cluster_cert_expiry_timestamp - time() < 14 * 86400 > 2 * 86400
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: The certificate of data plane {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: Replace cluster_cert on both planes, or join the node with a token.
  - name: sluice-requests
    rules:
      - alert: SluiceErrors
        expr: |
          sum by (service) (
            rate(sluice_http_requests_failed_total[5m])
              # A data plane of an older release does not count failed requests.
              or (rate(kong_http_requests_total{code=~"5.."}[5m]) unless on (instance) sluice_http_requests_failed_total)
          ) / sum by (service) (rate(kong_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.service }} fail"
          description: More than 5% of the requests in the last five minutes failed. Configured responses, such as a maintenance page, do not count.
      - alert: SluiceServiceFailing
        expr: max by (check) (sluice_problems{check=~"failing_service|refusing_service|aborted_requests"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.check }}: {{ $value }} service(s)"
          description: Run sluice status for their names, and sluice requests for the reasons.
      - alert: SluiceRouteLost
        expr: max(sluice_problems{check="unrouted_requests"}) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: After a change, the requests of {{ $value }} route(s) no longer reach them
          description: Run sluice status for their names, and sluice history for the change.
      - alert: SluiceSlow
        expr: histogram_quantile(0.99, sum by (service, le) (rate(kong_request_latency_ms_bucket[5m]))) > 1000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: p99 latency of {{ $labels.service }} is {{ $value | printf "%.0f" }} ms
          description: Compare kong_kong_latency_ms (time in the gateway) with kong_upstream_latency_ms.
      - alert: SluiceTargetDown
        expr: |
          max by (upstream, target) (kong_upstream_target_health{state=~"unhealthy|dns_error"}) == 1
            or on() max by (check) (sluice_problems{check=~"unhealthy_target|unresolved_target"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Target {{ if $labels.target }}{{ $labels.target }} of {{ $labels.upstream }}{{ else }}(see sluice status){{ end }} is unhealthy
          description: At least one data plane has taken it out of rotation.
      - alert: SluiceTargetNotResponding
        expr: max by (check) (sluice_problems{check="unresponsive_target"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} target(s) still get requests, but do not respond"
          description: Run sluice status for their names.
      # The control planes' metric stands in for data planes that are not scraped.
      - alert: SluiceDependencyDown
        expr: |
          count by (kind, name) (sluice_dependency_up == 0) or max by (kind, name) (sluice_dependency_failing_data_planes > 0)
            or on() max by (check) (sluice_problems{check="dependency_down"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ if $labels.kind }}{{ $labels.kind }} {{ $labels.name }} fails for {{ $value }} node(s){{ else }}A dependency (see sluice status) fails{{ end }}"
          description: Plugins that need it refuse requests, or work without it. The nodes' logs have the error.
      - alert: SluiceLimitNotEnforced
        expr: max by (check) (sluice_problems{check="limit_not_enforced"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Rate limits cannot count in {{ $value }} Redis server(s)
          description: They count per node or respond with 500. Run sluice status for the server and its reply.
      - alert: SluiceSharedRedis
        expr: max by (check) (sluice_problems{check="shared_redis"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A cache shares {{ $value }} Redis server(s) with rate limits
          description: Cached responses can evict the counters of quotas. Move the cache to another server.
      - alert: SluiceCapacityReached
        expr: max by (check) (sluice_problems{check="capacity_reached"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Data planes have reached {{ $value }} capacity limit(s)
          description: A cache, queue or table is too small for the traffic. Run sluice status for the setting to raise.
      - alert: SluiceOutageShares
        expr: max by (check) (sluice_problems{check="outage_shares"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Data planes cannot lease quota from the control plane
          description: Their cluster limits admit only a share, so they may refuse clients that have quota left. Run sluice status for the nodes.
      - alert: SluiceCertificateExpiry
        expr: max by (check) (sluice_problems{check=~"certificate_.*"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.check }}: {{ $value }} certificate(s)"
          description: Run sluice status for their names and dates.
      - alert: SluiceConfigurationMistake
        expr: max by (check) (sluice_problems{check=~".*_authentication|literal_.*|duplicate_route|unusable_url|wrong_port|untrusted_proxy|cookie_misses|route_collision|needs_store|hidden_plugin|.*_not_loaded"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.check }}: {{ $value }} problem(s)"
          description: Run sluice status for the entities and the fixes.
      - alert: SluicePluginPanics
        expr: increase(sluice_dataplane_plugin_panics_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: A plugin panics on {{ $labels.instance }}
          description: The affected requests got 500. See the node's log for the location.
      - alert: SluiceTooManySeries
        expr: increase(kong_nginx_metric_errors_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} is dropping metric samples
          description: There are too many series, usually because of per_consumer in the prometheus plugin.
  - name: sluice-resources
    rules:
      - alert: SluiceMemoryBudgetExhausted
        expr: increase(sluice_dataplane_memory_budget_refusals_total[2m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Data plane {{ $labels.instance }} is refusing requests for lack of memory
          description: Requests whose bodies must be buffered get 503. Add memory or nodes, or raise memory_budget.
      - alert: SluiceMemoryBudgetHigh
        expr: sluice_dataplane_memory_budget_used_bytes / sluice_dataplane_memory_budget_limit_bytes > 0.7
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} uses over 70% of its memory budget
          description: One client on one route is refused at 75%. Look for large bodies, slow clients and slow upstreams.
      - alert: SluiceMemoryPressure
        expr: max_over_time(sluice_dataplane_memory_pressure[2m]) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} is close to its memory limit
          description: Caches and log queues are shrunk, and bodies and connections may be refused. Add memory or nodes.
      - alert: SluiceTempFileBudgetExhausted
        expr: increase(sluice_dataplane_temp_files_refusals_total[2m]) + increase(sluice_dataplane_temp_files_fallbacks_total[2m]) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} has no room for temporary files
          description: Upstreams wait for slow clients, and large uploads are not retried. Raise temp_file_budget.
      - alert: SluiceConnectionsRefused
        expr: increase(sluice_dataplane_connections_refused_total[2m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Data plane {{ $labels.instance }} is refusing {{ $labels.pool }} connections
          description: The pool is full and none of its connections is idle. Add nodes, or raise the limits on open files and memory.
      - alert: SluiceConnectionsEvicted
        expr: increase(sluice_dataplane_connections_evicted_total[5m]) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} is closing idle {{ $labels.pool }} connections early
          description: The pool is full. Requests succeed, but need new connections more often.
      - alert: SluiceStreamsRefused
        expr: increase(sluice_dataplane_streams_refused_total[2m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Data plane {{ $labels.instance }} is refusing HTTP/2 or HTTP/3 requests
          description: The node has too many requests in flight. Look for slow upstreams, or add nodes.
      - alert: SluiceLogLinesDropped
        expr: increase(sluice_log_lines_dropped_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is dropping {{ $labels.log }} log lines"
          description: The log's destination is slow, full or closed. Requests are unaffected.
      - alert: SluiceLogPluginDropsEntries
        expr: sum by (instance, plugin) (increase(sluice_dataplane_log_entries_total{result!="sent"}[10m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.plugin }} on {{ $labels.instance }} is losing entries"
          description: Its destination is slow or down, or rejects them. Requests are unaffected.
      - alert: SluiceSeriesNearLimit
        expr: sluice_dataplane_prometheus_series / sluice_dataplane_prometheus_series_limit > 0.9
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} is close to its limit of metric series
          description: New routes and consumers will get no metrics. Turn off per_consumer or latency_metrics where they are not needed.
      - alert: SluiceFileDescriptorsLow
        expr: process_open_fds{job=~"sluice-.*"} / process_max_fds > 0.95
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has over 95% of its file descriptors open"
          description: Raise its limit on open files.
      - alert: SluiceGarbageCollectionHigh
        expr: rate(go_cpu_classes_gc_total_cpu_seconds_total{job=~"sluice-.*"}[5m]) / go_sched_gomaxprocs_threads > 0.3
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} spends over 30% of its CPUs on garbage collection"
          description: Its heap is probably close to Go's memory limit. Give it more memory.
      - alert: SluiceRestarting
        expr: changes(process_start_time_seconds{job=~"sluice-.*"}[15m]) > 2
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} keeps restarting"
          description: It started three times or more in 15 minutes. Check its log, and whether it was killed for lack of memory.
  # These metrics exist only with kubernetes_controller = on.
  - name: sluice-kubernetes
    rules:
      - alert: SluiceKubernetesNotSynced
        expr: max without (check) (sluice_problems{check="kubernetes_not_synced"}) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The Kubernetes controller on {{ $labels.instance }} is not in sync
          description: A list is incomplete or the store refuses writes, so changes of routes and plugins wait if it is the leader. Its log has the error.
      - alert: SluiceKubernetesWatchFailing
        expr: sluice_kubernetes_watch_failing == 1 and on(instance) sluice_problems{check="kubernetes_watch_failing"} > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot watch the kind {{ $labels.kind }}"
          description: Changes of these objects do not arrive. Check the API server and the controller's RBAC rules.
      - alert: SluiceKubernetesObjectsRejected
        expr: max without (check) (sluice_problems{check="kubernetes_rejected"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses some Kubernetes objects"
          description: The controller's Warning Events name them.
      - alert: SluiceKubernetesUpdatesFailing
        expr: increase(sluice_kubernetes_update_errors_total[2m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot update statuses, Events or Services"
          description: New Gateways and Ingresses may get no address. Its log has the error.
