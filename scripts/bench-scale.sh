#!/usr/bin/env bash
# What more cells carry: 3, 6 and 9 of them, each in a cgroup with the same share of a core. Needs root. --help lists the options.
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "this needs root, for the cgroups: sudo make bench-scale" >&2; exit 1; }
scripts/packages.sh pgbench=postgresql-contrib psql=postgresql-client-15
. scripts/lib.sh

exec_python scripts/scale/main.py "$@"
