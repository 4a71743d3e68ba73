#!/usr/bin/env bash
# The largest row survives every job, a dump, a clone and a restore, and many large rows are read by key in pages.
# lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m large_rows "$@"
