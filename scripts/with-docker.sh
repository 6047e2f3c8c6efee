#!/usr/bin/env bash
# Runs a command with a Docker engine: the running one or, as root, a private one. A private engine has its own socket
# and data directory, and runs with the command in PID, network and mount namespaces that disappear with it. Their
# outgoing connections, which apt-get needs in a build, go through slirp4netns and cannot reach this machine's loopback.
#
#   scripts/with-docker.sh COMMAND...
#
# The running engine is used only if it can mount this machine's files. A GitHub job's container has the socket of its
# host's engine, which cannot, and whose published ports are on the host.
#
# If no engine can run, it prints the reason and exits with 77, or with 1 if CI=true.
set -euo pipefail
PATH="$PATH:/usr/sbin:/sbin"

without_engine() {
  echo "with-docker: NOT RUN: $1" >&2
  if [ "${CI:-}" = true ]; then exit 1; fi
  exit 77
}

stop_engine() {
  local pid=$1
  kill "$pid" 2>/dev/null || true
  for _ in $(seq 100); do
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.1
  done
}

# can_run checks that the engine can run a trivial program that it mounts from this machine into an empty image.
can_run() (
  probe=$(mktemp -d) image=
  trap 'rm -rf "$probe"; [ -z "$image" ] || docker rmi "$image" >/dev/null' EXIT
  printf 'package main\n\nfunc main() {}\n' >"$probe/main.go"
  GOWORK=off GOOS=linux CGO_ENABLED=0 go -C "$probe" build -o probe main.go || exit 1
  image=$(tar -cf - -T /dev/null | docker import -) || exit 1
  docker run --rm --publish 127.0.0.1::1 --mount "type=bind,source=$probe/probe,target=/probe" "$image" /probe
)

# inside runs in the namespaces. It starts the engine, runs the command and stops the engine.
inside() {
  local folder=$1 pid status=0
  ip link set lo up
  echo 'nameserver 10.0.2.3' >"$folder/resolv.conf" # slirp4netns forwards it to this machine's resolver
  mount --bind "$folder/resolv.conf" /etc/resolv.conf
  touch "$folder/entered"
  dockerd --data-root "$folder/data" --exec-root "$folder/exec" --pidfile "$folder/pid" -H "unix://$folder/docker.sock" \
    --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/${folder##*/}" >"$folder/log" 2>&1 &
  pid=$!
  trap 'stop_engine '"$pid" EXIT
  trap 'exit 130' INT TERM
  export DOCKER_HOST=unix://$folder/docker.sock
  for _ in $(seq 150); do
    if docker info >/dev/null 2>&1; then break; fi
    if ! kill -0 "$pid" 2>/dev/null; then break; fi
    sleep 0.2
  done
  if ! docker info >/dev/null 2>&1; then
    grep -i 'level=\(fatal\|error\)\|failed' "$folder/log" | tail -n 3 >"$folder/why" || tail -n 3 "$folder/log" >"$folder/why"
    exit 77
  fi
  echo "--- a private Docker engine runs at $DOCKER_HOST: $(docker version --format '{{.Server.Version}}')"
  if ! can_run >"$folder/why" 2>&1; then exit 77; fi
  "${@:2}" || status=$?
  exit "$status"
}

# own_engine runs a private engine in new namespaces, then removes its files.
own_engine() {
  local program
  for program in dockerd docker ip iptables unshare slirp4netns; do
    command -v "$program" >/dev/null 2>&1 || without_engine "no usable Docker engine runs, and $program, which starting one needs, is not installed"
  done
  [ "$(id -u)" = 0 ] || without_engine 'no usable Docker engine runs, and only root can start one'
  local status=0 child why
  folder=$(mktemp -d /tmp/sluice-docker.XXXXXX)
  trap remove_engine EXIT
  if ! unshare --net --mount --pid --fork --mount-proc true 2>"$folder/why"; then
    without_engine "this machine gives no namespaces to start a Docker engine in: $(cat "$folder/why")"
  fi
  # Everything in the namespaces exits with this process.
  unshare --net --mount --pid --fork --mount-proc --kill-child "$0" --inside "$folder" "$@" <&0 &
  child=$!
  trap 'kill "$child" 2>/dev/null; wait "$child" 2>/dev/null; exit 130' INT TERM
  while [ ! -e "$folder/entered" ] && kill -0 "$child" 2>/dev/null; do sleep 0.1; done
  slirp4netns --configure --disable-host-loopback "$child" tap0 >/dev/null 2> >(grep -v tapfd= >&2) &
  network=$!
  wait "$child" || status=$?
  why=$(cat "$folder/why" 2>/dev/null || true)
  if [ "$status" = 77 ]; then without_engine "the Docker engine can not start, or runs no containers, on this machine: $why"; fi
  exit "$status"
}

# remove_engine removes the private engine's network and files.
remove_engine() {
  local n
  if [ -n "${network:-}" ]; then kill "$network" 2>/dev/null || true; fi
  # Killed processes may still be exiting.
  for n in 1 2 3 4 5 6 7 8 9; do
    rm -rf "$folder" 2>/dev/null && [ ! -e "$folder" ] && break
    sleep "0.$n"
  done
  find /sys/fs/cgroup -depth -type d -path "*/${folder##*/}*" -exec rmdir {} + 2>/dev/null || true
}

if [ "${1:?expected a command}" = --inside ]; then
  inside "${@:2}"
elif ! docker info >/dev/null 2>&1; then
  own_engine "$@"
elif why=$(can_run 2>&1); then
  exec "$@"
else
  echo "with-docker: not using the running engine, which failed to run a file of this machine: $why" >&2
  own_engine "$@"
fi
