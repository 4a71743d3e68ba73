# Meridian: what people run. `make help` lists it.
#
# Build output goes to target/ unless CARGO_TARGET_DIR says otherwise.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-print-directory
unexport RUSTFLAGS

TARGET_DIR := $(or $(CARGO_TARGET_DIR),target)
CARGO := scripts/cargo.sh

.PHONY: help demo bin/meridian check test test-sql test-all sim sim-schema test-release test-dist test-root test-starvation test-queries \
	test-copies test-cuts bench-copies test-mix test-backup test-reshard test-work test-upgrade test-apps test-drivers test-regress accept e2e e2e-clusters generate release dist bench bench-queries bench-schema bench-policies \
	bench-foreign-keys bench-code bench-backup bench-commit-wait bench-scale bench-overload bench-tenants bench-placement test-chrony fmt lint clean
.PHONY: test-console bench-console screenshots

help: ## lists the targets
	@grep -hE '^[a-zA-Z/_-]+:.*##' Makefile | sed 's/:.*## /\t/' | expand -t 16

bin/meridian: ## builds the binary (development profile)
	@$(CARGO) build --workspace --bin meridian
	@mkdir -p bin && ln -sf "$$(realpath $(TARGET_DIR))/debug/meridian" bin/meridian

demo: bin/meridian ## a whole database in one process: three regions, nine cells, SQL on 127.0.0.1:26257-26259
	@exec bin/meridian demo $(ARGS)

check: ## whether the code compiles, without building it
	@$(CARGO) check --workspace

test: ## every test that needs no root; ONLY=txn for one crate's, and ARGS=word for those with that in their name
	@$(if $(ONLY),scripts/test-crate.sh $(ONLY) $(ARGS),scripts/test.sh)

test-sql: ## the files of meridian/tests/sql against a demo; SLT=joins,views for some
	@$(CARGO) test --workspace --test meridian_it statements_answer_as_written_down

test-all: test test-root ## `make test`, and the tests that need root, starve processes, or run on Kubernetes
	@$(MAKE) test-starvation ARGS=--short
	@env -u KUBECONFIG E2E_NODES=3 E2E_SMALL=1 E2E_PREBUILT=1 $(MAKE) e2e ARGS="1 6 7"

sim: ## seeds of the simulator: SEEDS=N (100), FIRST=N, or SEED=N alone
	@SEEDS=$(or $(SEEDS),100) $(CARGO) test --workspace --test sim_it seeds -- --nocapture

sim-schema: ## seeds of schema changes in the simulator: SEEDS=N (100), FIRST=N, or SEED=N alone
	@SEEDS=$(or $(SEEDS),100) $(CARGO) test --workspace --test schema_it are_whole_under_faults -- --nocapture

test-release: release ## the tests that start the program, with the optimised binary
	@scripts/test.sh $(TARGET_DIR)/release/meridian

test-dist: $(if $(MERIDIAN),,bin/meridian) ## installs tarball and package outside the checkout, and runs a query through each
	@MERIDIAN="$(or $(MERIDIAN),bin/meridian)" scripts/test-dist.sh

test-root: ## tests that need root: power loss on loop devices, a full disk
	@scripts/test-root.sh

test-copies: bin/meridian ## six cells: a damaged file, a zone and one more cell lost under load, and the repair
	@scripts/test-copies.sh

test-cuts: bin/meridian ## three cells in network namespaces, whose leaseholder loses its links for a minute each
	@scripts/test-cuts.sh

test-starvation: bin/meridian ## starves three cells of processor and disk, and floods them; needs root; ARGS=--short takes a minute
	@scripts/test-starvation.sh $(ARGS)

test-chrony: $(if $(MERIDIAN),,bin/meridian) ## three cells take their clocks' error from a chronyd on loopback, which is then stopped
	@MERIDIAN="$(or $(MERIDIAN),bin/meridian)" scripts/test-chrony.sh

test-console: $(if $(MERIDIAN),,bin/meridian) ## the console in Chromium against a demo; needs Node.js; ASSETS=source for pages that are not built in
	@scripts/console.sh test $(ARGS)

test-queries: $(if $(MERIDIAN),,bin/meridian) ## random queries beside PostgreSQL 15 while ranges split and cells die; ARGS=--help
	@scripts/test-queries.sh $(ARGS)

test-mix: $(if $(MERIDIAN),,bin/meridian) ## random schemas and writes of all features beside PostgreSQL 15, under faults; ARGS=--help
	@scripts/test-mix.sh $(ARGS)

test-backup: $(if $(MERIDIAN),,bin/meridian) ## backs up and restores a bank under kills, into an S3 server that fails; needs micromamba; ARGS=--help
	@scripts/test-backup.sh $(ARGS)

test-reshard: $(if $(MERIDIAN),,bin/meridian) ## reshards a bank under load and under kills, and takes it back; ARGS=--help
	@scripts/test-reshard.sh $(ARGS)

test-work: $(if $(MERIDIAN),,bin/meridian) ## selective statements must read about as many rows as in PostgreSQL 15; ARGS=--help
	@scripts/test-work.sh $(ARGS)

test-upgrade: bin/meridian ## rolls three cells and a router from the last and from the first release to this one and back, under load
	@scripts/test-upgrade.sh d11b12e
	@scripts/test-upgrade.sh e9ab9c8

test-apps: bin/meridian ## seventeen real applications on three processes; needs root, downloads gigabytes; ARGS="django quartz" for some
	@scripts/test-apps.sh $(ARGS)

test-drivers: $(if $(MERIDIAN),,bin/meridian) ## the suites of psycopg2, asyncpg, SQLAlchemy, pgx and Django beside PostgreSQL 15; ARGS=--help
	@scripts/test-drivers.sh $(ARGS)

test-regress: $(if $(MERIDIAN),,bin/meridian) ## PostgreSQL 15's regression scripts, counted beside it; ARGS="json merge" for some
	@scripts/test-regress.sh $(ARGS)

e2e: ## scenarios on a real Kubernetes of its own; needs root and Go; ARGS="1 6 7" for some of them
	@e2e-kind/run $(ARGS)

e2e-clusters: ## scenarios on three Kubernetes clusters of its own, or two with E2E_SMALL=1; ARGS="20 22" for some of them
	@e2e-kind/run $(or $(ARGS),20 21 22 23 24 25)

generate: ## writes the definitions in the chart, the Kustomize base and docs/reference from their sources
	@e2e-kind/generate

release: ## the optimised binary, in target/release
	@scripts/release.sh

dist: ## tarball, Debian package, image and chart in dist/, of the release or of MERIDIAN=binary; ARGS=--help
	@scripts/dist.sh $(ARGS)

bench: ## Meridian beside PostgreSQL 15, release build or MERIDIAN=binary; ARGS="--seconds 5 --clients 8 --cases read,update"
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath "$(or $(MERIDIAN),$(TARGET_DIR)/release/meridian)")" scripts/bench.sh $(ARGS)

bench-queries: ## TPC-H by rows and by columns beside PostgreSQL 15 and DuckDB, release build or MERIDIAN=binary; ARGS=--help lists the options
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$(or $(MERIDIAN),$(TARGET_DIR)/release/meridian)" scripts/bench-queries.sh $(ARGS)

bench-schema: ## schema changes beside PostgreSQL 15, release build; ARGS="--cases quick,far,crowded,index"
	@scripts/release.sh
	@MERIDIAN="$$(realpath $(TARGET_DIR))/release/meridian" scripts/bench-schema.sh $(ARGS)

bench-code: ## functions, triggers, notifications and search beside PostgreSQL 15, release build or MERIDIAN=binary; ARGS="--cases loop"
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath $(or $(MERIDIAN),$(TARGET_DIR)/release/meridian))" scripts/bench-code.sh $(ARGS)

bench-backup: ## backup and restore of 2 GB beside pg_dump and pg_restore, release build or MERIDIAN=binary; ARGS="--megabytes 200"
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath $(or $(MERIDIAN),$(TARGET_DIR)/release/meridian))" scripts/bench-backup.sh $(ARGS)

bench-commit-wait: ## what external consistency costs at errors of 1 to 40 ms, with a plot; release build or MERIDIAN=binary
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath $(or $(MERIDIAN),$(TARGET_DIR)/release/meridian))" scripts/bench-commit-wait.sh $(ARGS)

bench-scale: ## what 3, 6 and 9 limited cells carry, with a plot; needs root; release build or MERIDIAN=binary; ARGS=--help
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath $(or $(MERIDIAN),$(TARGET_DIR)/release/meridian))" scripts/bench-scale.sh $(ARGS)

bench-overload: ## three limited cells under overload, and reads beside background work; needs root; release build or MERIDIAN=binary; ARGS=--help
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath $(or $(MERIDIAN),$(TARGET_DIR)/release/meridian))" scripts/bench-overload.sh $(ARGS)

bench-tenants: ## the others' p99 before and after a noisy tenant gets limited cells of its own; needs root; release build or MERIDIAN=binary; ARGS=--help
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath $(or $(MERIDIAN),$(TARGET_DIR)/release/meridian))" scripts/bench-tenants.sh $(ARGS)

bench-console: ## each page of the console with 10,000 ranges and 1,000 tables; release build or MERIDIAN=binary; ARGS=--short
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$(or $(MERIDIAN),$(TARGET_DIR)/release/meridian)" scripts/console.sh measure $(ARGS)

screenshots: $(if $(MERIDIAN),,bin/meridian) ## the pictures of the console in docs/pictures; ARGS="--all FOLDER" for every page in every form
	@scripts/console.sh screenshots $(ARGS)

bench-placement: ## the placement driver in a model of 1,000 cells with 100,000 ranges, or CELLS=N; CHANGES=N for --changes-max
	@CELLS=$(or $(CELLS),1000) RANGES_FOR_CELL=100 $(CARGO) test --workspace --test cell_it a_large_cluster_with_new_cells -- --nocapture

bench-copies: ## bytes replicated beside PostgreSQL, and the start after a crash with a long log; release build or MERIDIAN=binary
	@$(if $(MERIDIAN),,scripts/release.sh)
	@MERIDIAN="$$(realpath $(or $(MERIDIAN),$(TARGET_DIR)/release/meridian))" scripts/bench-copies.sh $(ARGS)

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
	@scripts/lint.sh

clean:
	@$(CARGO) clean
	@rm -rf bin
