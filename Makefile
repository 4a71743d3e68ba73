# Meridian: what people run. `make help` lists it.
#
# Build output goes to target/ unless CARGO_TARGET_DIR says otherwise.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-print-directory
unexport RUSTFLAGS

TARGET_DIR := $(or $(CARGO_TARGET_DIR),target)
CARGO := scripts/cargo.sh

.PHONY: help demo bin/meridian test sim sim-schema test-release test-root test-starvation test-queries test-upgrade test-apps test-drivers test-regress accept e2e generate release bench bench-queries bench-schema bench-policies bench-foreign-keys fmt lint clean

help: ## lists the targets
	@grep -hE '^[a-zA-Z/_-]+:.*##' Makefile | sed 's/:.*## /\t/' | expand -t 16

bin/meridian: ## builds the binary (development profile)
	@$(CARGO) build --workspace --bin meridian
	@mkdir -p bin && ln -sf "$$(realpath $(TARGET_DIR))/debug/meridian" bin/meridian

demo: bin/meridian ## a whole database in one process: three regions, nine cells, SQL on 127.0.0.1:26257-26259
	@exec bin/meridian demo $(ARGS)

test: ## every test that needs no root
	@scripts/test.sh

sim: ## seeds of the simulator: SEEDS=N (100), FIRST=N, or SEED=N alone
	@SEEDS=$(or $(SEEDS),100) $(CARGO) test --workspace --test sim_it seeds -- --nocapture

sim-schema: ## seeds of schema changes in the simulator: SEEDS=N (100), FIRST=N, or SEED=N alone
	@SEEDS=$(or $(SEEDS),100) $(CARGO) test --workspace --test schema_it --test meridian_it are_whole_under_faults -- --nocapture

test-release: release ## the tests that start the program, with the optimised binary as an image holds it
	@scripts/image-root.sh $(TARGET_DIR)/release/meridian $(TARGET_DIR)/release/image
	@scripts/test.sh $(TARGET_DIR)/release/image/meridian

test-root: ## tests that need root: power loss on loop devices, a full disk
	@scripts/test-root.sh

test-starvation: bin/meridian ## starves three cells of processor and disk, and floods them; needs root; ARGS=--short takes a minute
	@scripts/test-starvation.sh $(ARGS)

test-queries: $(if $(MERIDIAN),,bin/meridian) ## random queries beside PostgreSQL 15 while ranges split and cells die; ARGS=--help
	@scripts/test-queries.sh $(ARGS)

test-upgrade: bin/meridian ## rolls three cells and a router from each earlier release to this one and back, under load
	@scripts/test-upgrade.sh e9ab9c8
	@scripts/test-upgrade.sh 939b409
	@scripts/test-upgrade.sh 9803600
	@scripts/test-upgrade.sh 3df7efb
	@scripts/test-upgrade.sh 0e34cb8
	@scripts/test-upgrade.sh 3cde50a
	@scripts/test-upgrade.sh 64ed9bc

test-apps: bin/meridian ## eight real applications on three processes; needs root, downloads 500 MB; ARGS="django quartz" for some
	@scripts/test-apps.sh $(ARGS)

test-drivers: $(if $(MERIDIAN),,bin/meridian) ## the suites of psycopg2, asyncpg, SQLAlchemy, pgx and Django beside PostgreSQL 15; ARGS=--help
	@scripts/test-drivers.sh $(ARGS)

test-regress: $(if $(MERIDIAN),,bin/meridian) ## PostgreSQL 15's regression scripts, counted beside it; ARGS="json merge" for some
	@scripts/test-regress.sh $(ARGS)

e2e: ## scenarios on a real Kubernetes of its own; needs root and Go; ARGS="1 6 7" for some of them
	@e2e-kind/run $(ARGS)

generate: ## writes the definitions in the chart and the Kustomize base from their sources
	@e2e-kind/generate

release: ## the optimised binary, in target/release; ARGS=--train renews its profile; LAYOUT=no leaves out BOLT
	@scripts/release.sh $(ARGS)

bench: ## Meridian beside PostgreSQL 15, release build; ARGS="--seconds 5 --clients 8 --cases read,update"
	@scripts/release.sh
	@MERIDIAN="$$(realpath $(TARGET_DIR))/release/meridian" scripts/bench.sh $(ARGS)

bench-queries: ## TPC-H beside PostgreSQL 15, release build or MERIDIAN=binary; ARGS=--help lists the options
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$(or $(MERIDIAN),$(TARGET_DIR)/release/meridian)" scripts/bench-queries.sh $(ARGS)

bench-schema: ## schema changes beside PostgreSQL 15, release build; ARGS="--cases quick,far,crowded,index"
	@scripts/release.sh
	@MERIDIAN="$$(realpath $(TARGET_DIR))/release/meridian" scripts/bench-schema.sh $(ARGS)

bench-policies: ## what a shard key by a policy module costs, against the same table without; release build
	@scripts/release.sh
	@MERIDIAN="$$(realpath $(TARGET_DIR))/release/meridian" scripts/bench-policies.sh $(ARGS)

bench-foreign-keys: ## what foreign keys cost an insert, and a cascade over 100,000 children; release build
	@scripts/release.sh
	@MERIDIAN="$$(realpath $(TARGET_DIR))/release/meridian" scripts/bench-foreign-keys.sh $(ARGS)

accept: ## the long acceptance: pgbench in all protocols, kills, idle cost; prints its figures
	@scripts/accept.sh

fmt: ## formats the code
	@$(CARGO) fmt --all

lint: ## formatting and lints, changes nothing
	@$(CARGO) fmt --all --check
	@$(CARGO) clippy --workspace --all-targets -- -D warnings

clean:
	@$(CARGO) clean
	@rm -rf bin
