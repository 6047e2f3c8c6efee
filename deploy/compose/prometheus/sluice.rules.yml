# Alerts for Sluice. "page" wakes somebody up, "ticket" can wait until the morning. Those about requests need the
# plugin prometheus with status_code_metrics, latency_metrics and upstream_health_metrics.
groups:
  - name: sluice-planes
    rules:
      - alert: SluiceNoDataPlane
        expr: absent(up{job="sluice-dataplane"} == 1)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: No data plane answers
          description: No data plane answers on its status port, so probably nobody is served.
      - alert: SluiceDataPlaneDown
        expr: up{job="sluice-dataplane"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} does not answer
          description: It is known by its name and does not answer on its status port for two minutes.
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
        expr: min(sluice_control_planes{state="down"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: A control plane has stopped sending heartbeats
          description: It has crashed or cannot reach PostgreSQL. See /clustering/control-planes of the Admin API.
      - alert: SluiceLeaderCount
        expr: sum(sluice_controlplane_leader) != 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: The control planes do not have exactly one leader
          description: With none, ACME renewals and expiry stop. With several, they use different stores or a transaction pooler.
      - alert: SluiceControlPlaneBehind
        expr: sluice_controlplane_revision < on() group_left() max(sluice_controlplane_revision offset 1m)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: A control plane is more than a minute behind
          description: Its data planes get an old configuration. Check its connection to PostgreSQL.
      - alert: SluiceStoreUnreadable
        expr: kong_datastore_reachable{job="sluice-controlplane"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The control plane can not read its store
          description: PostgreSQL is unreachable or the store is damaged. The cause is at /status and in the log.
      - alert: SluiceStoreNotWritable
        expr: sluice_store_writable == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The control plane can not write its store
          description: Changes are refused, traffic and the nodes go on. Why is at /status of the control plane; a full disk passes when there is room.
      - alert: SluiceNodeDisconnected
        expr: kong_control_plane_connected == 0 unless on() (max(up{job="sluice-controlplane"}) == 0)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} is not connected
          description: It serves the configuration that it has. Why it is not connected is at /status of its status port.
      - alert: SluiceNodeBehind
        expr: sluice_dataplane_revision < on() group_left() max(sluice_controlplane_revision)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} serves an old configuration
          description: It serves revision {{ $value }}. If it has refused a newer one, the reason is at /clustering/data-planes of the Admin API.
      - alert: SluiceConfigurationNotOnDisk
        expr: kong_datastore_reachable{job="sluice-dataplane"} == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} can not keep its configuration on disk
          description: It would have none after a restart while the control plane is away.
      # Nodes that have joined get a new certificate each twelve hours, so six hours are left only when that fails.
      - alert: SluiceCertificateNotRenewed
        expr: kong_data_plane_cluster_cert_expiry_timestamp - time() < 6 * 3600
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: The certificate of data plane {{ $labels.instance }} ends in {{ $value | humanizeDuration }}
          description: Without a new one it can not connect to the control plane any more. It goes on serving what it has.
      - alert: SluiceCertificateEnds
        expr: kong_data_plane_cluster_cert_expiry_timestamp - time() < 14 * 86400 > 2 * 86400
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: The certificate of data plane {{ $labels.instance }} ends in {{ $value | humanizeDuration }}
          description: Give both planes a new cluster_cert, or let the node join with a token.
  - name: sluice-requests
    rules:
      - alert: SluiceErrors
        expr: |
          sum by (service) (rate(kong_http_requests_total{code=~"5.."}[5m]))
            / sum by (service) (rate(kong_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.service }} fail"
          description: More than one in twenty requests of the last five minutes was answered with 5xx.
      - alert: SluiceSlow
        expr: histogram_quantile(0.99, sum by (service, le) (rate(kong_request_latency_ms_bucket[5m]))) > 1000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: One in a hundred requests to {{ $labels.service }} takes {{ $value | humanize }} ms or more
          description: Compare kong_kong_latency_ms, which is the gateway's own part, with kong_upstream_latency_ms.
      - alert: SluiceTargetDown
        expr: max by (upstream, target) (kong_upstream_target_health{state=~"unhealthy|dns_error"}) == 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Target {{ $labels.target }} of {{ $labels.upstream }} is not healthy
          description: At least one data plane gives it no traffic.
      - alert: SluicePluginPanics
        expr: increase(sluice_dataplane_plugin_panics_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: A plugin panics on {{ $labels.instance }}
          description: The requests were answered with 500; the log of the node has where it happened.
      - alert: SluiceTooManySeries
        expr: increase(kong_nginx_metric_errors_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: Data plane {{ $labels.instance }} drops measurements
          description: There are too many series; per_consumer of the plugin prometheus makes most of them.
