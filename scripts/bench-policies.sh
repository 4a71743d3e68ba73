#!/usr/bin/env bash
# What a shard key by a policy module costs: one client writes to three tables in turn. One has SHARD BY, one spreads its rows in the
# same way by a generated column, and one does not.
#   bench-policies.sh [SECONDS]   for single rows, and as long again for blocks of 1,000 (30)
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${1:-30}
. scripts/lib.sh
make_work bench-policies
start_cells

psql "$url" -X -q -v ON_ERROR_STOP=1 <<'SQL'
create policy module spread from builtin 'hash-buckets';
create table plain (id bigint primary key, what text not null);
create table spread (id bigint, what text not null, bucket int generated always as (id % 16) stored, primary key (bucket, id));
create table sharded (id bigint primary key, what text not null) shard by spread(id);
SQL

# measure ROWS STATEMENT: runs it against the tables, chosen anew each time; prints the medians.
measure() {
  medians "$seconds" "$2" plain spread sharded | awk -v rows="$1" '{
    printf "%5d %10.3f %10.3f %10.3f %8.3f %17.2f %18.2f\n", rows, $1 / 1000, $2 / 1000, $3 / 1000, $3 / $1, ($3 - $1) / rows, ($3 - $2) / rows
  }'
}

echo "$(describe_machine); medians of single INSERTs by one client"
printf '%5s %10s %10s %10s %8s %17s %18s\n' rows plain_ms spread_ms sharded_ms to_plain us_a_row_to_plain us_a_row_to_spread
measure 1 "insert into TABLE (id, what) values (:id, 'something that has happened');"
measure 1000 "insert into TABLE (id, what) select :id::bigint * 1000 + n, 'something that has happened' from generate_series(0, 999) n;"
