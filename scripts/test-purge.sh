#!/usr/bin/env bash
# After PURGE DATABASE, no file of any cell holds deleted data (docs/internals/testing.md).
# --help lists the cases. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m purge "$@"
