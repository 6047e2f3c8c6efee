# promtool test rules single.rules.test.yml
rule_files: [sluice.rules.yml]
evaluation_interval: 1m
tests:
  - name: two single processes with their own stores
    interval: 1m
    input_series:
      - {series: 'up{job="sluice-dataplane", instance="a"}', values: 1x30}
      - {series: 'up{job="sluice-dataplane", instance="b"}', values: 1x30}
      - {series: 'sluice_controlplane_leader{job="sluice-dataplane", instance="a"}', values: 1x30}
      - {series: 'sluice_controlplane_leader{job="sluice-dataplane", instance="b"}', values: 1x30}
      - {series: 'sluice_controlplane_revision{job="sluice-dataplane", instance="a"}', values: 7x30}
      - {series: 'sluice_controlplane_revision{job="sluice-dataplane", instance="b"}', values: 3x30}
      - {series: 'sluice_dataplane_revision{job="sluice-dataplane", instance="a"}', values: 7x30}
      - {series: 'sluice_dataplane_revision{job="sluice-dataplane", instance="b"}', values: 3x30}
      - {series: 'sluice_store_writable{job="sluice-dataplane", instance="a"}', values: 1x30}
      - {series: 'sluice_store_writable{job="sluice-dataplane", instance="b"}', values: 1x30}
      - {series: 'kong_datastore_reachable{job="sluice-dataplane", instance="a"}', values: 1x10 0x9 1x9}
      - {series: 'kong_datastore_reachable{job="sluice-dataplane", instance="b"}', values: 1x30}
      - {series: 'sluice_problems{check="all_nodes_drained", job="sluice-dataplane", instance="a"}', values: 1x30}
      - {series: 'sluice_problems{check="all_nodes_drained", job="sluice-dataplane", instance="b"}', values: 0x20 1x9}
      - {series: 'sluice_problems{check="disk_unwritable", job="sluice-dataplane", instance="a"}', values: 0x30}
      - {series: 'sluice_problems{check="disk_unwritable", job="sluice-dataplane", instance="b"}', values: 0x20 1x9}
      - {series: 'sluice_problems{check="node_lagging", job="sluice-dataplane", instance="a"}', values: 0x30}
      - {series: 'sluice_problems{check="node_lagging", job="sluice-dataplane", instance="b"}', values: 0x20 1x9}
    promql_expr_test:
      - {eval_time: 8m, expr: ALERTS}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS)
        exp_samples:
          - {labels: '{alertname="SluiceStoreUnreadable"}', value: 1}
      - eval_time: 28m
        expr: count by (alertname) (ALERTS)
        exp_samples:
          - {labels: '{alertname="SluiceAllNodesDrained"}', value: 1}
          - {labels: '{alertname="SluiceConfigurationNotOnDisk"}', value: 1}
          - {labels: '{alertname="SluiceNodeBehind"}', value: 1}
