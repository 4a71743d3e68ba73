#!/usr/bin/env bash
# Subscriptions, change streams and migrations, against real PostgreSQL servers and clients (docs/internals/testing.md).
# --help lists the options, and --list the cases. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

exec_python -m replication "$@"
