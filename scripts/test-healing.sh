#!/usr/bin/env bash
# Cells with damaged files, and a cell that comes back from an old copy of its store. Arguments: the scenarios of healing.py to run.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m healing "$@"
