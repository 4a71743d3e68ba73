#!/usr/bin/env bash
# The long acceptance, with its figures. Shorter by: SCALE (10) of pgbench, RUN (60) seconds of each run, IDLE (60) seconds,
# KILLS (10) of a cell.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/packages.sh psql=postgresql-client-15 pgbench=postgresql-contrib curl=curl
make bin/meridian
. scripts/checks.sh
scale=${SCALE:-10} run=${RUN:-60} idle=${IDLE:-60}
work=$(mktemp -d)
demo=
cleanup() {
  [ -n "$demo" ] && kill -9 "$demo" 2>/dev/null || true
  rm -rf "$work"
}
trap cleanup EXIT
on_fail "$work/demo.log" "$work/pgbench.log"
since() { awk -v a="$1" -v b="$(now)" 'BEGIN { printf "%.1f", b - a }'; }

start() {
  bin/meridian demo --data-dir "$work/data" --listen-sql 127.0.0.1:0 --listen-http 127.0.0.1:0 >"$work/demo.log" 2>&1 &
  demo=$!
  until_true "the demo starts" 120 grep -q "Ctrl-C stops" "$work/demo.log"
  url=$(grep -o -m1 "postgresql://[^']*" "$work/demo.log")
}
# Processor time that the demo has used, in seconds.
used() { awk -v hz="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); print ($12 + $13) / hz }' "/proc/$demo/stat"; }

at=$(now)
start
echo "     a demo on an empty directory, with its sample: $(since "$at") s"
sleep "$idle"
before=$(used) at=$(now)
sleep "$idle"
at_most "idle demo: processor" 5 "$(awk -v u="$(used)" -v b="$before" -v t="$(since "$at")" 'BEGIN { printf "%.1f", 100 * (u - b) / t }')" "% of a core"
at_most "idle demo: memory" 600 "$(awk '/VmRSS/ { print int($2 / 1024) }' "/proc/$demo/status")" MiB
kill -INT "$demo"
wait "$demo" || true
at=$(now)
start
sql "$url" "select title from books where id = 1" >/dev/null
at_most "from the start to the first query on an existing directory" 5 "$(since "$at")" s

at=$(now)
pgbench -i -q -s "$scale" "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -i -s $scale"
at_most "pgbench -i -s $scale" 120 "$(since "$at")" s
sql "$url" "alter table pgbench_accounts split at values (50000)" >/dev/null
for mode in simple extended prepared; do
  pgbench -n -c 8 -j 2 -T "$run" -M "$mode" "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -M $mode"
  clean_run "pgbench -c 8 -j 2 -T $run -M $mode" "$work/pgbench.log"
done
pgbench -n -S -c 8 -j 2 -T "$run" "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -S"
clean_run "pgbench -S -c 8 -j 2 -T $run" "$work/pgbench.log"
is "balances equal the history" "t" "$(sql "$url" "$sums")"
ranges=$(sql "$url" "select count(distinct range_id) from meridian_catalog.table_ranges where table_name like 'pgbench%'")
[ "$ranges" -ge 2 ] && ok "the tables span $ranges ranges" || fail "the tables span $ranges ranges"
kill -9 "$demo"
wait "$demo" 2>/dev/null || true
start
is "after kill -9 of the demo balances equal the history" "t" "$(sql "$url" "$sums")"
kill -INT "$demo"
wait "$demo" || true
demo=

GAP_MAX=6 KILLS=${KILLS:-10} scripts/test-processes.sh
echo "accepted"
