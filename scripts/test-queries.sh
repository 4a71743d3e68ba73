#!/usr/bin/env bash
# Random queries through the routers of five cells, while ranges split and cells are killed. The answers must be PostgreSQL 15's,
# whether they come from the rows or from columnar copies.
# --help lists the options. MERIDIAN: the binary. BASE_PORT: ports from there to +31. CELL_ARGS: more options for each cell.
set -euo pipefail
scripts=$(dirname "$0")
"$scripts/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15 curl=curl /usr/lib/python3/dist-packages/psycopg=python3-psycopg

export BASE_PORT=${BASE_PORT:-$((23000 + RANDOM % 50 * 40))} PYTHONPATH=$scripts/bench
exec /usr/bin/python3 -B -u "$scripts/random_queries/main.py" --binary "${MERIDIAN:-$scripts/../bin/meridian}" "$@"
