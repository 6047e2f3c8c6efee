#!/usr/bin/env bash
# Builds the images sluice/sluice (also with a shell, as VERSION-shell), sluice/controlplane, sluice/dataplane,
# sluice/demo and sluice/kong with plain `docker build`. Arguments select a subset: sluice, controlplane ...
#
# Once Go has downloaded the version of toolchain.sh, only sluice/kong needs the network: for its base DEBIAN_IMAGE
# (default: debian:bookworm-slim) and Debian's packages.
# It runs commands while it is built, so another architecture needs an engine that can emulate it.
#
# VERSION is stamped into the binaries and used as a tag, in addition to "latest". PLATFORM is linux/amd64 or
# linux/arm64 (default: this machine's). REPOSITORY is the part of the image names before the slash (default: sluice).
# BIN is a folder with binaries to use instead of compiling them.
set -euo pipefail
cd "$(dirname "$0")/.."
version=${VERSION:-0.13.0-dev}
repository=${REPOSITORY:-sluice}
arch=${PLATFORM:-linux/$(go env GOARCH)}
arch=${arch#linux/}
if [ -z "${BIN:-}" ]; then
  GOTOOLCHAIN=$(scripts/toolchain.sh)
  export GOTOOLCHAIN
fi
images=("$@")
if [ $# = 0 ]; then images=(sluice controlplane dataplane demo kong); fi

build() { # build FOLDER NAME...
  local name
  if [ -z "${BIN:-}" ]; then
    GOOS=linux GOARCH=$arch scripts/build.sh "$@"
    return
  fi
  mkdir -p "$1"
  for name in "${@:2}"; do install -m 755 "$BIN/$name" "$1/"; done
}

# authorities finds the system CA bundle, which plugins and upstream connections need.
authorities() {
  local path
  for path in "${SSL_CERT_FILE:-}" /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/cert.pem; do
    if [ -n "$path" ] && [ -s "$path" ]; then
      echo "$path"
      return
    fi
  done
  echo "images: this machine has no bundle of certificate authorities: install ca-certificates, or set SSL_CERT_FILE" >&2
  return 1
}

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
# Make the build contexts world-readable regardless of the caller's umask.
umask 022

make_image() { # make_image NAME TAG_SUFFIX LIMIT_MB DOCKERFILE CONTEXT [DOCKER_FLAG...]
  local name=$repository/$1 tag=$version$2 limit=$(($3 * 1000 * 1000)) size
  find "$5" -exec touch -h -t 197001010000 {} + # fixed timestamps make layers reproducible
  local platform=() latest=()
  if [[ ! $version =~ -(alpha|beta|rc) ]]; then latest=(--tag "$name:latest$2"); fi # not a prerelease
  if [ "$arch" != "$(docker version --format '{{.Server.Arch}}')" ]; then
    platform=(--platform "linux/$arch")
  fi
  if ! docker build "${platform[@]}" --file "deploy/docker/$4" "${@:6}" --build-arg "VERSION=$version" \
    --tag "$name:$tag" "${latest[@]}" "$5" >"$stage/log" 2>&1; then
    cat "$stage/log" >&2
    return 1
  fi
  size=$(docker image inspect --format '{{.Size}}' "$name:$tag")
  if [ "$size" -ge "$limit" ]; then
    echo "images: $name has $size bytes, which is not under $limit" >&2
    return 1
  fi
  printf '%-32s %5.1f MB\n' "$name:$tag" "$(awk "BEGIN { print $size / 1e6 }")"
}

# accounts names the user and group ID that containers run as.
accounts() {
  mkdir -p "$1/etc"
  printf '%s\n' root:x:0:0:root:/:/nologin sluice:x:65532:65532:Sluice:/var/lib/sluice:/nologin kong:x:65532:65532:Sluice:/var/lib/sluice:/nologin >"$1/etc/passwd"
  printf '%s\n' root:x:0: sluice:x:65532: kong:x:65532: >"$1/etc/group"
}

# add_licenses copies the license of Sluice, and those of the third-party code in the image's binaries.
add_licenses() { # add_licenses ROOTFS
  mkdir -p "$1/usr/share/doc/sluice"
  cp LICENSE "$1/usr/share/doc/sluice/"
  scripts/notices.sh "$1"/usr/local/bin/* >"$1/usr/share/doc/sluice/THIRD_PARTY_NOTICES"
}

# add_rocks copies the most used pure-Lua libraries of Kong's image from this machine's Debian packages.
# It lists their rocks in the file ROOTFS.rocks.
add_rocks() { # add_rocks ROOTFS
  local package rock source target lua=/usr/share/lua/5.1
  : >"$1.rocks"
  while read -r package rock source target; do
    if [ ! -e "$lua/$source" ]; then
      echo "images: leaving out a Lua library: install $package" >&2
      [ "${CI:-}" != true ] || return
      continue
    fi
    mkdir -p "$(dirname "$1$lua/$target")"
    cp -RL "$lua/$source" "$1$lua/$target"
    echo "$rock" >>"$1.rocks"
    if [ -f "/usr/share/doc/$package/copyright" ]; then cp "/usr/share/doc/$package/copyright" "$1/usr/share/doc/$package.copyright"; fi
  done <<'LIST'
lua-penlight penlight pl pl
lua-inspect inspect inspect.lua inspect.lua
lua-binaryheap binaryheap binaryheap.lua binaryheap.lua
lua-messagepack lua-messagepack MessagePack.lua MessagePack.lua
lua-lpeg lpeg re.lua re.lua
lua-nginx-dns lua-resty-dns nginx/dns resty/dns
LIST
}

# stage_gateway prepares the build context of an image.
stage_gateway() { # stage_gateway NAME BINARY PREFIX
  local rootfs=$stage/$1/rootfs state=$stage/$1/state
  mkdir -p "$rootfs"/{bin,etc/ssl/certs,etc/sluice,usr/local/bin}
  mkdir -m 1777 "$rootfs/tmp"
  # A new volume takes the owner and mode of its mount point. The prefix is writable for any user, because Kong's chart
  # and OpenShift choose their own.
  mkdir -p "$state/etc/sluice/cluster" "$state/var/lib/sluice/$3"
  chmod 700 "$state/etc/sluice/cluster"
  chmod 1777 "$state/var/lib/sluice/$3"
  accounts "$rootfs"
  cp "$(authorities)" "$rootfs/etc/ssl/certs/ca-certificates.crt"
  build "$rootfs/usr/local/bin" "$2"
  ln -s "../usr/local/bin/$2" "$rootfs/bin/rm" # the binary acts as rm under that name
  add_licenses "$rootfs"
  add_rocks "$rootfs"
  ln -s "$2" "$rootfs/usr/local/bin/kong"
  if [ "$3" != controlplane ]; then # nothing would rotate a file
    mkdir -m 1777 "$state/var/lib/sluice/$3/logs"
    ln -s /dev/stdout "$state/var/lib/sluice/$3/logs/access.log" # as in Kong's image
  fi
  if [ "$2" != sluice ]; then
    ln -s "$2" "$rootfs/usr/local/bin/sluice"
  fi
}

gateway_image() { # gateway_image NAME BINARY PREFIX LIMIT_MB
  stage_gateway "$1" "$2" "$3"
  make_image "$1" '' "$4" Dockerfile "$stage/$1" --build-arg "PLANE=$3"
}

# add_kong_files installs the entrypoints and the command of Kong's images. None is a link, because a Dockerfile's COPY
# would write through it and replace another file.
add_kong_files() { # add_kong_files ROOTFS ENTRYPOINT
  install -m 755 "deploy/docker/$2" "$1/docker-entrypoint.sh"
  install -m 755 "deploy/docker/$2" "$1/entrypoint.sh"

  mkdir -p "$1/usr/local/bin" "$1/usr/share/sluice"
  install -m 755 deploy/docker/default-entrypoint.sh "$1/"
  install -m 644 "deploy/docker/$2" "$1/usr/share/sluice/entrypoint.sh" # the original, for comparison

  rm -f "$1/usr/local/bin/kong"
  install -m 755 deploy/docker/kong.sh "$1/usr/local/bin/kong"
}

# shell_image LIMIT_MB takes static binaries from this machine, or from BUSYBOX and BASH_STATIC.
shell_image() {
  local rootfs=$stage/shell/rootfs busybox=${BUSYBOX:-} bash=${BASH_STATIC:-} name
  if [ "linux/$arch" = "$(go env GOHOSTOS)/$(go env GOHOSTARCH)" ]; then
    busybox=${busybox:-$(command -v busybox || true)} bash=${bash:-$(command -v bash-static || true)}
  fi
  if [ -z "$busybox" ] || [ -z "$bash" ] || ldd "$busybox" >/dev/null 2>&1; then
    echo "images: skipping the shell variant: install busybox-static and bash-static, or set BUSYBOX and BASH_STATIC to static linux/$arch binaries" >&2
    [ "${CI:-}" != true ]
    return
  fi
  mkdir -p "$rootfs"/{bin,usr/share/doc} "$stage"/shell/state/{home,local}/kong
  cp "$busybox" "$rootfs/bin/busybox"
  cp "$bash" "$rootfs/bin/bash"
  for name in awk base64 basename cat chmod cp cut date dirname echo env expr false find grep head hostname id ln ls mkdir mktemp \
    mv nc printf ps rm sed seq sh sleep sort tail tee test timeout touch tr true wc wget which xargs; do
    ln -s busybox "$rootfs/bin/$name"
  done
  for name in busybox-static bash-static; do
    if [ -f "/usr/share/doc/$name/copyright" ]; then cp "/usr/share/doc/$name/copyright" "$rootfs/usr/share/doc/$name.copyright"; fi
  done
  # The copyright files refer to these texts. The package versions identify the source at snapshot.debian.org.
  if [ -d /usr/share/common-licenses ]; then
    mkdir "$rootfs/usr/share/common-licenses"
    cp /usr/share/common-licenses/GPL-{2,3} "$rootfs/usr/share/common-licenses/"
    dpkg-query -W -f 'https://snapshot.debian.org/package/${source:Package}/${source:Version}/\n' busybox-static bash-static \
      >"$rootfs/usr/share/doc/SOURCES" 2>/dev/null || rm "$rootfs/usr/share/doc/SOURCES"
  fi
  ln -s ../bin "$rootfs/usr/bin"
  add_kong_files "$rootfs" entrypoint.sh
  make_image sluice -shell "$1" shell.Dockerfile "$stage/shell" --build-arg "BASE=$repository/sluice:$version"
}

kong_image() { # kong_image LIMIT_MB
  local rootfs=$stage/kong/rootfs base=()
  if [ -n "${DEBIAN_IMAGE:-}" ]; then base=(--build-arg "BASE=$DEBIAN_IMAGE"); fi
  stage_gateway kong sluice gateway
  rm -r "${rootfs:?}"/{bin,tmp,etc/{passwd,group,ssl}} # Debian has its own
  add_kong_files "$rootfs" kong-entrypoint.sh
  install -m 755 deploy/docker/entrypoint.sh "$rootfs/sluice-entrypoint.sh"
  install -m 755 deploy/docker/luarocks.lua "$rootfs/usr/local/bin/luarocks"
  awk '/^[^#]/ { print $1 }' shared/runtimes/lua/kit/rocks.txt "$rootfs.rocks" | LC_ALL=C sort -u >"$rootfs/usr/share/sluice/rocks"
  make_image kong '' "$1" kong.Dockerfile "$stage/kong" "${base[@]}"
}

# The size limits are up to 10% above the measured sizes, to catch a heavy new dependency.
for image in "${images[@]}"; do
  case $image in
    sluice)
      gateway_image sluice sluice gateway 103
      shell_image 108
      ;;
    kong) kong_image 360 ;; # 288 on amd64, with room for Debian's updates and arm64
    controlplane) gateway_image controlplane sluice-controlplane controlplane 94 ;;
    dataplane) gateway_image dataplane sluice-dataplane dataplane 73 ;;
    demo)
      accounts "$stage/demo/rootfs"
      build "$stage/demo/rootfs/usr/local/bin" upstream front
      add_licenses "$stage/demo/rootfs"
      make_image demo '' 20 demo.Dockerfile "$stage/demo"
      ;;
    *)
      echo "images: unknown image $image: expected sluice, kong, controlplane, dataplane or demo" >&2
      exit 2
      ;;
  esac
done
