#!/usr/bin/env bash
# Runs an image in Docker in the ways that deployments start Kong's image.
#
#   scripts/kong-image-test.sh IMAGE
set -euo pipefail
image=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# starts WHAT DOCKER_ARGUMENT... runs a DB-less container, which must stay up with a web UI on its published port, and
# then stop gracefully.
starts() (
  id=$(docker run --detach --cap-drop ALL --publish 127.0.0.1::8002 --env KONG_DATABASE=off "${@:2}")
  trap '[ $? = 0 ] || docker logs --tail 20 "$id"; docker rm --force --volumes "$id" >/dev/null' EXIT
  curl -fsS --output /dev/null --retry 60 --retry-delay 1 --retry-all-errors "$(docker port "$id" 8002)/kconfig.js" 2>/dev/null
  for _ in $(seq 300); do
    if docker exec "$id" kong health >/dev/null 2>&1; then break; fi
    sleep 0.2
  done
  docker exec "$id" kong reload >/dev/null
  docker exec "$id" kong quit >/dev/null || [ $? = 137 ] # the container may exit first, which kills the command
  [ "$(docker wait "$id")" = 0 ]
  if docker logs "$id" 2>&1 | grep 'has started (pid'; then exit 1; fi
  echo "stays in the foreground $1"
)

admin=(--env KONG_ADMIN_LISTEN=0.0.0.0:8001)
printf '%s\n' 'admin_listen = 0.0.0.0:8001' 'my_plugin_url = x' >"$work/settings"
chmod 644 "$work/settings"
starts 'by default, and reads /etc/kong.conf' --volume "$work/settings:/etc/kong.conf:ro" "$image"
starts 'with kong start and a file of any name' --volume "$work/settings:/etc/kong/cp.conf:ro" "$image" kong start -c /etc/kong/cp.conf
starts 'in a shell command' "${admin[@]}" "$image" sh -c 'kong prepare && kong migrations bootstrap && kong start && true'
starts "in an entrypoint that ends with the image's" "${admin[@]}" --entrypoint sh "$image" -c '/docker-entrypoint.sh kong docker-start && true'

timeout 60 docker run --rm --cap-drop ALL --network none --env KONG_DATABASE=off --entrypoint sh "$image" -ec '
  kong start >/tmp/output 2>&1 || { cat /tmp/output; exit 1; }
  if grep ignored /tmp/output; then exit 1; fi
  wget -q -O /dev/null http://127.0.0.1:8001/services
  test -s /usr/local/kong/logs/error.log
  kong stop'
echo 'kong start returns to a custom entrypoint'
