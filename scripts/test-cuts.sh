#!/usr/bin/env bash
# Three cells, each with a router and a client in a network namespace of its own. The leaseholder loses one link, all links, and its voice.
# Prints how long the clients waited. It runs in a private network, and changes nothing of the machine's. CUT_SECONDS (60): each cut.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ "${1:-}" != --inside ]; then
  scripts/packages.sh ip=iproute2 nsenter=util-linux
  exec unshare --user --map-root-user --net "scripts/$(basename "$0")" --inside
fi
. scripts/lib.sh
. scripts/namespaces.sh
seconds=${CUT_SECONDS:-60}
# Far above what is aimed at, and far below a cut.
WAIT_MAX=10
make_work cuts

join=192.0.2.1:26300,192.0.2.2:26300,192.0.2.3:26300
url="postgresql://root:cuts-password@127.0.0.1:5432/app?sslmode=require"
query() { at "$1" psql "$url" -X -A -t -q -v ON_ERROR_STOP=1 -c "$2"; }

ip link add switch type bridge
ip link set switch up
"$MERIDIAN" certs ca --dir "$work/ca"
"$MERIDIAN" certs node --ca "$work/ca" --dir "$work/admin" --role admin
for n in 1 2 3; do
  make_namespace $n
  ip link add "port$n" type veth peer name eth0 netns "${holders[n]}"
  ip link set "port$n" master switch up
  at $n ip link set eth0 up
  at $n ip address add "192.0.2.$n/24" dev eth0
  "$MERIDIAN" certs node --ca "$work/ca" --dir "$work/certs$n" --role cell
  nsenter --net --target "${holders[n]}" "$MERIDIAN" cell --store "$work/cell$n" --region local --zone "zone-$n" --join $join --certs "$work/certs$n" \
    --listen "192.0.2.$n:26300" --listen-sql 127.0.0.1:5432 >"$work/cell$n.log" 2>&1 &
done
echo cuts-password >"$work/password"
until_true "the cluster is founded" 90 at 1 "$MERIDIAN" init --join $join --certs "$work/admin" --password-file "$work/password"
for n in 1 2 3; do until_true "router $n serves" 60 query $n "select 1"; done
query 1 "create table entries (id uuid primary key default gen_random_uuid())"
echo "insert into entries default values" >"$work/insert.sql"

# mute FROM TO: the frames go to an address that nobody has, so they vanish without an error.
mute() { at "$1" ip neighbour replace "192.0.2.$2" lladdr 02:00:00:00:00:ff nud permanent dev eth0; }
heal() { for n in 1 2 3; do at $n ip neighbour flush dev eth0 nud all; done; }
is_whole() { [ "$(query "$1" "select count(*) from meridian_catalog.ranges where state <> 'ok'")" = 0 ]; }
leaseholder() {
  query 1 "insert into entries default values"
  query 1 "select right(c.zone, 1) from meridian_catalog.table_ranges r join meridian_catalog.cells c on r.leaseholder = 's' || c.store_id where table_name = 'entries'" | grep .
}
has_begun() { [ "$(query 1 "select count(*) from entries")" -ge "$1" ]; }

for kind in link all voice; do
  for n in 1 2 3; do until_true "the cluster is whole at cell $n" 120 is_whole $n; done
  holder=$(leaseholder)
  near=$((holder % 3 + 1)) far=$(((holder + 1) % 3 + 1))
  cells=("$near" "$far")
  [ $kind != link ] || cells+=("$holder")

  clients=() rows=$(query 1 "select count(*) from entries")
  for n in "${cells[@]}"; do
    nsenter --net --target "${holders[n]}" pgbench -n -f "$work/insert.sql" -R 20 -T $((seconds + 10)) --max-tries 10 -l --log-prefix "$work/$kind$n" "$url" \
      >"$work/client$n.log" 2>&1 &
    clients+=($!)
  done
  until_true "the clients write" 30 has_begun $((rows + 200))

  mute "$holder" $far
  [ $kind = link ] || mute "$holder" $near
  [ $kind = voice ] || mute $far "$holder"
  [ $kind != all ] || mute $near "$holder"
  sleep "$seconds"
  heal
  for client in "${clients[@]}"; do wait "$client" || fail "$kind: a client has failed"; done

  for n in "${cells[@]}"; do
    # Without the time that a statement has spent behind its schedule.
    waited=$(cat "$work/$kind$n".* | awk '$3 - $7 > max { max = $3 - $7 } END { printf "%.2f", max / 1e6 }')
    at_most "$kind of leaseholder $holder lost: the longest wait at cell $n" $WAIT_MAX "$waited" s
  done
done
replicas_agree all at 1 "$MERIDIAN" cell compare --join $join --certs "$work/admin"
echo "cuts: $passed passed, 0 failed"
