#!/usr/bin/env bash
# Rows that expire and pg_cron, on cells that are processes of their own. Arguments: the scenarios of expiry.py to run.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m expiry "$@"
