# For a list of targets, run: make help

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
MAKEFLAGS += --no-print-directory
.DEFAULT_GOAL := help

VERSION ?= $(shell hack/version.sh)
PREFIX  ?= /usr/local
ARGS    ?=

export GOFLAGS := -buildvcs=false $(GOFLAGS)

# make would ignore a mistyped variable, and then run more than was meant. The targets that build
# accept any variable, since packagers pass their own.
variables.test    := ARGS
variables.bench   := ARGS
variables.suite   := NAME TIER ARGS SEED SEEDS FIRST_SEED FUZZTIME MUTANTS
variables.nightly := PARTS TIER FIRST_SEED
known   := $(strip $(foreach goal,$(MAKECMDGOALS),$(variables.$(goal))))
given   := $(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(name)))
unknown := $(if $(known),$(filter-out $(known) GO% KUBERELAY_%,$(given)))
ifneq ($(unknown),)
$(error make $(MAKECMDGOALS) has no variable $(unknown): it has $(known))
endif
ifneq ($(and $(filter nightly,$(MAKECMDGOALS)),$(filter-out nightly,$(MAKECMDGOALS))),)
$(error make nightly takes no other target: name its checks as in PARTS="chaos mesh")
endif
# A make that a recipe starts has other targets, and so gets these variables only in its environment.
MAKEOVERRIDES :=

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

##@ More checks, which docs/testing.md describes

.PHONY: suite
suite: ## List all checks, or run one: NAME=race.
	@hack/suite.sh "$(NAME)" $(ARGS)

.PHONY: nightly
nightly: ## Run the nightly checks, for hours; or PARTS="chaos mesh".
	@.ci/nightly $(PARTS)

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

.PHONY: clean
clean: ## Delete bin/ and dist/.
	@rm -rf bin dist
