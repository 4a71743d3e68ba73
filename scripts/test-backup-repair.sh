#!/usr/bin/env bash
# Backs a database up across a repair with data loss, and restores times on both sides of it. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m backup.repair
