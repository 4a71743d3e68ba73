#!/usr/bin/env bash
# Every test that needs no root: formatting, the workspace's tests, then real programs against a demo of its own.
#   test.sh [BINARY]
# With a binary, such as that of a release, it runs only the tests that start the program, and gives them that one.
set -euo pipefail
binary=${1:+$(realpath -e "$1")}
cd "$(dirname "$0")/.."
scripts/packages.sh psql=postgresql-client-15 pgbench=postgresql-contrib script=bsdutils zstd=zstd \
  /usr/lib/python3/dist-packages/psycopg=python3-psycopg
step() { echo "== $1"; }

if [ -n "$binary" ]; then
  step "integration tests of $binary"
  MERIDIAN_UNDER_TEST=$binary scripts/cargo.sh test --workspace --quiet --test meridian_it
  unset MERIDIAN
  trap 'rm bin/meridian' EXIT
  mkdir -p bin && ln -sf "$binary" bin/meridian
else
  step "formatting"
  scripts/cargo.sh fmt --all --check
  step "unit, golden, integration and simulation tests"
  scripts/cargo.sh test --workspace --quiet --no-fail-fast
  make bin/meridian
fi

step "psql, pgbench and psycopg against a demo"
scripts/test-programs.sh
step "the console in Chromium"
scripts/console.sh test
step "tarball, package and image, installed outside the checkout"
MERIDIAN=bin/meridian scripts/test-dist.sh
step "cells and a router as processes of their own, stopped and killed"
scripts/test-processes.sh
step "cells that join and leave, and a disk that is lost"
scripts/test-members.sh
step "three regions, one of which is killed under load"
scripts/test-regions.sh
step "a bank that is backed up into folders under load and a kill, and restored"
scripts/test-backup.sh --short
step "the rows that selective statements read, and random queries beside PostgreSQL 15, while ranges split and a cell is killed"
scripts/test-queries.sh --short
step "all features together beside PostgreSQL 15, while leases move and cells are killed"
scripts/test-mix.sh --short
