# Meridian: what people run. `make help` lists it, and CONTRIBUTING.md explains it.
#
# Build output goes to target/ unless CARGO_TARGET_DIR says otherwise.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-print-directory
unexport RUSTFLAGS

TARGET_DIR := $(or $(CARGO_TARGET_DIR),target)
CARGO := scripts/cargo.sh
PROFILE := dev
BENCH_CASES := console $(patsubst scripts/bench-%.sh,%,$(wildcard scripts/bench-*.sh))
BENCH := $(if $(filter console,$(CASE)),scripts/console.sh measure,scripts/bench$(addprefix -,$(CASE)).sh)

.PHONY: help demo bin/meridian check test test-sql test-all bench tuning release dist generate screenshots fmt lint clean

help: ## lists the targets
	@grep -hE '^[a-z0-9/-]+:.*##' Makefile | sed 's/:.*## /\t/' | expand -t 14

demo: ## a database of three regions in one process, with SQL on 127.0.0.1:26257-26259; PROFILE=tuning optimises it
	@scripts/prerequisites.sh demo
ifeq ($(PROFILE),dev)
	@$(CARGO) build --workspace --no-default-features --bin meridian
	@echo "This build is unoptimised, so do not judge Meridian's speed by it. For a fast one, run: make demo PROFILE=tuning"
else
	@scripts/release.sh $(PROFILE)
endif
	@mkdir -p bin && ln -sf "$$(realpath "$(TARGET_DIR)")/$(PROFILE:dev=debug)/meridian" bin/meridian
	@exec bin/meridian demo $(ARGS)

bin/meridian: ## the unoptimised binary, with the Kubernetes operator that the demo leaves out
	@$(CARGO) build --workspace --bin meridian
	@mkdir -p bin && ln -sf "$$(realpath "$(TARGET_DIR)")/debug/meridian" bin/meridian

check: ## whether the code compiles, without building it
	@$(CARGO) check --workspace

test: ## every crate and feature once; ONLY=txn for a crate or part, ARGS=word for the tests with that word in their name
	@scripts/test.sh --only "$(ONLY)" -- $(ARGS)

test-sql: ## the files of meridian/tests/sql against a demo; SLT=joins,views for some
	@$(CARGO) test --workspace --test meridian_it statements_answer_as_written_down

test-all: ## `make test`, then long searches, planted faults, root and Kubernetes; ONLY=x for a part, ONLY=? lists them
	@scripts/test.sh --all --only "$(ONLY)" -- $(ARGS)

bench: ## the tuning build or MERIDIAN=binary beside PostgreSQL 15; CASE=x for another benchmark, CASE=? lists them
	$(if $(filter-out $(BENCH_CASES),$(CASE)),$(error CASE must be empty or one of: $(sort $(BENCH_CASES))))
	@$(if $(MERIDIAN),,scripts/prerequisites.sh bench && scripts/release.sh tuning)
	@MERIDIAN="$$(realpath "$(or $(MERIDIAN),$(TARGET_DIR)/tuning/meridian)")" $(BENCH) $(ARGS)

tuning: ## an optimised binary that is quick to rebuild, in target/tuning
	@scripts/release.sh tuning

release: ## the fully optimised binary, in target/release
	@scripts/release.sh

dist: ## tarball, Debian package, image and chart in dist/, of the release or of MERIDIAN=binary; ARGS=--help
	@scripts/dist.sh $(ARGS)

generate: ## writes the definitions in the chart, the Kustomize base and the generated pages of docs/reference
	@e2e-kind/generate

screenshots: $(if $(MERIDIAN),,bin/meridian) ## the pictures of the console in docs/pictures; ARGS="--all FOLDER" for every page
	@scripts/console.sh screenshots $(ARGS)

fmt: ## formats the code
	@$(CARGO) fmt --all

lint: ## checks formatting, lints and types, and changes nothing
	@scripts/prerequisites.sh lint
	@$(CARGO) fmt --all --check
	@scripts/lint.sh
	@$(CARGO) clippy --workspace --all-targets -- -D warnings

clean: ## removes the build output
	@$(CARGO) clean
	@rm -rf bin

# Unlisted aliases.
.PHONY: sim sim-schema accept e2e e2e-clusters bench-placement

sim sim-schema accept e2e e2e-clusters:
	@$(MAKE) test-all ONLY=$@
bench-placement:
	@$(MAKE) test-all ONLY=placement
test-%:
	@$(MAKE) test-all ONLY=$*
bench-%:
	@$(MAKE) bench CASE=$*
