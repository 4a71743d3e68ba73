#!/usr/bin/env bash
# A bank under load is resharded, switched, taken back and switched again, while processes are killed (docs/internals/testing.md).
# --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m reshard "$@"
