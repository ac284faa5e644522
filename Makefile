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

export GOFLAGS := -buildvcs=false $(GOFLAGS)

# A ##@ line is a heading, and a target's ## comment is its help line.
.PHONY: help
help:
	@awk -F ':.*## ' '/^##@ / { print (seen++ ? "\n" : "") substr($$0, 5) ":" } \
		/^[a-z0-9-]+:.*## / { printf "  make %-9s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

##@ Every day

.PHONY: build
build: ## Build bin/kuberelay, and bin/kubectl-relay for kubectl.
	@echo "building bin/kuberelay $(VERSION) (a first build compiles client-go: 1 to 3 minutes)"
	@VERSION="$(VERSION)" hack/build.sh bin/kuberelay
	@ln -sf kuberelay bin/kubectl-relay

.PHONY: test
test: ## Run the tests of go test ./...; ARGS=-tags=slow adds the slow ones.
	@hack/test.sh $(ARGS) .

.PHONY: lint
lint: ## Run go vet, golangci-lint, and the checks of locks and format.
	@hack/lint.sh

.PHONY: fmt
fmt: ## Format the code.
	@hack/lint.sh fmt

.PHONY: try
try: ## See kuberelay work with fake API servers, without a cluster.
	@echo "building it (1 to 3 minutes the first time)"
	@go build -ldflags=-w -o bin/try ./test/try && exec bin/try $(ARGS)

.PHONY: dev
dev: build ## Run kuberelay on real API servers; every save restarts it.
	@cd test/lab && go run ./cmd/demo --rebuild $(ARGS)

.PHONY: demo
demo: build ## Show everything on real API servers.
	@cd test/lab && go run ./cmd/demo $(ARGS)

.PHONY: install
install: build ## Install both programs into PREFIX/bin (/usr/local).
	@umask 022 && mkdir -p "$(DESTDIR)$(PREFIX)/bin"
	@install -m 0755 bin/kuberelay "$(DESTDIR)$(PREFIX)/bin/kuberelay"
	@ln -sf kuberelay "$(DESTDIR)$(PREFIX)/bin/kubectl-relay"
	@echo "installed $(DESTDIR)$(PREFIX)/bin/kuberelay and kubectl-relay"

##@ More tests, which docs/testing.md describes

.PHONY: race
race: ## Run make test and the slow tests with the race detector.
	@KUBERELAY_LONG=0 hack/suite.sh race $(ARGS)

.PHONY: e2e
e2e: ## Run the end-to-end tests on real API servers.
	@hack/e2e.sh $(ARGS)

.PHONY: clients
clients: ## Run Helm, k9s, OpenTofu and others while API servers die.
	@hack/clients.sh $(ARGS)

.PHONY: suite
suite: ## List the long forms and other suites, or run one: NAME=mesh.
	@hack/suite.sh $(NAME) $(ARGS)

.PHONY: nightly
nightly: ## Run all that CI leaves out, for hours; or PARTS="chaos mesh".
	@.ci/nightly $(PARTS)

.PHONY: sim
sim: ## Run daemons through simulated failures: SEEDS=300, or SEED=17.
	@echo "running simulated worlds, a few a second (the first time, it compiles for minutes)"
	@GOGC=400 go test -vet=off -tags=slow -count=1 -timeout=2h -v ./test/sim -run='^TestSeeds$$' -args $(if $(SEED),-seed=$(SEED) -seeds=1 -times=20,-seeds=$(or $(SEEDS),300) -workers=$(shell getconf _NPROCESSORS_ONLN)) $(ARGS)

.PHONY: oracle
oracle: ## Compare kuberelay with client-go on simulated bad networks.
	@GOGC=400 go test -vet=off -tags=slow -count=1 -timeout=2h ./test/sim -run='^TestOracle' -v -args $(if $(SEED),-seed=$(SEED) -plans=1 -history,-plans=$(or $(SEEDS),100)) $(ARGS) | grep -v -e '^=== ' -e '--- PASS: .*/'

.PHONY: storm
storm: ## Check responses amid hostile clients and faulty API servers.
	@go run ./test/storm $(ARGS)

.PHONY: fuzz
fuzz: ## Run each fuzz target for FUZZTIME (10s).
	@hack/fuzz.sh "$(FUZZTIME)" $(ARGS)

.PHONY: chaos
chaos: ## Run the long end-to-end tests in which API servers fail.
	@hack/suite.sh chaos $(ARGS)

.PHONY: hosts
hosts: ## Run the long end-to-end tests in which kuberelay hosts fail.
	@hack/suite.sh hosts $(ARGS)

.PHONY: parity
parity: ## Compare failures with those of kubectl proxy and HAProxy.
	@hack/parity.sh $(ARGS)

.PHONY: matrix
matrix: ## Run end-to-end tests on other Kubernetes versions.
	@hack/matrix.sh $(ARGS)

.PHONY: node
node: ## Test logs, exec and the manifests on a real kubelet.
	@hack/node.sh $(ARGS)

.PHONY: windows
windows: ## Test the Windows build under Wine.
	@hack/windows.sh $(ARGS)

##@ Now and then

.PHONY: lab
lab: ## Run etcd, three kube-apiservers and kwok until Ctrl-C.
	@cd test/lab && go run ./cmd/lab $(ARGS)

.PHONY: bench
bench: ## Compare CPU and latency with kubectl proxy, HAProxy and nginx.
	@go run ./test/bench $(ARGS)

.PHONY: package
package: ## Make the .deb and the .rpm in dist/, for ARCH or this machine.
	@hack/package.sh "$(VERSION)"

.PHONY: release
release: ## Make all files of a release, of a tag (TRIAL=1: of any tree).
	@TRIAL="$(TRIAL)" PLATFORMS="$(PLATFORMS)" hack/release.sh

.PHONY: apidiff
apidiff: ## Check that the Go API has the names in hack/apidiff/releases.
	@cd hack/apidiff && go test . && go run . ../.. releases/*.txt

.PHONY: vulncheck
vulncheck: ## Look for known vulnerabilities with govulncheck.
	@go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/kuberelay

.PHONY: soak
soak: ## Look for leaks under 30 minutes of load.
	@go run ./test/bench -soak -duration=30m $(ARGS)

.PHONY: pgo
pgo: ## Regenerate the profile that optimizes release builds.
	@go run ./test/bench -profile=cmd/kuberelay/release.pgo -duration=7s $(ARGS)
	@echo "wrote cmd/kuberelay/release.pgo: the next build compiles everything again"

.PHONY: clean
clean: ## Delete bin/ and dist/.
	@rm -rf bin dist
