#!/usr/bin/env bash
# TPC-H on three cells beside PostgreSQL 15 and DuckDB, in turns within one run; --help lists the options. Fails if an answer differs or is missing.
# MERIDIAN: the binary. BASE_PORT (26400): the run takes the ports from there to +64. CELL_ARGS: more options for each cell.
# The generator and DuckDB, with the texts of the queries, come from PyPI, once, into $XDG_CACHE_HOME/meridian.
set -euo pipefail
scripts=$(dirname "$0")
"$scripts/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15 pgbench=postgresql-contrib curl=curl \
  /usr/lib/python3/dist-packages/psycopg=python3-psycopg /usr/lib/python3/dist-packages/pip=python3-pip

exec /usr/bin/python3 -B -u "$scripts/bench/queries.py" --binary "${MERIDIAN:-$scripts/../bin/meridian}" "$@"
