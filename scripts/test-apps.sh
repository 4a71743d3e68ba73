#!/usr/bin/env bash
# test-apps.sh [NAME...]: the applications of scripts/apps run against three cells and a router, another role cannot read their
# rows, and their dumps restore. Ends only what it started; keeps the logs if a check fails.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

scripts/packages.sh psql=postgresql-client curl=curl python3=python3 javac=default-jdk-headless mvn=maven \
  /usr/sbin/debootstrap=debootstrap
python3 -c 'import ensurepip' 2>/dev/null || scripts/packages.sh /usr/share/doc/python3-venv=python3-venv

KEEP_FAILED=1
make_work apps
export APPS_LOGS=$work/logs

password=$(python3 -c 'import secrets; print(secrets.token_hex())')
url_as() { echo "postgresql://$1:$password@127.0.0.1:$((BASE_PORT + 20))/$2"; } # ROLE DATABASE

# answers ROLE DATABASE: runs the statements of standard input, one a line, and prints each SQLSTATE that they end with, once.
answers() { sed 's/$/; \\echo :SQLSTATE/' | psql "$(url_as "$1" "$2")" -X -q -o /dev/null 2>/dev/null | sort -u; }

# reads DATABASE: statements that read each table.
reads() {
  sql "$(url_as applications "$1")" "select format(statement, schemaname, tablename) from pg_tables,
    unnest(array['table %I.%I', 'copy %I.%I to stdout', 'declare %2\$I cursor with hold for table %1\$I.%2\$I']) statement
    where tableowner = 'applications'"
}

start_cells
sql "$url" "create role applications login createdb password '$password'; create role stranger login password '$password'"

scripts/apps/apps.sh -k "$(url_as applications app)" "$@" || fail "the applications run"
ok "the applications run"

databases=$(sql "$url" "select datname from pg_database where pg_get_userbyid(datdba) = 'applications' order by 1")
[ -n "$databases" ] || fail "the applications own their databases"
for database in $databases; do
  reads "$database" >"$work/reads"
  # These end by dropping their tables.
  [ -s "$work/reads" ] || case $database in app_river | app_typeorm) continue ;; esac
  is "$database: its owner reads every table" 00000 "$(answers applications "$database" <"$work/reads")"
  is "$database: another role reads none" 42501 "$(answers stranger "$database" <"$work/reads")"

  scripts/check-dump.sh "$url" "$database" || fail "$database: its dump restores"
  ok "$database: its dump restores"
done
replicas_agree all
stop_cells
echo "$passed checks passed"
