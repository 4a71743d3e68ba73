#!/usr/bin/env bash
# The long acceptance, with its figures. Shorter by: SCALE (10) of pgbench, RUN (60) seconds of each run, IDLE (60) seconds,
# KILLS (10) of a cell.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/packages.sh psql=postgresql-client-15 pgbench=postgresql-contrib curl=curl
. scripts/lib.sh
scale=${SCALE:-10} run=${RUN:-60} idle=${IDLE:-60}
make_work accept

# Processor time that the demo has used, in seconds.
used() { awk -v hz="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); print ($12 + $13) / hz }' "/proc/$(pid demo)/stat"; }

at=$(now)
start_demo "$work/data"
echo "     a demo on an empty directory, with its sample: $(seconds_since "$at") s"
sleep "$idle"
before=$(used) at=$(now)
sleep "$idle"
at_most "idle demo: processor" 5 "$(awk -v u="$(used)" -v b="$before" -v t="$(seconds_since "$at")" 'BEGIN { printf "%.1f", 100 * (u - b) / t }')" "% of a core"
at_most "idle demo: memory" 600 "$(awk '/VmRSS/ { print int($2 / 1024) }' "/proc/$(pid demo)/status")" MiB
stop_with INT demo
at=$(now)
start_demo "$work/data"
sql "$url" "select title from books where id = 1" >/dev/null
at_most "from the start to the first query on an existing directory" 5 "$(seconds_since "$at")" s

at=$(now)
pgbench -i -q -s "$scale" "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -i -s $scale"
at_most "pgbench -i -s $scale" 120 "$(seconds_since "$at")" s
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
stop_with KILL demo
start_demo "$work/data"
is "after kill -9 of the demo balances equal the history" "t" "$(sql "$url" "$sums")"
stop_with INT demo

GAP_MAX=6 KILLS=${KILLS:-10} scripts/test-processes.sh
echo "accepted"
