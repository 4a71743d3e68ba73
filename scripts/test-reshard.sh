#!/usr/bin/env bash
# A bank under load is resharded, switched, taken back and switched again, while processes are killed (docs/resharding.md).
# --help lists the options. MERIDIAN: the binary. BASE_PORT: ports from there to +29. CELL_ARGS: more options for each cell.
set -euo pipefail
scripts=$(dirname "$0")
"$scripts/packages.sh" curl=curl /usr/lib/python3/dist-packages/psycopg=python3-psycopg

export BASE_PORT=${BASE_PORT:-$((16000 + RANDOM % 30 * 30))} PYTHONPATH=$scripts
exec /usr/bin/python3 -B -u -m reshard --binary "${MERIDIAN:-$scripts/../bin/meridian}" "$@"
