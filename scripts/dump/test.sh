#!/usr/bin/env bash
# test.sh URL: takes sample.sql through pg_dump's formats and options. URL is that of a demo's superuser.
set -euo pipefail
source "$(dirname "$0")/lib.sh" "$1"
as_owner() { meridian "$1" | sed 's|//[^@]*@|//dump_owner:owns@|'; }

sql "$admin" "create role dump_owner login password 'owns'; create role \"dump reader\""
at_exit sql "$admin" "drop role dump_owner, \"dump reader\""
new_database dump_sample owner dump_owner
sample=$(as_owner dump_sample)
run_psql "$sample" -f "$here/sample.sql" >/dev/null
start_postgres_with_roles

echo "plain format"
round_trip dump_sample

echo "PostgreSQL gets the same schema from the dump as from the sample"
schema_of() { pg_dump --schema-only "$(postgres "$1")" | statements; }
sql "$(postgres postgres)" "create database direct owner dump_owner"
run_psql "$(postgres direct)" -c "alter schema public owner to dump_owner; set role dump_owner" -f "$here/sample.sql" >/dev/null
schema_of direct | diff -u - <(schema_of "$copy") || fail "the dump lacks something of the sample"

echo "custom format and --clean, by the owner"
pg_dump "$sample" --format=custom -f "$work/archive"
sql "$admin" "grant create on database $copy to dump_owner"
for target in "$(as_owner "$copy")" "$(postgres "$copy")"; do
  sql "$target" "insert into authors (name) values ('gets a free id, and goes with --clean')"
  pg_restore --exit-on-error --clean -d "$target" "$work/archive"
  same "the copy after --clean" "$target"
done

echo "--schema-only, then --data-only with --inserts"
pg_dump "$sample" --schema-only --clean --if-exists -f "$work/schema.sql"
pg_dump "$sample" --data-only --inserts -f "$work/data.sql"
new_database dump_parts owner dump_owner
for target in "$(as_owner dump_parts)" "$(postgres "$copy")"; do
  run_psql "$target" -f "$work/schema.sql" -f "$work/data.sql" >/dev/null
  same "the copy from two parts" "$target"
done

echo "a member of pg_read_all_data gets the same dump as the owner"
sql "$admin" "alter role \"dump reader\" login password 'reads'; grant pg_read_all_data to \"dump reader\""
pg_dump "${sample/dump_owner:owns/dump%20reader:reads}" | statements | diff -u <(pg_dump "$sample" | statements) - || fail "the dumps differ"

echo "a dump leaves residency out only when it is told to, and keeps the regions of rows as values"
new_database dump_regions 'primary region "eu-west" regions "us-east"'
regional=$(meridian dump_regions)
run_psql "$regional" -f "$here/regions.sql"
! pg_dump "$regional" >/dev/null 2>"$work/refusal" || fail "a locality was lost silently"
grep -q 'cannot express the locality and hidden columns of table "people"' "$work/refusal" || fail "$(cat "$work/refusal")"
PGOPTIONS='-c meridian.plain_dump=on' pg_dump "$regional" --format=custom -f "$work/archive"

sql "$regional" "delete from people; delete from customers; delete from keyed; delete from viewed"
pg_restore --exit-on-error --data-only -t people -t customers -t keyed -t viewed -d "$regional" "$work/archive"
pg_restore --exit-on-error -d "$(meridian dump_parts)" "$work/archive"
pg_restore --exit-on-error -d "$(postgres "$copy")" "$work/archive"
for target in "$regional" "$(meridian dump_parts)" "$(postgres "$copy")"; do
  found=$(sql "$target" "select p.meridian_region, note, c.country, k.meridian_region from people p, customers c, keyed k")
  [ "$found" = "us-east|unseen|US|us-east" ] || fail "hidden columns came back as '$found'"
  [ "$(sql "$target" "table homes")" = us-east ] || fail "a view has lost the region of its rows"
done
printf 'US\teu-west\n' | sql "$regional" "copy called (country, meridian_region) from stdin"
[ "$(sql "$regional" "select home()")" = us-east ] || fail "COPY has overruled a residency policy"
