#!/usr/bin/env bash
# What copies cost: bytes that one follower is sent for each committed byte, beside PostgreSQL's WAL with full-page writes; and the time
# to the first query of a cell that crashed with log that it had not applied. Arguments: megabytes of that log (10 100 1000).
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
[ $# -gt 0 ] || set -- 10 100 1000
ROWS=200000
UPDATES=20000
# A key, and three times 32 characters.
ROW_BYTES=100
regions=(a b c)
export CELL_REGIONS="${regions[*]}" CELL_ARGS=--allow-faults
make_work bench-copies
start_both test

# What all cells have sent to the others, halved for the two followers.
replicated() {
  for n in 1 2 3; do
    http_get "$n" /metrics | grep '^meridian_traffic_bytes_total.*class="replication"' |
      grep "from_region=\"${regions[n - 1]}\"" || true
  done | awk '{ sum += $2 } END { printf "%.0f", sum / 2 }'
}
logged() { sql "$postgres_url" "select pg_current_wal_lsn() - '0/0'"; }

value="md5(random()::text) || md5(random()::text) || md5(random()::text)"
printf '%s\n' "\\set id random(1, $ROWS)" "update items set v = $value where id = :id" >"$work/update.sql"
# measure NAME URL COUNTER
measure() {
  local before loaded
  sql "$2" "create table items (id int primary key, v text)"
  before=$($3)
  sql "$2" "insert into items select i, $value from generate_series(1, $ROWS) i"
  loaded=$($3)
  [ "$2" != "$postgres_url" ] || sql "$2" checkpoint
  pgbench -n -f "$work/update.sql" -t $UPDATES "$2" >/dev/null
  awk -v name="$1" -v load=$((loaded - before)) -v updates=$(($($3) - loaded)) -v rows=$((ROWS * ROW_BYTES)) -v changed=$((UPDATES * ROW_BYTES)) \
    'BEGIN { printf "%s: %.2f bytes for each byte of a load, %.2f for each of single updates\n", name, load / rows, updates / changed }'
}
measure Meridian "$meridian_url" replicated
measure "PostgreSQL, from a checkpoint on" "$postgres_url" logged

store=$(sql "$meridian_url" "select store_id from meridian_catalog.cells where region = 'c'")
# A range that grew large would split, and the cell would then get snapshots instead of log.
sql "$meridian_url" "create table piles (id uuid default gen_random_uuid(), v text, primary key (id hash)) split into 8 tablets"
# Ten megabytes that compress no better than the rows above.
sql "$meridian_url" "create table pile as select (select string_agg(md5(random()::text || i || j), '') from generate_series(1, 31) j) v from generate_series(1, 10000) i"
for megabytes in "$@"; do
  sql "$meridian_url" "select meridian_inject_fault('paused_apply', $store, '1 hour')" >/dev/null
  for _ in $(seq $((megabytes / 10))); do
    sql "$meridian_url" "insert into piles (v) select v from pile"
  done

  kill -9 "$(pid cell3)"
  await_end cell3 30
  began=$(now)
  ROUTER=none scripts/three-cells.sh start "$work" >/dev/null 2>&1 &
  until_true "the cell answers" 600 sql "$(url_of cell3)" "select 1 from piles limit 1"
  answered=$(now)
  until_true "the cell catches up" 1800 readiness_is 3 '^ready'
  awk -v mb="$megabytes" -v a="$began" -v b="$answered" -v c="$(now)" 'BEGIN { printf "%d MB: first query after %.1f s, all applied after %.1f s\n", mb, b - a, c - a }'
  wait || true
done
