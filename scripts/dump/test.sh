#!/usr/bin/env bash
# test.sh URL: takes sample.sql through pg_dump's formats and options. URL is that of a demo's superuser.
set -euo pipefail
source "$(dirname "$0")/lib.sh" "$1"
as_owner() { meridian "$1" | sed 's|//[^@]*@|//dump_owner:owns@|'; }

sql "$admin" -c "create role dump_owner login password 'owns'; create role \"dump reader\""
trap 'cleanup; sql "$admin" -c "drop role dump_owner, \"dump reader\""' EXIT
new_database dump_sample owner dump_owner
sample=$(as_owner dump_sample)
sql "$sample" -f "$here/sample.sql" >/dev/null
start_postgres

echo "plain format"
round_trip dump_sample

echo "PostgreSQL gets the same schema from the dump as from the sample, but for the default CACHE"
schema_of() { pg_dump --schema-only "$(postgres "$1")" | statements | sed 's/CACHE 32/CACHE 1/'; }
sql "$(postgres postgres)" -c "create database direct owner dump_owner"
sql "$(postgres direct)" -c "alter schema public owner to dump_owner; set role dump_owner" -f "$here/sample.sql" >/dev/null
schema_of direct | diff -u - <(schema_of "$copy") || fail "the dump lacks something of the sample"

echo "custom format and --clean, by the owner"
pg_dump "$sample" --format=custom -f "$work/archive"
sql "$admin" -c "grant create on database $copy to dump_owner"
for target in "$(as_owner "$copy")" "$(postgres "$copy")"; do
  sql "$target" -c "insert into authors (name) values ('gets a free id, and goes with --clean')"
  pg_restore --exit-on-error --clean -d "$target" "$work/archive"
  same "the copy after --clean" "$target"
done

echo "--schema-only, then --data-only with --inserts"
pg_dump "$sample" --schema-only --clean --if-exists -f "$work/schema.sql"
pg_dump "$sample" --data-only --inserts -f "$work/data.sql"
new_database dump_parts owner dump_owner
for target in "$(as_owner dump_parts)" "$(postgres "$copy")"; do
  sql "$target" -f "$work/schema.sql" -f "$work/data.sql" >/dev/null
  same "the copy from two parts" "$target"
done

echo "a dump warns of the residency that it leaves out"
new_database dump_regions 'primary region "eu-west" regions "us-east"'
sql "$(meridian dump_regions)" -c "create table people (id int primary key) locality regional by row"
pg_dump "$(meridian dump_regions)" -f /dev/null 2>"$work/warnings"
grep -q '"public.people" leaves out its locality, hidden column "meridian_region"' "$work/warnings" || fail "no warning of a lost locality"
