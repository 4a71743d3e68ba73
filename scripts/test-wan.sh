#!/usr/bin/env bash
# A bank in three regions of three cells, over real TCP with delay and packet loss. Each region is a network namespace with its own clients.
# No transfer may fail or be lost, and every audit must find the same total. It runs in a private network, and needs access to /dev/net/tun.
#   ROUND_TRIP_MS (80)   between two regions
#   LOSS_PERCENT (1)     of the packets in each direction
#   BANK_SECONDS (60)    how long the clients run
#   BORDER               the clause of ALTER DATABASE that confines rows; by default, a super region of the two European regions
set -euo pipefail
cd "$(dirname "$0")/.."
if [ "${1:-}" != --inside ]; then
  scripts/packages.sh ip=iproute2 nsenter=util-linux psql=postgresql-client-15 pgbench=postgresql-contrib
  exec unshare --user --map-root-user --net "scripts/$(basename "$0")" --inside
fi
. scripts/lib.sh
. scripts/namespaces.sh
make_work wan

ACCOUNTS_PER_REGION=200
regions=([1]=frankfurt [2]=paris [3]=virginia)
join=192.0.2.1:26301,192.0.2.2:26301,192.0.2.3:26301
server=postgresql://root:wan-password@127.0.0.1:5431
app="$server/app?sslmode=require" bank="$server/bank?sslmode=require"
query() { at "$1" psql "${2:?}" -X -A -t -q -v ON_ERROR_STOP=1 -c "$3"; } # REGION_NUMBER URL STATEMENT
holds() { [ "$(query 1 "$app" "$1")" = t ]; }

launch wan python3 -B scripts/wan.py --devices 3 --round-trip-ms "${ROUND_TRIP_MS:-80}" --loss-percent "${LOSS_PERCENT:-1}"
until_true "the TUN devices exist" 10 ip link show wan3
"$MERIDIAN" certs ca --dir "$work/ca"
"$MERIDIAN" certs node --ca "$work/ca" --cluster wan --dir "$work/admin" --role admin
for n in 1 2 3; do
  make_namespace $n
  ip link set "wan$n" netns "${holders[n]}"
  at $n ip address add "192.0.2.$n/24" dev "wan$n"
  at $n ip link set "wan$n" up
  "$MERIDIAN" certs node --ca "$work/ca" --cluster wan --dir "$work/certs$n" --role cell --region "${regions[n]}"
  for zone in 1 2 3; do
    launch "cell$n$zone" nsenter --net --target "${holders[n]}" "$MERIDIAN" cell --store "$work/cell$n$zone" --certs "$work/certs$n" \
      --region "${regions[n]}" --zone "${regions[n]}-$zone" --join $join --listen "192.0.2.$n:2630$zone" --listen-sql "127.0.0.1:543$zone" \
      --memory $((256 << 20))
  done
done
echo wan-password >"$work/password"
until_true "the cluster is bootstrapped" 120 at 1 "$MERIDIAN" init --join $join --certs "$work/admin" --password-file "$work/password"
until_true "nine cells are live" 180 holds "select count(*) = 9 from meridian_catalog.cells where state = 'live'"

query 1 "$app" "create database bank primary region frankfurt regions frankfurt, paris, virginia"
query 1 "$bank" "alter database bank ${BORDER:-add super region eu values frankfurt, paris}"
query 1 "$bank" "create table accounts (region meridian_internal_region not null, id int, balance bigint not null, primary key (region, id))
  locality regional by row as region"
query 1 "$bank" "create table transfers (id uuid primary key default gen_random_uuid(), source int, target int, amount int) locality regional by row"
for n in 1 2 3; do
  until_true "${regions[n]} serves" 60 query $n "$bank" "select from accounts"
  query $n "$bank" "insert into accounts select '${regions[n]}', $n * $ACCOUNTS_PER_REGION + i, 0 from generate_series(1, $ACCOUNTS_PER_REGION) i"
done
until_true "the replicas are in place" 180 holds "select bool_and(state = 'ok') from meridian_catalog.ranges"

# transfer FROM TO: prints a pgbench script for the regions with these numbers.
transfer() {
  cat <<SQL
\set source $1 * $ACCOUNTS_PER_REGION + random(1, $ACCOUNTS_PER_REGION)
\set target $2 * $ACCOUNTS_PER_REGION + random(1, $ACCOUNTS_PER_REGION)
\set amount random(1, 50)
begin;
update accounts set balance = balance - :amount where region = '${regions[$1]}' and id = :source;
update accounts set balance = balance + :amount where region = '${regions[$2]}' and id = :target;
insert into transfers (source, target, amount) values (:source, :target, :amount);
commit;
SQL
}
# A wrong total divides by zero, which ends the client.
echo "select 1 / (sum(balance) = 0)::int from accounts" >"$work/audit.sql"

clients=()
for n in 1 2 3; do
  transfer $n $n >"$work/local$n.sql"
  transfer $n $((n % 3 + 1)) >"$work/remote$n.sql"
  nsenter --net --target "${holders[n]}" pgbench -n -c 2 -T "${BANK_SECONDS:-60}" --max-tries 20 -l --log-prefix "$work/times$n" \
    -f "$work/local$n.sql@20" -f "$work/remote$n.sql@20" -f "$work/audit.sql@1" "${bank:?}" >"$work/client$n.log" 2>&1 &
  clients[n]=$!
done

kinds=("local transfers" "transfers to another region" audits)
for n in 1 2 3; do
  wait "${clients[n]}" || fail "a client in ${regions[n]} has failed"
  clean_run "no transaction fails in ${regions[n]}" "$work/client$n.log"
  for kind in "${!kinds[@]}"; do
    # The third column has microseconds, and the fourth the number of the script.
    sort -n -k3,3 "$work/times$n".* | awk -v kind="$kind" -v name="${kinds[kind]}" '$4 == kind { ms[count++] = $3 / 1000 }
      END { printf "     %d %s: median %d ms, longest %d ms\n", count, name, ms[int(count / 2)], ms[count - 1] }'
  done
done

is "every acknowledged transfer is stored once" "$(awk '$4 < 2' "$work"/times* | wc -l)" "$(query 3 "$bank" "select count(*) from transfers")"
is "all balances match the transfers" 0 "$(query 3 "$bank" "select count(*) from accounts a
  left join (select source, sum(amount) from transfers group by 1) sent on source = a.id
  left join (select target, sum(amount) from transfers group by 1) got on target = a.id
  where balance <> coalesce(got.sum, 0) - coalesce(sent.sum, 0)")"
replicas_agree all at 1 "$MERIDIAN" cell compare --join $join --certs "$work/admin"
stops_cleanly wan
echo "     $(cat "$work/wan.log")"
echo "wan: $passed passed, 0 failed"
