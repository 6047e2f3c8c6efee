#!/usr/bin/env bash
# Records default.pgo, the profile for the data plane's profile-guided optimization, under five of the
# benchmark's rows: small requests, the production plugin stack, HTTP/2 clients, response-transformer and many keys.
#
#   scripts/pgo.sh [SECONDS]        duration of the load on the first four; default 72
#
# The profile may be older than the code: functions that it lacks are compiled as usual.
set -euo pipefail
cd "$(dirname "$0")/.."
folder=dataplane/cmd/sluice-dataplane
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
cp bin/sluice-controlplane "$stage/"
# The previous profile's inlining would hide calls.
CGO_ENABLED=0 go build -trimpath -pgo=off -tags grpcnotrace,coraza.disabled_operators.validateSchema,profile -o "$stage/sluice-dataplane" "./$folder"
# Short rounds keep the log file small.
go run ./scripts/bench -bin "$stage" -profile "$stage" -case bare-small,stack,h2,transform -rate 0 -each 3 -rounds $(((${1:-72} + 23) / 24))
go run ./scripts/bench -bin "$stage" -profile "$stage" -case guide -rate 0 -each 1 -rounds 1
# Only requests and their log entries count: each hot call site adds compile time.
go tool pprof -proto -symbolize=none -focus 'http1\.|http2\.|h2\.|queue\.' -ignore 'crypto/rsa\.|[hH]andshake' \
  -output "$stage/default.pgo" "$stage"/{bare-small,stack,h2,transform,guide}.cpu
mv "$stage/default.pgo" "$folder/default.pgo"
ls -l "$folder/default.pgo"
