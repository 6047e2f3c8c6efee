#!/usr/bin/env bash
# Fails if a module or its tests do not build without go.work, as they must for go install and go get.
#
#   modules-check.sh FOLDER...    as `make modules-check` calls it
#
# A module that selects the same versions as the workspace has the same source, which make lint compiles and vets.
# Only the others are compiled again, which takes minutes for each. `go work sync` makes them equal.
set -euo pipefail
cd "$(dirname "$0")/.."

# sources prints the packages that the module in a folder and its tests import, each with the folder of its source.
sources() { go -C "$1" list -deps -test -f '{{.ImportPath}} {{.Dir}}' ./... | sort; }

for module in "$@"; do
  in_workspace=$(sources "$module")
  alone=$(GOWORK=off sources "$module")
  if [ "$alone" = "$in_workspace" ]; then
    echo "$module has the same source without go.work"
  else
    echo "go vet in $module, which selects other versions without go.work"
    GOWORK=off go -C "$module" vet ./...
  fi
done
