#!/usr/bin/env bash
# A database of version 18 beside PostgreSQL 18, with that version's psql, pg_dump and subscriber. lib.sh lists the settings.
set -euo pipefail
cd "$(dirname "$0")/.."
export POSTGRES_VERSION=18
. scripts/lib.sh
make_work postgres18
start_both test

sql() { psql -XqAt -v ON_ERROR_STOP=1 "$@"; }
database() { echo "${1%/*}/$2"; } # URL NAME
new_database() { sql "$1" -c "create database $2" && database "$1" "$2"; }
# The servers differ in the versions of extensions and the owner of the schema public, and a dump has a random key.
dump() { pg_dump "$1" | grep -vE '^(--|\\(un)?restrict|COMMENT ON EXTENSION|ALTER SCHEMA public OWNER|$)'; }
same() { diff -u "$2" "$3" >"$work/difference" || fail "$1: $(cat "$work/difference")"; ok "$1"; } # NAME FILE FILE

ours=$(new_database "$meridian_url" shop)
theirs=$(new_database "$postgres_url" shop)
for url in "$ours" "$theirs"; do sql "$url" -c 'set client_min_messages = error' -f scripts/postgres18/schema.sql >/dev/null; done

for command in d da dA dAc dAf dAo dAp db dc dconfig dC dd ddp dD dE des det deu dew df dF dFd dFp dFt dg di dl dL dm dn \
  'do' 'dO' dp dP drds drg dRp dRs ds dt dT du dv dx dX dy l; do
  sql "$ours" -c "\\$command" -c "\\$command+" >/dev/null 2>"$work/error" || fail "\\$command: $(cat "$work/error")"
done
ok "psql's lists"
describe() {
  for name in customers shop.orders events events_2026 names totals tickets customers_pkey pair; do psql -X "$1" -c "\\d+ $name"; done
  psql -X "$1" -c '\dD' -c '\dRp+' -c '\dX' -c '\dO' -c '\sf twice' -c '\sv names'
}
same "psql describes objects as in PostgreSQL" <(describe "$theirs") <(describe "$ours")

# Only Meridian has hints about the data of COPY, and only PostgreSQL repeats the whole line.
transcript() { # URL
  psql -X -a -d "$(new_database "$1" loads)" <scripts/postgres18/copy.sql 2>&1 |
    sed -E -e '/^HINT: /d' -e 's/^(CONTEXT: .*, line [0-9]+): .*/\1/'
}
same "COPY takes the options of 16 to 18" <(transcript "$postgres_url") <(transcript "$meridian_url")

dump "$theirs" >"$work/theirs.sql"
same "pg_dump writes what it writes for PostgreSQL" "$work/theirs.sql" <(dump "$ours")
copy=$(new_database "$meridian_url" from_postgres)
pg_dump "$theirs" | sql "$copy" >/dev/null || fail "PostgreSQL's dump restores"
same "PostgreSQL's dump restores" "$work/theirs.sql" <(dump "$copy")
copy=$(new_database "$postgres_url" from_meridian)
pg_dump "$ours" | sql "$copy" >/dev/null || fail "our dump restores into PostgreSQL"
same "our dump restores into PostgreSQL" "$work/theirs.sql" <(dump "$copy")
pg_dumpall -d "$meridian_url" --globals-only --no-role-passwords >/dev/null || fail "pg_dumpall"

subscriber=$(new_database "$postgres_url" subscriber)
pg_dump "$ours" --schema-only --no-publications | sql "$subscriber" >/dev/null
sql "$subscriber" -c 'alter table shop.orders drop constraint has_note' -c "create subscription news connection '$ours' publication news"
contents="select (select string_agg(c::text, ' ' order by id) from customers c), string_agg(o::text, ' ' order by id) from shop.orders o"
has_caught_up() { [ "$(sql "$ours" -c "$contents")" = "$(sql "$subscriber" -c "$contents")" ]; }
until_true "a subscriber copies the tables" 60 has_caught_up
sql "$ours" -c "update shop.orders set items = 3, note = 'paid'" -c 'delete from customers where id = 2'
until_true "and follows their changes" 60 has_caught_up
sql "$subscriber" -c 'drop subscription news'

replicas_agree all
stop_cells
