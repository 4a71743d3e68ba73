#!/usr/bin/env bash
# Six cells in three zones. A file of a running cell is damaged; then a zone and one more cell are lost under load, and the cluster is repaired.
# Every acknowledged row is counted. Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
make_work copies
export CELL_REGIONS="local local local local local local" CELL_ZONES="a b c a b c" CELL_ARGS="--scrub-every 5"
start_cells
# These cells survive.
join=127.0.0.1:$((BASE_PORT + 3)),127.0.0.1:$((BASE_PORT + 5)),127.0.0.1:$((BASE_PORT + 6))

store_of() { sql "$url" "select store_id from meridian_catalog.cells where address = '127.0.0.1:$((BASE_PORT + $1))'"; }
all_have_six() { [ "$(sql "$url" "select count(*) from meridian_catalog.ranges where cardinality(replicas) <> 6 or state <> 'ok'")" = 0 ]; }
has_counted() { http_get "$1" /metrics | awk -v name="meridian_cell_$2_total" 'index($1, name) == 1 && $2 > 0 { found = 1 } END { exit !found }'; }
lose() { kill -9 "$(pid "cell$1")"; }

sql "$url" "alter database app survive zone and node failure"
sql "$url" "create table entries (id int primary key); create table wide (id int primary key, v text)"
until_true "every range gets six voters" 180 all_have_six
sql "$url" "insert into wide select i, repeat(md5(i::text), 20) from generate_series(1, 30000) i"

largest_file() { find "$work/cell3" -path '*/tables/*' -type f -size +100k -printf '%s %p\n' | sort -n | tail -n 1 | cut -d ' ' -f 2- | grep .; }
until_true "rows reach a file" 90 largest_file
printf 'damage' | dd of="$(largest_file)" bs=1 seek=50000 conv=notrunc status=none
until_true "the scrub finds the damage" 90 has_counted 3 files_damaged
until_true "the damaged replica leaves" 90 has_counted 3 replicas_given_up
until_true "the replica is made anew" 180 all_have_six
is "no row is lost with a damaged file" 30000 "$(sql "$url" "select count(*) from wide where v = repeat(md5(id::text), 20)")"

touch "$work/acknowledged"
write() {
  local id=0
  while [ ! -e "$work/enough" ]; do
    id=$((id + 1))
    if sql "$url" "insert into entries values ($id)" 2>/dev/null; then echo $id >>"$work/acknowledged"; fi
  done
}
write &
writer=$!
acknowledged() { wc -l <"$work/acknowledged"; }
has_written() { [ "$(acknowledged)" -ge "$1" ]; }
until_true "rows are written" 60 has_written 20
past=$(sql "$url" "select now()")
lost=$(store_of 1),$(store_of 4),$(store_of 2)

lose 1
lose 4
until_true "writes go on without a zone" 60 has_written $(($(acknowledged) + 20))
ok "writes go on without a zone"
is_long_ago() { [ "$(sql "$url" "select now() > '$past'::timestamptz + interval '20 s'")" = t ]; }
until_true "the past is final" 60 is_long_ago

lose 2
stands_still() { { sql "$url" "insert into entries values (0)" 2>&1 || true; } | grep "stands still"; }
until_true "a write is refused by name" 120 stands_still
is "a new client reads the past" t "$(sql "$url" "select count(*) >= 20 from entries as of system time '$past'")"

repair() { "$MERIDIAN" cell repair --lost "$lost" --join "$join" --certs "$work/certs/admin" "$@" >"$work/said.log" 2>&1; }
repair || fail "a repair is planned"
is "the plan loses no commit" 1 "$(grep -c "no acknowledged commit is lost" "$work/said.log")"
repair --yes || fail "the cluster is repaired"
until_true "writes go on after the repair" 120 has_written $(($(acknowledged) + 20))
touch "$work/enough"
wait $writer
is "every acknowledged row is there" "" "$(comm -23 <(sort "$work/acknowledged") <(sql "$url" "select id from entries" | sort))"

timeout 60 "$MERIDIAN" cell --store "$work/cell1" --region local --zone a --join "$join" --certs "$work/certs/cell1" \
  --listen "127.0.0.1:$((BASE_PORT + 1))" >"$work/said.log" 2>&1 || true
grep -q "was given up" "$work/said.log" || fail "a lost cell is refused"
ok "a lost cell is refused"
replicas_agree all
echo "copies: $passed passed, 0 failed"
