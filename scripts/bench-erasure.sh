#!/usr/bin/env bash
# The latency of clients during a purge and during the expiry of rows, and the cost of the audit log, on three cells.
#   bench-erasure.sh [--cases purge expiry audit] [--megabytes 5000] [--expired-rows 1000000] [--seconds 30] [--clients 4] [--rate 200]
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
"$scripts/packages.sh" pgbench=postgresql-contrib

exec_python -m purge.bench "$@"
