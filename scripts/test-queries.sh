#!/usr/bin/env bash
# Random queries through the routers of five cells, while ranges split and cells are killed. The answers must be PostgreSQL 15's,
# whether they come from the rows or from columnar copies. --executors compares Meridian's two executors with each other instead.
# --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
"$scripts/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15

PYTHONPATH=$scripts/bench exec_python "$scripts/random_queries/main.py" "$@"
