#!/usr/bin/env bash
# Cells come and go under pgbench: three become five and three again, a lost disk is replaced, and nothing is lost.
# Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
make_work members

CELL_ARGS="--lost-after 12" start_cells
# add N: a cell of its own zone, with an empty directory.
add() {
  "$MERIDIAN" certs node --ca "$work/certs/ca" --dir "$work/certs/cell$1" --role cell
  launch "cell$1" "$MERIDIAN" cell --store "$work/cell$1" --region local --zone "zone-$1" --join "$join" --certs "$work/certs/cell$1" \
    --listen 127.0.0.1:0 --lost-after 12
}
store_of() { sql "$url" "select store_id from meridian_catalog.cells where zone = 'zone-$1'"; }
replicas() { sql "$url" "select count(*) from meridian_catalog.ranges where 's$1' = any(replicas)"; }
ranges() { sql "$url" "select count(*) from meridian_catalog.ranges"; }
holds() { [ "$(replicas "$1")" -ge "$2" ]; }
whole() { [ "$(sql "$url" "select count(*) from meridian_catalog.ranges where cardinality(replicas) <> 3 or 's$1' = any(replicas)")" = 0 ]; }

pgbench -i -q -s 1 "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -i"
sql "$url" "create table wide (id int primary key, v text); insert into wide select i, repeat('x', 1000) from generate_series(1, 20000) i"
sql "$url" "create table gone (id int primary key, v text); insert into gone select i, repeat('x', 1000) from generate_series(1, 4000) i; drop table gone"
# Short runs in a row, until the file is there.
load() { while [ ! -e "$work/enough" ]; do pgbench -n -c 4 -j 1 -T 5 --verbose-errors "$url" || true; done; }
load >"$work/pgbench.log" 2>&1 &
bench=$!

read -r range holder < <(sql "$url" "select range_id || ' ' || leaseholder from meridian_catalog.table_ranges where table_name = 'pgbench_branches'")
lease() { "$MERIDIAN" cell "$@" --range "$range" --join "$join" --certs "$work/certs/admin" 2>&1; }
leads() { [ "$(sql "$url" "select leaseholder from meridian_catalog.ranges where range_id = $range")" = "s$1" ]; }
other=$((${holder#s} % 3 + 1))
is "a lease is not pinned to a cell without a replica" 1 "$(lease pin 9 | grep -c "cell 9 cannot lead range $range; .*: 1, 2, 3")"
pins=()
for _ in 1 2 3 4 5; do
  lease pin $other &
  pins+=($!)
done >/dev/null
for pin in "${pins[@]}"; do wait "$pin" || fail "a lease is pinned, beside other pins"; done
until_true "a lease follows its pin" 60 leads $other
lease unpin >/dev/null || fail "a pin is removed"
ok "a lease follows its pin under load"

add 4
add 5
until_true "the new cells are known" 30 sh -c "[ \"\$(psql '$url' -X -A -t -q -c \"select count(*) from meridian_catalog.cells where state = 'live'\")\" = 5 ]"
four=$(store_of 4) five=$(store_of 5)
at=$(now)
until_true "the new cells get replicas" 60 holds "$four" 1
until_true "both new cells get replicas" 60 holds "$five" 1
ok "three cells become five; of $(ranges) ranges the new ones hold $(replicas "$four") and $(replicas "$five") after $(seconds_since "$at") s"

decommission() { "$MERIDIAN" cell decommission "$1" --join "$join" --certs "$work/certs/admin" "${@:2}"; }
timeout 90 "$MERIDIAN" cell decommission "$five" --join "$join" --certs "$work/certs/admin" >"$work/gone" 2>&1 || { cat "$work/gone"; fail "a cell is decommissioned"; }
is "a decommissioned cell holds nothing" 0 "$(replicas "$five")"
stop_with TERM cell5

# The disk of a cell of the first three is lost. Its successor is a new store.
lost=$(store_of 3)
kill -9 "$(pid cell3)"
rm -rf "$work/cell3"
until_true "the replicas of the lost disk are made anew" 90 whole "$lost"
ok "a lost cell's replicas are made anew on the others"

refuses "a cell that is needed is not emptied, and the reason is said" "no other live cell" decommission "$four"

touch "$work/enough"
wait $bench
! grep aborted "$work/pgbench.log" || fail "a client of pgbench was aborted"
is "no transaction failed meanwhile" 0 "$(awk '/^number of failed transactions/ { n += $5 } END { print n + 0 }' "$work/pgbench.log")"
is "balances equal the history" "t" "$(sql "$url" "$sums")"
until_true "the rows of a dropped table are erased" 150 sh -c "cat $work/*.log | grep -q 'what was dropped are erased'"
ok "the rows of a dropped table are erased"
is "every row is there" "20000" "$(sql "$url" "select count(*) from wide where length(v) = 1000")"
replicas_agree all
echo "members: $passed passed, 0 failed"
