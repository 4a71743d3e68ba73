#!/usr/bin/env bash
# Concurrent transactions on real processes under faults, followed by a disaster, a repair and restores (docs/internals/testing.md).
# --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m chaos "$@"
