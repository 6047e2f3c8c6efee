# A typical Kong on PostgreSQL, with its migration jobs. It shows, and is used to test, that moving to Sluice requires
# changing only the image name, which sluice.yml overrides.
#
#   head -c 12 /dev/urandom | base64 >POSTGRES_PASSWORD
#   docker-compose -f docker-compose.yml -f sluice.yml up -d

x-database-settings: &database-settings
  KONG_DATABASE: postgres
  KONG_PG_HOST: db
  KONG_PG_DATABASE: kong
  KONG_PG_USER: kong
  KONG_PG_PASSWORD_FILE: /run/secrets/kong_postgres_password

x-migration-job: &migration-job
  image: kong:3.9
  depends_on: [db]
  environment: *database-settings
  secrets: [kong_postgres_password]
  restart: on-failure

services:
  db:
    image: ${POSTGRES_IMAGE:-postgres:16}
    environment:
      POSTGRES_DB: kong
      POSTGRES_USER: kong
      POSTGRES_PASSWORD_FILE: /run/secrets/kong_postgres_password
    secrets: [kong_postgres_password]
    restart: on-failure
    volumes:
      - database:/var/lib/postgresql/data

  kong-migrations:
    <<: *migration-job
    command: kong migrations bootstrap

  kong-migrations-up:
    <<: *migration-job
    # No shell runs this, so "&&" and the rest are further arguments.
    command: kong migrations up && kong migrations finish

  kong:
    image: kong:3.9
    user: kong
    environment:
      <<: *database-settings
      KONG_PREFIX: /var/run/kong
      KONG_PROXY_LISTEN: 0.0.0.0:8000
      KONG_ADMIN_LISTEN: 0.0.0.0:8001
      KONG_ADMIN_GUI_URL: http://localhost:${KONG_GUI_PORT:-8002},http://127.0.0.1:${KONG_GUI_PORT:-8002}
      KONG_ADMIN_GUI_API_URL: http://localhost:${KONG_ADMIN_PORT:-8001}
      KONG_PROXY_ACCESS_LOG: /dev/stdout
      KONG_ADMIN_ACCESS_LOG: /dev/stdout
      KONG_PROXY_ERROR_LOG: /dev/stderr
      KONG_ADMIN_ERROR_LOG: /dev/stderr
      # Ignored with a database, so it need not exist.
      KONG_DECLARATIVE_CONFIG: /opt/kong/kong.yaml
    secrets: [kong_postgres_password]
    ports:
      - "127.0.0.1:${KONG_PROXY_PORT:-8000}:8000"
      - "127.0.0.1:${KONG_ADMIN_PORT:-8001}:8001"
      - "127.0.0.1:${KONG_GUI_PORT:-8002}:8002"
    healthcheck:
      test: ["CMD", "kong", "health"]
      interval: 2s
      timeout: 10s
      retries: 10
    restart: on-failure:5
    read_only: true
    tmpfs: [/tmp, /var/run/kong]
    security_opt: [no-new-privileges]

volumes:
  database: {}

secrets:
  kong_postgres_password:
    file: ./POSTGRES_PASSWORD
