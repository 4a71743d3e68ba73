#!/usr/bin/env bash
# transcripts.sh FOLDER URL [--write] [NAME ...]: runs FOLDER/NAME.sql (all without a name) as the superuser root in the database app.
# psql must print FOLDER/NAME.out, which holds PostgreSQL 15's answers (`--write` with the URL of a PostgreSQL writes it).
set -euo pipefail
cd "$(dirname "$0")/$1"
url=$2
shift 2
write=
if [ "${1:-}" = --write ]; then write=1; shift; fi
[ $# -gt 0 ] || set -- *.sql

answers() { # NAME; without places in the server's source and its own statements, and without its address
  URL=$url psql "$url" -X -q -a -A -t -v VERBOSITY=verbose <"$1.sql" 2>&1 |
    sed -e '/^LOCATION: /d' -e '/^CONTEXT:  SQL statement /d' -e 's/connection to server at .* failed: //'
}

status=0
for name in "${@%.sql}"; do
  if [ -n "$write" ]; then
    answers "$name" >"$name.out"
  else
    answers "$name" | diff -u "$name.out" - || status=1
  fi
done
exit $status
