# All development and CI tasks. `make help` lists the targets.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.ONESHELL:
.DELETE_ON_ERROR:
# Targets share bin/, and go uses all cores by itself.
.NOTPARALLEL:
.DEFAULT_GOAL := help
MAKEFLAGS += --no-builtin-rules --warn-undefined-variables

# The version of untagged builds. The commit hash is appended.
VERSION ?= 0.13.0-dev
build    = VERSION='$(VERSION)' PGO='$(or $(PGO),off)' scripts/build.sh
build_without_pgo = VERSION='$(VERSION)' PGO=off scripts/build.sh
# Tests and the builds inside tests use the flags of scripts/build.sh, so that they share its build cache.
export CGO_ENABLED := 0
# The tests' HTTP/2 client needs http2legacy to open a WebSocket.
export GOFLAGS := $(shell go env GOFLAGS) -trimpath -tags=grpcnotrace,coraza.disabled_operators.validateSchema,http2legacy -pgo=off -gcflags=all=-dwarf=false
# The build needs this repository's go.work and relative paths, whatever the user's shell sets.
export GO111MODULE := on
unexport CDPATH GOWORK
# make -n runs a recipe that names MAKE directly, and with .ONESHELL that is all of its lines.
submake := $(MAKE) --no-print-directory
# The modules of go.work, and all their packages except the end-to-end tests.
modules  = $$(go list -m | sed 's|github.com/sluice-gateway/sluice|.|')
packages = $$(go list work | grep -v '/scripts/e2e$$')
concurrent = $(addprefix ./shared/,base/budget base/connlimit base/percpu process/lifecycle process/logging process/resolver \
    ratelimit/counter ratelimit/lease pdk/queue pdk/sink plugins/prometheus plugins/proxycache) \
  $(addprefix ./dataplane/internal/,configsync/controlclient metering/counters metering/memory wire/h2 \
    proxy $(addprefix proxy/,background callscope forward mirror plan pluginhost revocation subrequest) server/... upstream/...) \
  $(addprefix ./controlplane/internal/fleet/,hub lease nodelist rpc snapshot)
tools   := bin/tools
# What make generate writes.
generated := proto/gen docs/plugins docs/reference deploy/settings controlplane/manager/tests/lib/plugin-forms.generated.json
# Duration of each fuzz target and of the soak test.
FUZZTIME ?= 30s
SOAK_TIME ?= 30m
# For make chaos: its duration, how often it kills a control plane during writes, and how many nodes reconnect at once.
CHAOS_TIME ?= 30m
KILLS ?= 200
FLEET ?= 5000
# The packages or files that make mutate changes.
MUTATE ?= shared/ratelimit/counter shared/plugins/proxycache controlplane/internal/access controlplane/internal/config/catalog \
  $(wildcard $(addprefix controlplane/internal/config/catalog/,bulk reject review internal/*)) \
  dataplane/internal/upstream/balancer
RUN_ARGS ?=
# The packages to which make test, test-integration and test-reference are limited, such as ./shared/plugins/acl or ./shared/...
PKG ?=
# Only the end-to-end tests need the binaries.
tests_e2e := $(if $(PKG),$(filter %/scripts/e2e,$(shell GOFLAGS= go list -e -find $(PKG))),all)
# The images that make images builds, such as "sluice kong". The default is all.
IMAGES ?=
# A regular expression that selects the tests of make conformance, such as HTTPRouteRedirect.
TESTS ?=
BENCH_SECONDS ?= 240
BENCH_ARGS ?=
PGO_SECONDS ?= 72
# Profile-guided optimization: auto or off. It compiles every package again, so by default only releases, images
# and benchmarks use it. make run and the tests never do.
PGO ?=
# The baseline commit for buf breaking; see scripts/base.sh.
BASE ?=
# The commit of the last release, 0.12.0, with which upgrades, mixed clusters and rollbacks must work.
LAST_RELEASE ?= c47c2e0a
# The folder with its binaries, which are built from git once.
RELEASE_BIN ?= bin/releases/$(LAST_RELEASE)

##@ General

.PHONY: help
help: ## List the targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  %-22s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: ci
ci: ## Run the checks before a merge; ".ci/run full" adds the slow suites
	@.ci/run

##@ Run and build

.PHONY: run
run: web ## Start both planes and an example upstream until Ctrl-C
	@$(build_without_pgo) bin sluice sluice-controlplane sluice-dataplane upstream run
	exec bin/run $(RUN_ARGS)

.PHONY: run-kubernetes
run-kubernetes: build bin/upstream bin/echo-basic bin/run-kubernetes ## Run the Helm chart in a sandboxed Kubernetes cluster until Ctrl-C (needs root)
	@exec bin/run-kubernetes $(RUN_ARGS)

.PHONY: build
build: web ## Build sluice, sluice-controlplane and sluice-dataplane into bin/; PGO=auto optimizes them as in a release
	@$(build) bin sluice sluice-controlplane sluice-dataplane

# Rebuilds the web UI if its sources changed. The UI is omitted if Node.js is missing.
.PHONY: web
web:
	@scripts/manager.sh

.PHONY: manager
manager: ## Build the web UI that the control plane embeds (needs Node.js)
	@scripts/manager.sh --required

# These are phony because go build tracks changes itself.
.PHONY: bin/sluice bin/sluice-controlplane bin/sluice-dataplane bin/upstream bin/run bin/run-kubernetes bin/echo-basic
bin/sluice bin/sluice-controlplane: web
bin/sluice bin/sluice-controlplane bin/sluice-dataplane bin/upstream bin/run bin/run-kubernetes:
	@$(build) bin $(notdir $@)
bin/echo-basic:
	@GOWORK=off go -C scripts/conformance build -o '$(CURDIR)/bin/' sigs.k8s.io/gateway-api-conformance-images/echo-basic ./echo-dns

.PHONY: clean
clean: ## Remove build output, keeping the tools and the state of make run
	rm -f bin/sluice bin/sluice-controlplane bin/sluice-dataplane bin/upstream bin/run bin/run-kubernetes bin/echo-basic bin/echo-dns .run/cover.out
	rm -rf bin/docs bin/tests controlplane/manager/dist
	find controlplane/internal/admin/manager/dist -mindepth 1 ! -name README.md -delete

##@ Test

.PHONY: deps
deps: ## Install the programs that integration tests and benchmarks need (as root on Debian; otherwise lists them)
	@scripts/deps.sh

# The binaries that end-to-end tests run. They embed the web UI if it has been built.
.PHONY: test-binaries
test-binaries:
	@$(build_without_pgo) bin sluice sluice-controlplane sluice-dataplane upstream run

.PHONY: test
test: $(if $(tests_e2e),test-binaries) ## Run each package's tests and the main end-to-end tests, or only those of PKG (needs only Go)
	@scripts/test.sh quick $(PKG)

.PHONY: test-integration
test-integration: $(if $(tests_e2e),web test-binaries) ## Run the tests that are slow or need other programs, and the conformance suite; or only those of PKG
	@trap 'exit 130' INT
	status=0
	scripts/test.sh integration $(PKG) || status=$$?
	$(if $(PKG),,$(submake) conformance)
	exit $$status

.PHONY: test-smoke
test-smoke: web test-binaries ## Run one slow test each with PostgreSQL, Redis, Kubernetes, a browser and the tutorial
	@MANAGER_TEST=1 MANAGER_SPECS=tests/operations.test.mjs scripts/test.sh smoke

.PHONY: test-reference
test-reference: $(if $(tests_e2e),test-binaries) ## Compare Sluice with recordings from Kong in the folder SLUICE_REFERENCE (they are not in the repository)
	@scripts/test.sh reference $(PKG)

.PHONY: e2e
e2e: web test-binaries ## Run the end-to-end tests of every tier
	E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -parallel 6 -timeout 30m ./scripts/e2e

.PHONY: manager-test
manager-test: web test-binaries ## Test the web UI in Chromium
	@MANAGER_TEST=1 E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -timeout 30m -run '^TestManager$$' ./scripts/e2e

##@ Package and release

.PHONY: docs
docs: docs/node_modules/.package-lock.json ## Build the manual as a searchable site into bin/docs, with the JSON Schema (needs Node.js)
	@npm --prefix docs run --silent build
	@PGO='$(or $(PGO),off)' scripts/schema.sh bin/docs/gateway.schema.json

docs/node_modules/.package-lock.json: docs/package-lock.json
	npm --prefix docs ci

.PHONY: release
release: manager ## Build reproducible archives, deb and rpm packages, SBOMs, the JSON Schema and checksums into bin/release
	@VERSION='$(VERSION)' PGO='$(PGO)' scripts/release.sh bin/release

.PHONY: release-tags
release-tags: manager ## Tag VERSION so that go install and go get resolve it (pushes nothing)
	@scripts/tag.sh '$(VERSION)'

.PHONY: release-publish
release-publish: release ## Upload bin/release to a new GitHub release of the pushed tag vVERSION (needs gh)
	gh release create 'v$(VERSION)' --verify-tag $(if $(findstring -,$(VERSION)),--prerelease) bin/release/* \
	  --notes 'See the [changelog](../../blob/v$(VERSION)/CHANGELOG.md) and the [upgrade notes](../../blob/v$(VERSION)/docs/production/upgrading.md).'

# An attestation would make an image a manifest list, which cannot be joined with another.
.PHONY: release-images
release-images: export BUILDX_NO_DEFAULT_ATTESTATIONS = 1
release-images: manager images ## Push this architecture's images to REGISTRY; "scripts/publish.sh release" then joins them and adds the chart
	@VERSION='$(VERSION)' scripts/publish.sh images

.PHONY: release-test
release-test: web test-binaries ## Test a release for this machine: reproducibility, packages and Go module tags
	@export RELEASE_DIR='$(CURDIR)/bin/release-test' TOOLS='$(CURDIR)/$(tools)' PGO='$(PGO)' PLATFORMS=linux/$$(go env GOARCH)
	export VERSION=1.2.3-test COMMIT=0123456789ab SOURCE_DATE_EPOCH=1000000000
	scripts/release.sh "$$RELEASE_DIR"
	E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -timeout 20m -run '^TestRelease(IsReproducible|Packages|Modules)$$' ./deploy ./scripts/e2e

.PHONY: images
images: web ## Build the container images with Docker, or those in IMAGES; only sluice/kong needs the network
	@VERSION='$(VERSION)' scripts/images.sh $(IMAGES)

.PHONY: demo
demo: IMAGES = controlplane dataplane demo
demo: images ## Walk through the hybrid-mode demo with Docker Compose
	@deploy/compose/demo.sh

.PHONY: demo-test
demo-test: web ## Test the demo with Docker (starts a private engine if none is running)
	@scripts/demo-test.sh

##@ Long and specialized tests

.PHONY: soak
soak: test-binaries ## Send mixed traffic for SOAK_TIME while the configuration changes
	SOAK=$(SOAK_TIME) E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -run '^TestSoak$$' -timeout 24h ./scripts/e2e

.PHONY: overload-test
overload-test: test-binaries ## Overload a node that is limited to 512 MiB, with each load at full size
	OVERLOAD=1 E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -run '^TestOverload' -timeout 30m ./scripts/e2e

.PHONY: silence-test
silence-test: test-binaries ## Drop the packets of every kind of outgoing connection, with default timeouts (needs root)
	DEFAULT_TIMEOUTS=1 E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -run '^TestSilentNetwork$$' -timeout 30m ./scripts/e2e

.PHONY: long-calls-test
long-calls-test: test-binaries ## Hold gRPC streams, WebSockets and server-sent events open for five minutes, beside nginx
	LONG_CALLS=1 E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -run '^TestLongCalls$$' -timeout 30m ./scripts/e2e

.PHONY: upgrade-test
upgrade-test: test-binaries $(RELEASE_BIN) ## Upgrade a cluster of LAST_RELEASE under traffic, with every plugin and its denials
	@export UPGRADE_FROM='$(abspath $(RELEASE_BIN))' E2E_BIN='$(CURDIR)/bin'
	status=0
	go test -vet=off -count=1 -v -run '^TestUpgradeFromRelease' ./scripts/e2e || status=1
	go test -vet=off -count=1 -v -run '^(TestDumpBetweenReleases|TestSyncLikeLastRelease)$$' -timeout 2h ./scripts/e2e || status=1
	exit $$status

bin/releases/%:
	@source=$$(mktemp -d)
	trap 'rm -rf "$$source"' EXIT
	git archive '$*' | tar -xf - -C "$$source"
	go -C "$$source" build -o '$(CURDIR)/$@.partial/' ./controlplane/cmd/sluice-controlplane ./dataplane/cmd/sluice-dataplane
	mv '$@.partial' '$@'

.PHONY: chaos
chaos: test-binaries $(RELEASE_BIN) ## Inject random faults for CHAOS_TIME, kill -9 KILLS times, and check the history and recovery; or run MODEL_SEEDS seeds of the model test
	@tests='TestKilledControlPlane|TestReconnectsDuringSync|TestChaos|TestChaosHighAvailability|TestRecovery|TestModel'
	[ -z "$${MODEL_SEEDS:-}$${MODEL_SEED:-}$${MODEL_STEPS:-}" ] || tests=TestModel
	[ -z "$${RECOVERY_EVENTS:-}" ] || tests=TestRecovery
	CHAOS=$(CHAOS_TIME) KILLS=$(KILLS) FLEET=$(FLEET) MODEL_RELEASE='$(abspath $(RELEASE_BIN))' E2E_BIN='$(CURDIR)/bin' \
		go test -vet=off -count=1 -v -run "^($$tests)\$$" -timeout 24h ./scripts/e2e

.PHONY: conformance
conformance: test-binaries bin/echo-basic ## Run the Gateway API conformance suite, or its TESTS (needs root)
	@cd scripts/conformance
	GOWORK=off go test -vet=off -v -parallel 8 -timeout 1h -run 'TestConformance$(if $(TESTS),/($(TESTS)))' -sluice-version '$(VERSION)'

.PHONY: mcp-test
mcp-test: test-binaries ## Run the official MCP conformance suite and TypeScript client (needs Node.js)
	@export MCP_SERVER='$(CURDIR)/$(tools)/mcp-server'
	go build -o "$$MCP_SERVER" github.com/modelcontextprotocol/go-sdk/conformance/everything-server
	E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -run '^TestOfficialMCP' -timeout 20m ./scripts/e2e

.PHONY: agents-test
agents-test: test-binaries ## Run Codex, Claude Code and two agent SDKs against mocks of the providers (needs Node.js)
	@AGENT_CLIENTS=1 E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -run '^TestRealAgents$$' -timeout 20m ./scripts/e2e

.PHONY: kubernetes-howto-test
kubernetes-howto-test: web test-binaries ## Run the commands of the Kubernetes how-tos in sandboxed clusters (needs root)
	@KUBERNETES_HOWTOS=1 E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -run '^TestKubernetesHowTos$$' -timeout 45m ./scripts/e2e

.PHONY: chart-upgrade-test
chart-upgrade-test: test-binaries ## Fail and undo upgrades of the Helm chart, also from LAST_RELEASE, in sandboxed clusters (needs root)
	@source=$$(mktemp -d)
	trap 'rm -rf "$$source"' EXIT
	git archive --prefix='$(LAST_RELEASE)/' '$(LAST_RELEASE)' deploy/helm deploy/kubernetes/base | tar -xf - -C "$$source"
	RELEASED_CHARTS="$$source" go test -vet=off -count=1 -run 'KeepsTheStore$$' -timeout 20m ./deploy/kubernetes
	RELEASED_CHARTS="$$source" E2E_BIN='$(CURDIR)/bin' go test -vet=off -count=1 -v -run '^TestChart(Upgrades|UpgradesFromReleases|WithoutAStore)$$' -timeout 75m ./scripts/e2e

# The compiler and the tests have small heaps, which the default GOGC collects too often.
.PHONY: race
race: ## Run the tests of every package and tier with the race detector (needs a C compiler)
	@CGO_ENABLED=1 GOGC=400 go test -vet=off -race -count=1 -p 4 -timeout 25m $(packages)

.PHONY: race-core
race-core: ## Run the race detector on the request path, the configuration stream and the shared limits
	$(submake) race packages='$(concurrent)'

.PHONY: cover
cover: ## Measure test coverage
	@mkdir -p .run
	go test -coverprofile .run/cover.out $(packages)
	go tool cover -func .run/cover.out | tail -n 1

.PHONY: mutate
mutate: ## Plant small bugs in MUTATE, and list those that the quick tests miss (takes hours for all)
	@GOBIN='$(CURDIR)/$(tools)' go install github.com/go-gremlins/gremlins/cmd/gremlins@v0.6.0
	PATH="$(CURDIR)/$(tools):$$PATH" scripts/mutate.sh $(MUTATE)

.PHONY: fuzz
fuzz: ## Fuzz each target for FUZZTIME
	@failed=
	for entry in $$(git grep -oE '^func Fuzz[A-Za-z0-9_]+' -- '*_test.go' | sed 's/:func /:/'); do
	  dir=./$$(dirname "$${entry%:*}") target=$${entry#*:}
	  echo "$$dir $$target"
	  go test -vet=off -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) "$$dir" || failed="$$failed $$dir:$$target"
	done
	[ -z "$$failed" ] || { echo "failed:$$failed" >&2; exit 1; }

##@ Benchmark

.PHONY: bench-binaries
bench-binaries: web
	@VERSION='$(VERSION)' PGO='$(PGO)' scripts/build.sh bin sluice sluice-controlplane sluice-dataplane upstream

.PHONY: bench
bench: bench-binaries ## Benchmark against nginx, HAProxy and Caddy on this machine (for about BENCH_SECONDS)
	@go run ./scripts/bench -seconds $(BENCH_SECONDS) $(BENCH_ARGS)

.PHONY: pgo
pgo: bench-binaries ## Regenerate the data plane's PGO profile (from PGO_SECONDS of load)
	@scripts/pgo.sh $(PGO_SECONDS)

.PHONY: bench-stream
bench-stream: bench-binaries ## Benchmark the config stream with up to 5,000 nodes (for about BENCH_SECONDS; BENCH_ARGS=-full for 1M routes)
	@go run ./scripts/bench/stream -seconds $(BENCH_SECONDS) $(BENCH_ARGS)

##@ Lint, generate and check

# The tools take minutes to build on a cold cache, so only the targets that use them depend on them, and they are
# rebuilt only when their pinned versions change.
.PHONY: tools
tools: $(tools)/.stamp ## Build the pinned developer tools into bin/tools
$(tools)/.stamp: scripts/tools/go.mod scripts/tools/go.sum proto/go.sum
	@mkdir -p $(tools)
	@if [ ! -s $@ ] || [ "$$(cat $@)" != "$$(cat $^ | sha256sum)" ]; then
	  echo "building the tools of scripts/tools and proto; the first time takes minutes"
	  (cd scripts/tools && GOWORK=off GOBIN='$(CURDIR)/$(tools)' go install tool)
	  (cd proto && GOWORK=off GOBIN='$(CURDIR)/$(tools)' go install tool)
	fi
	@cat $^ | sha256sum > $@

.PHONY: lint
lint: tools ## Lint Go, protobuf, the web UI, shell and the workflows
	PATH="$(CURDIR)/$(tools):$$PATH" golangci-lint run --timeout 20m $$(printf '%s/... ' $(modules))
	for dir in scripts/conformance scripts/tools; do (cd "$$dir" && GOWORK=off ../../$(tools)/golangci-lint run --timeout 20m); done
	$(tools)/buf lint
	$(tools)/buf format --diff --exit-code
	for script in scripts/*.sh scripts/mutate/go deploy/compose/*.sh .ci/run; do bash -n "$$script"; done
	go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
	$(submake) manager-lint

.PHONY: manager-lint
manager-lint: ## Lint the web UI and check its types (needs Node.js)
	@scripts/manager.sh --packages
	cd controlplane/manager && npm run --silent lint

.PHONY: fmt
fmt: tools ## Format Go and protobuf
	$(tools)/golangci-lint fmt
	$(tools)/buf format --write

.PHONY: generate
generate: tools references ## Generate Go from protobuf, and the manual's references and example settings from the code
	$(tools)/buf generate

# The tables of problems, annotations and commands are internal to their packages, so a test in each writes its page.
.PHONY: references
references: ## Generate only the manual's references and the example settings
	go run ./deploy/internal/generate
	TESTKIT_GENERATE=1 go test -vet=off -count=1 -run '^TestReferencePage$$' \
	  ./controlplane/internal/diagnosis/problems ./controlplane/internal/kubernetes/ingress/nginx ./deploy/sluice/gateway

.PHONY: generate-check
generate-check: generate ## Fail if the committed generated files are out of date
	@git diff --exit-code -- $(generated)
	@test -z "$$(git status --porcelain -- $(generated))" || { git status --short -- $(generated); exit 1; }

.PHONY: breaking
breaking: tools ## Fail if the wire format is incompatible with the base commit
	@base="$(BASE)"
	base="$${base:-$$(scripts/base.sh)}"
	if [ -z "$$base" ] || ! git cat-file -e "$$base:proto" 2>/dev/null; then
	  echo "breaking: no earlier commit with protobuf files to compare with"
	else
	  echo "buf breaking --against '.git#ref=$$base'"
	  $(tools)/buf breaking --against ".git#ref=$$base"
	fi

.PHONY: api-check
api-check: ## Fail if a Go name in the manual of LAST_RELEASE has changed incompatibly
	@scripts/api-check.sh '$(LAST_RELEASE)'

# -e accepts a module proxy that lacks what only the tests of a dependency import, such as Coraza's collection of attacks.
.PHONY: tidy-check
tidy-check: ## Fail if a go.mod is not tidy
	@for dir in $(modules) scripts/conformance; do
	  echo "go mod tidy -diff in $$dir"
	  (cd "$$dir" && GOWORK=off go mod tidy -e -diff)
	done

.PHONY: modules-check
modules-check: ## Fail if a module does not build without go.work
	@scripts/modules-check.sh $(modules)

.PHONY: vuln
vuln: ## Look for known vulnerabilities, with the Go version of releases (needs the network)
	GOTOOLCHAIN=$$(scripts/toolchain.sh) go run golang.org/x/vuln/cmd/govulncheck@latest $$(go list -m -f '{{.Path}}/...')
