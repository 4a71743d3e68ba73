#!/usr/bin/env bash
# A lease follows its sessions into a cell, and a pin overrides them. The cells leave backups to the router, as on Kubernetes.
# It ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
make_work leases

CELL_ARGS=--no-backups start_cells
sql "$url" "create table visits (id int primary key, n int); insert into visits values (1, 0)"
of_range() { sql "$url" "select $1 from meridian_catalog.table_ranges where table_name = 'visits'"; }
leads() { [ "$(of_range leaseholder)" = "$1" ]; }
range=$(of_range range_id) first=$(of_range leaseholder)
IFS='|' read -r gateway zone < <(sql "$url" "select 's' || store_id, zone from meridian_catalog.cells where 's' || store_id <> '$first' limit 1")
cell_url=$(url_of "cell${zone#zone-}")

cat >"$work/visit.sql" <<'SQL'
begin isolation level read committed;
select n from visits where id = 1;
update visits set n = n + 1 where id = 1;
commit;
SQL
visit() { while [ -d "$work" ] && [ ! -e "$work/enough" ]; do pgbench -n -R 10 -t 50 -f "$work/visit.sql" "${cell_url:?}"; done; }
visit >"$work/pgbench.log" 2>&1 &
client=$!

at=$(now)
until_true "the lease follows its sessions" 180 leads "$gateway"
ok "the lease follows its sessions from $first to $gateway after $(seconds_since "$at") s"

sql "$url" "create backup location main at 'file://$work/backups'"
is "a cell with --no-backups names the remedy" 1 \
  "$(sql "$cell_url" "backup database app into location main" 2>&1 | grep -c "Connect to a separate router")"
sql "$url" "backup database app into location main" >/dev/null || fail "the router makes a backup"

lease() { "$MERIDIAN" cell "$@" --range "$range" --join "$join" --certs "$work/certs/admin" >/dev/null; }
lease pin "${first#s}"
until_true "a pin overrides the sessions" 60 leads "$first"
lease unpin
until_true "the lease returns without the pin" 120 leads "$gateway"

touch "$work/enough"
wait $client || fail "the client sees no error: $(tail "$work/pgbench.log")"
is "every transaction has counted once" "$((50 * $(grep -c 'actually processed' "$work/pgbench.log")))" "$(sql "$url" "select n from visits")"
moves() { cat "$work"/cell?.log | grep 'a lease moves' | grep -E "range=r?$range " | grep -o 'why=.*' | cut -d '"' -f 2 | paste -sd ';'; }
has_rested() { moves | grep -x "its sessions are there;it is pinned there;its sessions are there" || ! moves; }
until_true "the lease has made no other move" 10 has_rested
ok "the lease has made no other move"
replicas_agree all
echo "leases: $passed passed, 0 failed"
