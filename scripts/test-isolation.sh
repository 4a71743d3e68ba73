#!/usr/bin/env bash
# test-isolation.sh [SPEC...]: runs PostgreSQL 15's isolation tests against three cells, and compares each output with PostgreSQL's
# expected one. The default is all specs that isolation-differences.txt does not list.
# PG_SOURCE: a folder with PostgreSQL 15's source, in place of the one that apt gets. lib.sh lists the other settings.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh
tester=/usr/lib/postgresql/15/lib/pgxs/src/test/isolation/isolationtester
scripts/packages.sh "$tester=postgresql-client-15" /usr/lib/postgresql/15/bin/postgres=postgresql-15
tests=${PG_SOURCE:-$(scripts/postgres-source.sh)}/src/test/isolation
outputs=${XDG_CACHE_HOME:-$HOME/.cache}/meridian-regress/isolation
spec_seconds_max=${SPEC_SECONDS_MAX:-600}

specs=("$@")
if [ $# = 0 ]; then
  mapfile -t specs < <(basename -s .spec "$tests"/specs/*.spec | grep -vxFf <(grep -v '^#' scripts/isolation-differences.txt | xargs -n 1))
fi

make_work isolation
ROUTER=none start_cells
server=${url:?}
server=${server%\?*}
mkdir -p "$outputs"

# Meridian words the cause of these errors differently.
normalised() { sed -E 's/(could not serialize access|could not obtain lock on row).*/\1/' "$1"; }

# A spec may have several expected outputs.
is_expected() { # SPEC
  local expected
  for expected in "$tests/expected/$1.out" "$tests/expected/$1"_?.out; do
    if [ -e "$expected" ] && cmp -s <(normalised "$expected") <(normalised "$outputs/$1.out"); then return 0; fi
  done
  return 1
}

different=()
for spec in "${specs[@]}"; do
  database=${spec//-/_}
  sql "$server" "create database $database with isolation 'read committed'"
  PGAPPNAME=isolation/$spec timeout "$spec_seconds_max" "$tester" "${server%/*}/$database" <"$tests/specs/$spec.spec" >"$outputs/$spec.out" 2>&1 || true
  if is_expected "$spec"; then ok "$spec"; else different+=("$spec"); fi
done

[ ${#different[@]} = 0 ] || fail "these differ from $tests/expected; their outputs are in $outputs: ${different[*]}"
replicas_agree all
stop_cells
