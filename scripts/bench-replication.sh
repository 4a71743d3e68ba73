#!/usr/bin/env bash
# Logical replication into and out of Meridian, beside that between two PostgreSQL servers: copy, apply, cut-over, lag and memory.
# --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
describe_machine

exec_python -m replication.bench "$@"
