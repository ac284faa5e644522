# For a list of targets, run: make help

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
MAKEFLAGS += --no-print-directory
.DEFAULT_GOAL := help

VERSION ?= $(shell hack/version.sh)
PREFIX  ?= /usr/local
ARGS    ?=
# How long each fuzz target runs under make fuzz.
FUZZTIME ?= 10s

# Only hack/build.sh and the bench build with cmd/kuberelay/default.pgo. With the profile,
# tests and checks would compile every dependency a second time.
export GOFLAGS := -buildvcs=false -pgo=off $(GOFLAGS)

.PHONY: help
help: ## Show this list.
	@awk 'BEGIN {FS = ":.*## "} /^##@ / {printf "%s%s:\n", (seen++ ? "\n" : ""), substr($$0, 5)} seen && /^[a-z0-9-]+:.*## / {printf "  make %-13s %s\n", $$1, $$2}' $(firstword $(MAKEFILE_LIST))

##@ Build and run

.PHONY: build
build: ## Build bin/kuberelay, and bin/kubectl-relay for kubectl.
	@echo "building bin/kuberelay $(VERSION) (a first build compiles client-go: 1 to 3 minutes)"
	@VERSION="$(VERSION)" hack/build.sh bin/kuberelay
	@ln -sf kuberelay bin/kubectl-relay

.PHONY: install
install: build ## Install both programs into PREFIX/bin (/usr/local), under DESTDIR.
	@install -D -m 0755 bin/kuberelay "$(DESTDIR)$(PREFIX)/bin/kuberelay"
	@ln -sf kuberelay "$(DESTDIR)$(PREFIX)/bin/kubectl-relay"
	@echo "installed $(DESTDIR)$(PREFIX)/bin/kuberelay and kubectl-relay"

.PHONY: try
try: ## Watch kuberelay outlive fake API servers; no cluster is needed.
	@echo "building it (1 to 3 minutes the first time)"
	@go build -ldflags=-w -o bin/try ./test/try && exec bin/try $(ARGS)

.PHONY: lab
lab: ## Run etcd, three kube-apiservers and kwok until Ctrl-C.
	@cd test/lab && go run ./cmd/lab $(ARGS)

.PHONY: dev
dev: build ## Run kuberelay on the lab; every save rebuilds and restarts it.
	@cd test/lab && go run ./cmd/demo --rebuild $(ARGS)

.PHONY: demo
demo: build ## Show everything on the lab (ARGS=--script: unattended).
	@cd test/lab && go run ./cmd/demo $(ARGS)

.PHONY: clean
clean: ## Remove what was built here.
	@rm -rf bin dist

##@ While you work; run test and lint before a pull request

.PHONY: test
test: ## Run the main module's tests, race detector on; no cluster is needed.
	@hack/test.sh -count=1 $(ARGS) .

.PHONY: lint
lint: ## Check formatting, go vet, golangci-lint, and what runs under locks.
	@hack/lint.sh

.PHONY: fmt
fmt: ## Format the code.
	@hack/lint.sh fmt

.PHONY: unit
unit: ## Test the packages that have changed, with coverage and make norace.
	@hack/test.sh -cover . norace

##@ More tests that CI runs, some in a short form

# The modules whose tests make e2e runs beside the end-to-end tests.
MODULES := hack/package test/lab test/logs test/docs test/oidc

.PHONY: e2e
e2e: ## Run the end-to-end tests on real API servers, and make modules.
	@hack/test.sh $(ARGS) test/e2e $(MODULES)

.PHONY: apidiff
apidiff: ## Check that programs written against a release still compile.
	@cd hack/apidiff && go test . && go run . ../.. releases/*.txt

.PHONY: norace
norace: ## Run the tests that the race detector distorts or only makes slow.
	@hack/test.sh -count=1 norace

.PHONY: modules
modules: ## Test the lab, followed logs, ID tokens, the manual and the packager.
	@hack/test.sh $(MODULES)

.PHONY: docs
docs: ## Run the commands in README.md and docs/ as written (root).
	@[ "$$(id -u)" = 0 ] || { echo "error: the commands are run in namespaces, which needs root" >&2; exit 1; }
	@hack/test.sh test/docs

.PHONY: matrix
matrix: ## Test on Kubernetes 1.23 to 1.37, an old etcd, and through an upgrade.
	@hack/matrix.sh $(ARGS)

SIM := go test -count=1 -timeout=2h -v ./test/sim

.PHONY: sim
sim: ## Run SEEDS (300) simulated worlds, or one again: make sim SEED=17.
	@echo "running simulated worlds, a few a second (the first time, it compiles for minutes)"
	@$(SIM) -run='^TestSeeds$$' -args $(if $(SEED),-seed=$(SEED) -seeds=1 -times=20,-seeds=$(or $(SEEDS),300) -workers=$(shell nproc)) $(ARGS)

.PHONY: oracle
oracle: ## Compare with client-go on SEEDS (100) bad networks, or on one: SEED=17.
	@GOGC=400 go test -count=1 -timeout=2h ./test/sim -run='^TestOracle$$' -v -args $(if $(SEED),-seed=$(SEED) -plans=1 -history,-plans=$(or $(SEEDS),100)) $(ARGS) | grep -v -e '^=== ' -e '--- PASS: .*/'

.PHONY: storm
storm: ## Run kuberelay between hostile clients and bad API servers for 30 minutes.
	@go run ./test/storm $(ARGS)

.PHONY: clients
clients: ## Run Helm, k9s, OpenTofu and others while API servers are killed.
	@hack/clients.sh $(ARGS)

.PHONY: node
node: ## Test logs, shells and ports on a real kubelet (root; ARGS=-short).
	@hack/node.sh $(ARGS)

.PHONY: page
page: ## Test the status page in headless Chromium, with screenshots.
	@hack/page.sh $(ARGS)

.PHONY: rules
rules: ## Check the Prometheus rules and the dashboard on a real Prometheus.
	@hack/prometheus.sh

.PHONY: incidents
incidents: ## Check which alerts fire in real incidents; ARGS=-short for one.
	@hack/prometheus.sh incidents $(ARGS)

.PHONY: units
units: ## Check the systemd units: systemd-analyze verify and security.
	@hack/units.sh

.PHONY: package-lint
package-lint: package ## Check the packages with lintian, rpm, mandoc and shells.
	@hack/package-lint.sh

.PHONY: workflows
workflows: ## Check GitHub's workflows with actionlint.
	@hack/workflows.sh

##@ Long tests

.PHONY: nightly
nightly: ## Run all that CI leaves out, for hours; or PARTS="chaos fuzz" (root).
	@.ci/nightly $(PARTS)

# The end-to-end tests whose long forms make chaos runs.
CHAOS := Chaos|Kill|Hang|Hedged|StreamsGoOn|Restart|Etcd|AllDown|Informer|ServeEnds|ServeTokens|ServeDrain|ServeHung

.PHONY: chaos
chaos: ## Make API servers fail in every way, under 80 checking clients.
	@echo "starting a cluster (built for minutes the first time), then about fifteen minutes of faults"
	@cd test/e2e && KUBERELAY_E2E_CHAOS=5m KUBERELAY_E2E_LOAD=30s go test -count=1 -timeout=40m -v -run='$(CHAOS)' -skip=Recording .

.PHONY: mesh
mesh: ## Partition hosts that gossip, for up to ten minutes (root).
	@echo "starting a cluster (built for minutes the first time), then about fifteen minutes of partitions"
	@cd test/e2e && KUBERELAY_E2E_LONG=1 go test -count=1 -timeout=40m -v -run=Mesh .

.PHONY: hosts
hosts: ## Kill, upgrade and cut off hosts under 200 requests a second (root).
	@echo "starting a cluster (built for minutes the first time), then about five minutes of faults"
	@cd test/e2e && KUBERELAY_E2E_LONG=1 go test -count=1 -timeout=40m -parallel=1 -v -run=^TestHosts $(ARGS) .

.PHONY: operator
operator: ## Follow the doctor's advice, and mix hosts with an earlier release (root).
	@echo "starting a cluster (built for minutes the first time), then about five minutes of faults"
	@cd test/e2e && KUBERELAY_E2E_LONG=1 go test -count=1 -timeout=40m -v $(ARGS) ./operator

.PHONY: parity
parity: ## Compare with kubectl proxy on 30 bad networks of real programs (root).
	@hack/parity.sh $(ARGS)

.PHONY: manager
manager: ## Run an operator with a lease while API servers are killed, 10 min.
	@echo "starting a cluster (built for minutes the first time), then ten minutes with a kill -9 every ten seconds"
	@cd test/e2e && KUBERELAY_E2E_CHAOS=10m go test -count=1 -timeout=30m -v -run=Manager/proxy .

.PHONY: forward
forward: ## Compare forward with kubectl port-forward under faults, 3 min.
	@cd test/e2e && KUBERELAY_E2E_LONG=1 go test -count=1 -timeout=30m -v -run='^TestForward$$' .

.PHONY: recordings
recordings: ## Record real clients' shells, with 100 MB and under faults (root).
	@KUBERELAY_E2E_LONG=1 hack/test.sh -race=false -run=^TestRecording $(ARGS) test/e2e

.PHONY: e2e-long
e2e-long: ## Run the long forms that the targets above leave out (root).
	@KUBERELAY_E2E_LONG=1 hack/test.sh -race=false -skip='$(CHAOS)|Mesh|^Test(Hosts|Manager|Forward$$|Recording|FollowingTheAdvice|WhatAnEarlierRelease)' $(ARGS) test/e2e
	@KUBERELAY_E2E_LONG=1 go test -count=1 -timeout=30m -v -run=^TestServersComeBackUnderLoad ./daemon

.PHONY: teams
teams: ## Follow docs/teams.md with two clusters, two hosts and an issuer.
	@hack/clients.sh -run=TestClientsOfATeam $(ARGS)

.PHONY: systemd-test
systemd-test: ## Install, upgrade and break the package under systemd (root).
	@hack/systemd-test.sh $(ARGS)

.PHONY: release-test
release-test: ## Show that two builds of a tag are the same, byte for byte.
	@hack/release-test.sh

.PHONY: conformance
conformance: ## Run Kubernetes' API conformance tests, direct and proxied.
	@hack/test.sh -count=1 -race=false -timeout=2h -run=TestConformance test/clients

.PHONY: windows
windows: ## Vet the Windows build, and test it under Wine.
	@hack/windows.sh $(ARGS)

.PHONY: image-test
image-test: ## Build the container image and run it (root, buildah).
	@hack/image-test.sh

##@ Find rare failures, and test the tests

.PHONY: race
race: ## Run the unit tests ten times, to find races.
	@hack/test.sh -count=10 .

.PHONY: flakes
flakes: ## Run each test 50 times, alone and under load, for a day.
	@hack/flakes.sh $(ARGS)

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME (10s); ARGS names folders.
	@hack/fuzz.sh "$(FUZZTIME)" $(ARGS)

.PHONY: seeds
seeds: ## Give the other random tests a SEED (2), or more seeds.
	@KUBERELAY_E2E_RULES=240 KUBERELAY_E2E_SEED=$(or $(SEED),2) go -C test/e2e test -count=1 -timeout=30m -v -run=AllowNoMoreThanRoles .
	@go -C test/oidc test -count=1 . -args -seed=$(or $(SEED),2) -tokens=5000
	@go -C test/logs test -count=1 . -args -seeds=5000
	@KUBERELAY_SEED=$(or $(SEED),2) hack/test.sh -count=1 norace

.PHONY: sim-shrink
sim-shrink: ## Reduce the failure of a SEED to a minimal scenario file.
	@$(SIM) -run='^TestShrink$$' -args -shrink -seed=$(SEED) $(ARGS)

.PHONY: sim-mutants
sim-mutants: ## Show that the simulated worlds find each planted fault.
	@$(SIM) -tags=mutants -run='^TestMutants$$' -args -mutants='$(or $(MUTANTS),.)'

.PHONY: storm-mutants
storm-mutants: ## Show that the storm finds each planted fault (up to an hour).
	@go run ./test/storm -mutants $(ARGS)

.PHONY: mutants-check
mutants-check: ## Check only that all planted faults apply and compile.
	@failed=0; \
	go test -count=1 -tags=mutants -run='^TestMutantsApply$$' ./test/sim || failed=1; \
	go run ./test/storm -check-mutants || failed=1; \
	go -C test/systemd test -count=1 -tags=mutants ./deadlock || failed=1; \
	exit $$failed

##@ Performance

.PHONY: bench
bench: ## Compare CPU and latency with kubectl proxy, HAProxy and nginx.
	@go run ./test/bench $(ARGS)

.PHONY: soak
soak: ## Look for leaks and wrong answers under a steady load for 30 minutes.
	@go run ./test/bench -soak -duration=30m $(ARGS)

.PHONY: pgo
pgo: ## Renew the profile by which the compiler optimizes kuberelay.
	@go run ./test/bench -profile=cmd/kuberelay/default.pgo -duration=8s $(ARGS)
	@echo "wrote cmd/kuberelay/default.pgo: the next build compiles everything again"

##@ Release

.PHONY: package
package: ## Make the .deb and the .rpm in dist/ (ARCH=arm64: for another machine).
	@hack/package.sh "$(VERSION)"

.PHONY: release
release: ## Make all files of a release, of a tag (TRIAL=1: of any tree).
	@TRIAL="$(TRIAL)" PLATFORMS="$(PLATFORMS)" hack/release.sh

.PHONY: vulncheck
vulncheck: ## Look for known vulnerabilities; govulncheck asks vuln.go.dev.
	@go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/kuberelay

.PHONY: picture
picture: ## Renew the README's picture of the status page.
	@KUBERELAY_SCREENSHOTS=bin/screenshots hack/page.sh -run=TestThePicture
	@install -m 0644 bin/screenshots/picture.png docs/status-page.png
