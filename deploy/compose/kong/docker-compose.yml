# A typical Kong hybrid deployment, with Kong's settings, commands, health checks, user and read-only root file
# system. It shows, and is used to test, that moving to Sluice requires changing only the image names,
# which sluice.yml overrides.
#
#   mkdir cluster && docker run --rm --user "$(id -u)" -v "$PWD/cluster:/cluster" sluice/controlplane \
#     kong hybrid gen_cert /cluster/cluster.crt /cluster/cluster.key && chmod 644 cluster/cluster.key
#   docker-compose -f docker-compose.yml -f sluice.yml up -d

x-kong-control-plane: &kong-control-plane
  KONG_ROLE: control_plane
  KONG_DATABASE: postgres
  KONG_PG_HOST: kong-database
  KONG_PG_USER: kong
  KONG_PG_PASSWORD_FILE: /run/secrets/kong_postgres_password
  KONG_PREFIX: /var/run/kong
  KONG_CLUSTER_MTLS: shared
  KONG_CLUSTER_CERT: /cluster/cluster.crt
  KONG_CLUSTER_CERT_KEY: /cluster/cluster.key
  KONG_CLUSTER_LISTEN: 0.0.0.0:8005
  KONG_CLUSTER_TELEMETRY_LISTEN: 0.0.0.0:8006
  KONG_ADMIN_LISTEN: 0.0.0.0:8001, 0.0.0.0:8444 ssl
  KONG_ADMIN_GUI_LISTEN: 0.0.0.0:8002, 0.0.0.0:8445 ssl
  KONG_ADMIN_GUI_URL: http://localhost:${KONG_GUI_PORT:-8002},http://127.0.0.1:${KONG_GUI_PORT:-8002}
  KONG_ADMIN_GUI_API_URL: http://localhost:${KONG_ADMIN_PORT:-8001}
  KONG_ADMIN_ACCESS_LOG: /dev/stdout
  KONG_ADMIN_ERROR_LOG: /dev/stderr

services:
  kong-database:
    image: ${POSTGRES_IMAGE:-postgres:16}
    environment:
      POSTGRES_DB: kong
      POSTGRES_USER: kong
      POSTGRES_PASSWORD_FILE: /run/secrets/kong_postgres_password
    secrets:
      - kong_postgres_password
    restart: on-failure
    volumes:
      - kong_data:/var/lib/postgresql/data

  kong-migrations:
    image: kong:3.9
    command: kong migrations bootstrap
    depends_on:
      - kong-database
    environment: *kong-control-plane
    secrets:
      - kong_postgres_password
    volumes:
      - ./cluster:/cluster:ro
    restart: on-failure

  kong-migrations-up:
    image: kong:3.9
    command: kong migrations up && kong migrations finish
    depends_on:
      - kong-database
    environment: *kong-control-plane
    secrets:
      - kong_postgres_password
    volumes:
      - ./cluster:/cluster:ro
    restart: on-failure

  kong-cp:
    image: kong:3.9
    user: kong
    environment: *kong-control-plane
    secrets:
      - kong_postgres_password
    ports:
      - "127.0.0.1:${KONG_ADMIN_PORT:-8001}:8001"
      - "127.0.0.1:${KONG_GUI_PORT:-8002}:8002"
    healthcheck:
      test: ["CMD", "kong", "health"]
      interval: 2s
      timeout: 10s
      retries: 10
    restart: on-failure:5
    read_only: true
    volumes:
      - kong_prefix_vol:/var/run/kong
      - ./cluster:/cluster:ro
    tmpfs:
      - /tmp
    security_opt:
      - no-new-privileges

  kong-dp:
    image: kong:3.9
    command: kong docker-start
    environment:
      KONG_ROLE: data_plane
      KONG_DATABASE: "off"
      KONG_PREFIX: /usr/local/kong
      KONG_CLUSTER_MTLS: shared
      KONG_CLUSTER_CERT: /cluster/cluster.crt
      KONG_CLUSTER_CERT_KEY: /cluster/cluster.key
      KONG_LUA_SSL_TRUSTED_CERTIFICATE: system,/cluster/cluster.crt
      KONG_CLUSTER_CONTROL_PLANE: kong-cp:8005
      KONG_CLUSTER_TELEMETRY_ENDPOINT: kong-cp:8006
      KONG_PROXY_LISTEN: 0.0.0.0:8000 reuseport backlog=16384, 0.0.0.0:8443 http2 ssl
      KONG_STATUS_LISTEN: 0.0.0.0:8100
      KONG_PROXY_ACCESS_LOG: /dev/stdout
      KONG_PROXY_ERROR_LOG: /dev/stderr
      KONG_NGINX_WORKER_PROCESSES: "1"
    ports:
      - "127.0.0.1:${KONG_PROXY_PORT:-8000}:8000"
      - "127.0.0.1:${KONG_PROXY_TLS_PORT:-8443}:8443"
    healthcheck:
      test: ["CMD", "kong", "health"]
      interval: 2s
      timeout: 10s
      retries: 10
    restart: on-failure
    volumes:
      - ./cluster:/cluster:ro

volumes:
  kong_data: {}
  kong_prefix_vol:
    driver_opts:
      type: tmpfs
      device: tmpfs

secrets:
  kong_postgres_password:
    file: ./POSTGRES_PASSWORD
