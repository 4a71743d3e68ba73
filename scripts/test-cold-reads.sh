#!/usr/bin/env bash
# A client of cached rows stays fast while other clients wait for a disk that a cgroup throttles. Needs root.
# --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m cold_reads "$@"
