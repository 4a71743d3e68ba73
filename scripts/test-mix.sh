#!/usr/bin/env bash
# Random schemas and statements from all features, on seven cells and on PostgreSQL 15 (docs/internals/testing.md).
# --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
"$scripts/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15

exec_python -m mix "$@"
