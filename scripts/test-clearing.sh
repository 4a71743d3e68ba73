#!/usr/bin/env bash
# Large truncated and dropped tables return their disk space, and nothing else is lost. Waits about 13 minutes for garbage collection.
# lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m clearing
