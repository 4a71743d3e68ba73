#!/usr/bin/env bash
# What foreign keys cost: one client inserts in turn into a table with three parents and into the same table without; then the time
# and the router's memory for a cascade, beside a plain DELETE of as many rows.
#   bench-foreign-keys.sh [SECONDS [CHILDREN]]   for each kind of insert (15); of the cascade (100000)
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${1:-15} children=${2:-100000}
. scripts/lib.sh
make_work bench-foreign-keys
start_cells
export PGOPTIONS='-c client_min_messages=warning'

for parent in a b c; do
  sql "$url" "create table $parent (id int primary key, name text); insert into $parent select n, 'name' from generate_series(0, 999) n"
done
sql "$url" "create table plain (id bigint primary key, a int, b int, c int)"
sql "$url" "create table child (id bigint primary key, a int references a, b int references b, c int references c)"

# compare NAME SCRIPT
compare() {
  medians "$seconds" "$2" plain child | awk -v name="$1" '{ printf "%-24s %9.3f %11.3f %6.2f\n", name, $1 / 1000, $2 / 1000, $2 / $1 }'
}
echo "$(describe_machine); medians of one client"
printf '%-24s %9s %11s %6s\n' insert plain_ms parents_ms ratio
insert='insert into TABLE values (:id, :id::bigint % 997, :id::bigint % 991, :id::bigint % 983);'
compare "one row" "$insert"
compare "one row in a block" $'begin;\n'"$insert"$'\ncommit;'

sql "$url" "create table root (id int primary key); insert into root values (1)"
sql "$url" "create table leaf (id int primary key, root int references root on delete cascade, pad text); create index on leaf (root)"
router=/proc/$(pid router)
for statement in "delete from leaf" "delete from root"; do
  sql "$url" "insert into leaf select n, 1, repeat('x', 200) from generate_series(1, $children) n"
  # Resets the peak of resident memory.
  echo 5 >"$router/clear_refs"
  started=$(date +%s%3N)
  sql "$url" "$statement"
  echo "$statement, $children children: $(($(date +%s%3N) - started)) ms, router at most $(awk '/VmHWM/ { print int($2 / 1024) }' "$router/status") MiB"
done
