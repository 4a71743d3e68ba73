#!/usr/bin/env bash
# A table that outgrows the caches, on PostgreSQL 15 and then on three cells with 1 GiB of memory each. --help lists the options.
# Needs root, for the cgroups. TMPDIR needs room for three cells, each with the table and a restored copy, and for a backup.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/packages.sh /usr/lib/postgresql/15/bin/postgres=postgresql-15
. scripts/lib.sh
describe_machine

exec_python scripts/bench/large.py "$@"
