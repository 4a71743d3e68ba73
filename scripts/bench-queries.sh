#!/usr/bin/env bash
# TPC-H on three cells beside PostgreSQL 15 and DuckDB, in turns within one run; --help lists the options. Fails if an answer differs or is missing.
# lib.sh lists the settings.
# The generator and DuckDB, with the texts of the queries, come from PyPI, once, into $XDG_CACHE_HOME/meridian.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
"$scripts/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15 pgbench=postgresql-contrib \
  /usr/lib/python3/dist-packages/pip=python3-pip

exec_python "$scripts/bench/queries.py" "$@"
