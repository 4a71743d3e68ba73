#!/usr/bin/env bash
# Cells stay within --memory, which a cgroup enforces, while one of them has a larger backlog of log. Needs root.
# --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m backlog "$@"
