#!/usr/bin/env bash
# What three cells do with more than they can carry, each in a cgroup with a share of a core. Needs root. --help lists the options.
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "this needs root, for the cgroups: sudo make bench-overload" >&2; exit 1; }
scripts/packages.sh pgbench=postgresql-contrib psql=postgresql-client-15
. scripts/lib.sh

exec_python scripts/scale/overload.py "$@"
