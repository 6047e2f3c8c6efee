# The hybrid-mode demo: one control plane, three data planes behind one port, and two example services. demo.sh
# walks through it; `docker-compose up -d` (or `docker compose up -d`) only starts it.
#
# The images are built by `make images`. Nothing secret is in here: the certificate that the control plane shares with
# the first three data planes is made at the first start and stays in the volume "cluster". The other two join with a
# token, DEMO_JOIN, and get certificates of their own.
#
# DEMO_TAG is the tag of the images. DEMO_PROXY_PORT, DEMO_ADMIN_PORT and DEMO_MANAGER_PORT are this machine's ports,
# DEMO_GRAFANA_PORT and DEMO_PROMETHEUS_PORT those of the profile "metrics". The Admin API is for this machine only.

x-hardened: &hardened
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped

x-dataplane: &dataplane
  <<: *hardened
  image: sluice/dataplane:${DEMO_TAG:-latest}
  environment:
    SLUICE_CLUSTER_CONTROL_PLANE: controlplane:8005
    SLUICE_CLUSTER_CERT: /etc/sluice/cluster/cluster.crt
    SLUICE_CLUSTER_CERT_KEY: /etc/sluice/cluster/cluster.key
    SLUICE_STATUS_LISTEN: 0.0.0.0:8007
    SLUICE_PROXY_ACCESS_LOG: "off"
    # Docker answers for addresses itself, and passes all other questions on to where there may be nobody.
    SLUICE_DNS_ORDER: LAST,A,CNAME,SRV
  depends_on:
    certificate:
      condition: service_completed_successfully
  healthcheck:
    test: ["CMD", "sluice", "health"]
    interval: 2s
    timeout: 5s
    retries: 10
  # The balancer finds the nodes under this name.
  networks:
    default:
      aliases: [dataplane]
  stop_grace_period: 20s

x-joining: &joining
  # TOKEN@controlplane:8005, which `sluice-controlplane token create` prints; a node needs it once.
  SLUICE_JOIN: ${DEMO_JOIN:-}
  SLUICE_STATUS_LISTEN: 0.0.0.0:8007
  SLUICE_PROXY_ACCESS_LOG: "off"
  SLUICE_DNS_ORDER: LAST,A,CNAME,SRV

services:
  certificate:
    image: sluice/controlplane:${DEMO_TAG:-latest}
    command: hybrid gen_cert --keep /etc/sluice/cluster/cluster.crt /etc/sluice/cluster/cluster.key
    healthcheck:
      disable: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - cluster:/etc/sluice/cluster

  controlplane:
    <<: *hardened
    image: sluice/controlplane:${DEMO_TAG:-latest}
    environment:
      SLUICE_ADMIN_LISTEN: 0.0.0.0:8001
      SLUICE_ADMIN_GUI_LISTEN: 0.0.0.0:8002
      SLUICE_ADMIN_GUI_URL: http://localhost:${DEMO_MANAGER_PORT:-8002},http://127.0.0.1:${DEMO_MANAGER_PORT:-8002}
      SLUICE_ADMIN_GUI_API_URL: http://localhost:${DEMO_ADMIN_PORT:-8001}
      SLUICE_STATUS_LISTEN: 0.0.0.0:8006
      SLUICE_CLUSTER_ADVERTISE: controlplane:8005
      SLUICE_CLUSTER_CERT: /etc/sluice/cluster/cluster.crt
      SLUICE_CLUSTER_CERT_KEY: /etc/sluice/cluster/cluster.key
    depends_on:
      certificate:
        condition: service_completed_successfully
    healthcheck:
      test: ["CMD", "sluice", "health"]
      interval: 2s
      timeout: 5s
      retries: 10
    ports:
      - "127.0.0.1:${DEMO_ADMIN_PORT:-8001}:8001"
      - "127.0.0.1:${DEMO_MANAGER_PORT:-8002}:8002"
    volumes:
      - controlplane:/var/lib/sluice
      - cluster:/etc/sluice/cluster:ro

  dataplane-1:
    <<: *dataplane
    volumes:
      - dataplane-1:/var/lib/sluice
      - cluster:/etc/sluice/cluster:ro
  dataplane-2:
    <<: *dataplane
    volumes:
      - dataplane-2:/var/lib/sluice
      - cluster:/etc/sluice/cluster:ro
  dataplane-3:
    <<: *dataplane
    volumes:
      - dataplane-3:/var/lib/sluice
      - cluster:/etc/sluice/cluster:ro
  dataplane-4:
    <<: *dataplane
    profiles: [five]
    environment: *joining
    volumes:
      - dataplane-4:/var/lib/sluice
  dataplane-5:
    <<: *dataplane
    profiles: [five]
    environment: *joining
    volumes:
      - dataplane-5:/var/lib/sluice

  # One port in front of all nodes that are ready. Elsewhere this is the load balancer that you have.
  front:
    <<: *hardened
    image: sluice/demo:${DEMO_TAG:-latest}
    entrypoint: [front]
    command: [-listen, "0.0.0.0:8000", -name, dataplane, -port, "8000", -ready, "8007"]
    ports:
      - "127.0.0.1:${DEMO_PROXY_PORT:-8000}:8000"

  upstream-1:
    <<: *hardened
    image: sluice/demo:${DEMO_TAG:-latest}
  upstream-2:
    <<: *hardened
    image: sluice/demo:${DEMO_TAG:-latest}

  # docker-compose --profile metrics up -d
  prometheus:
    image: prom/prometheus:v3.5.0
    profiles: [metrics]
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=7d
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    ports:
      - "127.0.0.1:${DEMO_PROMETHEUS_PORT:-9090}:9090"
    volumes:
      - ./prometheus:/etc/prometheus:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.1.1
    profiles: [metrics]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/sluice.json
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    depends_on: [prometheus]
    ports:
      - "127.0.0.1:${DEMO_GRAFANA_PORT:-3000}:3000"
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana

volumes:
  cluster: {}
  controlplane: {}
  dataplane-1: {}
  dataplane-2: {}
  dataplane-3: {}
  dataplane-4: {}
  dataplane-5: {}
  prometheus: {}
  grafana: {}
