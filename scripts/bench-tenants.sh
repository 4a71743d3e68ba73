#!/usr/bin/env bash
# A noisy tenant beside the others, and then on cells of its own. Each cell has a share of a core. Needs root. --help lists the options.
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "this needs root, for the cgroups: sudo make bench-tenants" >&2; exit 1; }
scripts/packages.sh pgbench=postgresql-contrib psql=postgresql-client-15
. scripts/lib.sh

exec_python scripts/scale/tenants.py "$@"
