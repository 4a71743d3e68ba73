#!/usr/bin/env bash
# test.sh URL [OPTION ...]: runs run.py in a new database against a PostgreSQL of its own. URL is that of a superuser of Meridian.
set -euo pipefail
source "$(dirname "$0")/../../dump/lib.sh" "$1"

start_postgres_with_roles
new_database "schema_fuzz_$$"
/usr/bin/python3 -B "$(dirname "$0")/run.py" "$(postgres postgres)" "$(meridian "schema_fuzz_$$")" "${@:2}"
