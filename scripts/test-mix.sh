#!/usr/bin/env bash
# Random schemas and statements from all features, on seven cells and on PostgreSQL 15 (docs/internals/mix.md).
# --help lists the options. MERIDIAN: the binary. BASE_PORT: ports from there to +31. CELL_ARGS: more options for each cell.
set -euo pipefail
scripts=$(dirname "$0")
"$scripts/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15 curl=curl /usr/lib/python3/dist-packages/psycopg=python3-psycopg

export BASE_PORT=${BASE_PORT:-$((21000 + RANDOM % 50 * 40))} PYTHONPATH=$scripts
exec /usr/bin/python3 -B -u -m mix --binary "${MERIDIAN:-$scripts/../bin/meridian}" "$@"
