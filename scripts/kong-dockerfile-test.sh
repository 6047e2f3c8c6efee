#!/usr/bin/env bash
# Builds deploy/docker/testdata/Dockerfile on an image, as teams build on Kong's, and runs its plugin.
#
#   scripts/kong-dockerfile-test.sh IMAGE
set -euo pipefail
cd "$(dirname "$0")/.."
image=$1 built=sluice-test/greeter

# prints WHAT TEXT IMAGE runs the script on standard input in a container. It must succeed and print TEXT.
prints() {
  local output
  if output=$(timeout 120 docker run --rm --interactive --cap-drop ALL --network none "$3" sh -e 2>&1) && [[ $output = *"$2"* ]]; then
    echo "$1"
    return
  fi
  printf 'kong-dockerfile-test: %s: want success and "%s", got:\n%s\n' "$1" "$2" "$output" >&2
  return 1
}

prints "has BusyBox's commands and shell syntax" 'uid=65532' "$image" <<'SCRIPT'
set -o pipefail
for name in awk base64 basename bash busybox cat chmod cp curl cut date dirname echo env expr false find git grep head hostname id ln ls \
  mkdir mktemp mv nc printf ps rm sed seq sh sleep sort tail tee test timeout touch tr true unzip wc wget which xargs; do
  ls -L "/bin/$name" "/usr/bin/$name"
done
[[ $PWD = /var/lib/sluice ]]
id kong
SCRIPT

# COPY writes through a link. Kong's image has no logs folder, and the others are Debian's.
prints "has no link where Kong's image has a file" 'links: .' "$image" <<'SCRIPT'
links=$(find /* /usr/local/* /usr/local/{bin,kong}/* /etc/kong /home/kong -maxdepth 0 -type l)
echo "links: $(grep -vxE '/(s?bin|lib[x0-9]*)|/usr/local/(man|kong/logs)' <<<"$links")."
SCRIPT

docker build --quiet --force-rm --build-arg "IMAGE=$image" --tag "$built" deploy/docker/testdata >/dev/null
trap 'docker rmi "$built" >/dev/null' EXIT

# prepares WHAT DOCKER_ARGUMENT... expects a container to run the team's entrypoint once, and then kong version.
prepares() {
  local output
  if output=$(timeout 120 docker run --rm --cap-drop ALL --network none "${@:2}" kong version 2>&1) && [[ $output = prepared:* ]]; then
    echo "$1"
    return
  fi
  printf 'kong-dockerfile-test: %s: got:\n%s\n' "$1" "$output" >&2
  return 1
}

prepares "starts with a team's own /entrypoint.sh, which calls the image's" "$built"
prepares 'does so if it is named as the entrypoint' --entrypoint /entrypoint.sh "$built"
prepares 'does so if it is the command' "$built" /entrypoint.sh
prepares 'does so before a command with a similar name' "$built" /docker-entrypoint.sh
prepares "starts with a team's own /docker-entrypoint.sh, which calls the image's" \
  --volume "$PWD/deploy/docker/testdata/entrypoint.sh:/docker-entrypoint.sh:ro" --env NEXT=/entrypoint.sh "$image"

prints 'runs the command kong under another name, as a wrapper of it does' 'has started' "$image" <<'SCRIPT'
cp /usr/local/bin/kong /tmp/kong.real
KONG_DATABASE=off KONG_NGINX_DAEMON=on /tmp/kong.real start
SCRIPT

prints 'runs a plugin that was installed with apt-get and LuaRocks' 'Hello world!' "$built" <<'SCRIPT'
KONG_NGINX_DAEMON=on kong start
curl -fsS http://127.0.0.1:8000/
SCRIPT

prints 'still needs the rocks that do not come with Sluice' 'Could not satisfy dependency absent' "$built" <<'SCRIPT'
cd /greeter
sed -i 's/"words"/"absent"/' ./*.rockspec
! luarocks make --local
SCRIPT

prints 'refuses a C module at the start' 'C modules are not supported (/home/kong/.luarocks/lib/lua/5.1/fast.so)' "$built" <<'SCRIPT'
cd /greeter
cp /usr/lib/*/lua/5.1/lxp.so fast.so
echo 'build.install = { lib = { "fast.so" } }' >>greeter-1.0-1.rockspec
sed -i '1i require "fast"' handler.lua
luarocks make --local --deps-mode all
! kong start
SCRIPT
