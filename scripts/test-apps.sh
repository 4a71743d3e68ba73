#!/usr/bin/env bash
# test-apps.sh [NAME...]: the applications of scripts/apps run against three cells and a router, another role cannot read their
# rows, and their dumps restore. Ends only what it started; keeps the logs if a check fails.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/checks.sh

scripts/packages.sh psql=postgresql-client curl=curl python3=python3 javac=default-jdk-headless mvn=maven \
  /usr/sbin/debootstrap=debootstrap
python3 -c 'import ensurepip' 2>/dev/null || scripts/packages.sh /usr/share/doc/python3-venv=python3-venv

work=$(mktemp -d)
export BASE_PORT=${BASE_PORT:-$((27000 + RANDOM % 100 * 30))} APPS_LOGS=$work/logs
cleanup() {
  local status=$?
  scripts/three-cells.sh stop "$work/three"
  if [ $status = 0 ]; then rm -rf "$work"; else echo "logs and data are kept in $work"; fi
}
trap cleanup EXIT

password=$(python3 -c 'import secrets; print(secrets.token_hex())')
url_of() { echo "postgresql://$1:$password@127.0.0.1:$((BASE_PORT + 20))/$2"; } # ROLE DATABASE

# answers ROLE DATABASE: runs the statements of standard input, one a line, and prints each SQLSTATE that they end with, once.
answers() { sed 's/$/; \\echo :SQLSTATE/' | psql "$(url_of "$1" "$2")" -X -q -o /dev/null 2>/dev/null | sort -u; }

# reads DATABASE: statements that read each table.
reads() {
  sql "$(url_of applications "$1")" "select format(statement, schemaname, tablename) from pg_tables,
    unnest(array['table %I.%I', 'copy %I.%I to stdout', 'declare %2\$I cursor with hold for table %1\$I.%2\$I']) statement
    where tableowner = 'applications'"
}

scripts/three-cells.sh start "$work/three" >"$work/urls" || fail "three cells and a router start"
admin=$(sed -n 's/^router postgresql/postgresql/p' "$work/urls")
sql "$admin" "create role applications login createdb password '$password'; create role stranger login password '$password'"

scripts/apps/apps.sh -k "$(url_of applications app)" "$@" || fail "the applications run"
ok "the applications run"

databases=$(sql "$admin" "select datname from pg_database where pg_get_userbyid(datdba) = 'applications' order by 1")
[ -n "$databases" ] || fail "the applications own their databases"
for database in $databases; do
  reads "$database" >"$work/reads"
  # These end by dropping their tables.
  [ -s "$work/reads" ] || case $database in app_river | app_typeorm) continue ;; esac
  is "$database: its owner reads every table" 00000 "$(answers applications "$database" <"$work/reads")"
  is "$database: another role reads none" 42501 "$(answers stranger "$database" <"$work/reads")"

  scripts/check-dump.sh "$admin" "$database" || fail "$database: its dump restores"
  ok "$database: its dump restores"
done
echo "$passed checks passed"
