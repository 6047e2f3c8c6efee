# Scrapes the demo. For another deployment, change the host names.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files:
  - sluice.rules.yml
scrape_configs:
  - job_name: sluice-dataplane
    dns_sd_configs:
      - names: [dataplane]
        type: A
        port: 8007
        refresh_interval: 5s
  - job_name: sluice-controlplane
    static_configs:
      - targets: [controlplane:8006]
