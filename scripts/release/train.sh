#!/usr/bin/env bash
# Gives three cells and a router of $MERIDIAN two minutes of ordinary work, and stops them gently, so that they write their counters.
# Code that runs here becomes quicker in the release. lib.sh lists the settings.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh
make_work train
start_cells
export PGOPTIONS='-c client_min_messages=warning'

# everywhere ARGS: pgbench through all routers at once.
everywhere() {
  local router runs=()
  for router in "${urls[@]}"; do
    pgbench -n --max-tries=100 "$@" "$router" >/dev/null &
    runs+=($!)
  done
  for run in "${runs[@]}"; do wait "$run"; done
}

short_transactions() {
  everywhere -M prepared -c 2 -T 5 -b select-only
  everywhere -M prepared -c 2 -T 8 -b tpcb-like
  everywhere -M prepared -c 2 -T 6 -f scripts/release/rows.sql
  everywhere -M extended -c 1 -T 3 -b simple-update -b select-only -f scripts/release/rows.sql
  everywhere -M simple -c 1 -T 3 -b simple-update -b select-only -f scripts/release/rows.sql
}

# Pins one range of the accounts to the next cell, so that commits must be announced.
move_one_lease() {
  local range holder
  IFS='|' read -r range holder < <(psql -X -At "$url" -c "select range_id, substr(leaseholder, 2) from meridian_catalog.table_ranges
    where table_name = 'pgbench_accounts' and leaseholder is not null order by range_id desc limit 1")
  "$MERIDIAN" cell pin $((holder % 3 + 1)) --range "$range" --join "127.0.0.1:$((BASE_PORT + 1))" --certs "$work/certs/admin" >/dev/null
}

echo "training: loads, indexes and queries"
pgbench -i -q -s 3 -I dtgp "$url" 2>"$work/load" || { cat "$work/load" >&2 && exit 1; }
psql -X -q -v ON_ERROR_STOP=1 -o /dev/null -f scripts/release/large.sql "${urls[1]}"

echo "training: short transactions, in one range and in several"
short_transactions
psql -X -q -o /dev/null -c "alter table pgbench_accounts split at values (1), (150000)" "$url"
short_transactions

echo "training: short transactions over two cells"
move_one_lease
everywhere -M prepared -c 2 -T 20 -b tpcb-like

echo "training: schema changes"
for router in "${urls[@]}"; do
  pgbench -n -T 6 -f scripts/release/schema.sql "$router" >/dev/null
done

stop_cells
