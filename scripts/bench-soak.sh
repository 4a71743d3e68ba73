#!/usr/bin/env bash
# TPC-B on three cells, for long enough that garbage collection should level off memory and disk. --help lists the options.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/packages.sh pgbench=postgresql-contrib
. scripts/lib.sh
describe_machine

exec_python scripts/bench/soak.py "$@"
