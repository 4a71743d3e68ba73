#!/usr/bin/env bash
# Three regions of three cells, each a process of its own, and what the survival goals promise: a whole region is killed under
# load, then one cell of a home region. No acknowledged write is lost, and the longest that any client waited is said. Last, a region
# dies for good and is given up as docs/operations/disaster-recovery.md says.
#   GAP_MAX (30)   seconds that a client may wait at most: this finds what hangs, the figure that is printed says more
# Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
gap_max=${GAP_MAX:-30}
make_work regions
reserve_ports
base=$BASE_PORT
regions=(eu-west us-east ap-south)
cells=(1 2 3 4 5 6 7 8 9)
join=$(for n in "${cells[@]}"; do echo -n "127.0.0.1:$((base + n)),"; done)
join=${join%,}

# Unlike those of start_cells, these cells carry no router, and their certificates name a region.
"$MERIDIAN" certs ca --dir "$work/ca" >/dev/null
certify() { "$MERIDIAN" certs node --ca "$work/ca" --cluster regions --dir "$work/$1" "${@:2}"; }
certify admin --role admin
certify router --role router --region us-east
for region in "${regions[@]}"; do certify "$region" --role cell --region "$region"; done
region_of() { echo "${regions[$((($1 - 1) / 3))]}"; }
start_cell() {
  launch "cell$1" "$MERIDIAN" cell --store "$work/store$1" --region "$(region_of "$1")" --zone "$(region_of "$1")-$((($1 - 1) % 3))" --join "$join" \
    --certs "$work/$(region_of "$1")" --listen "127.0.0.1:$((base + $1))" --listen-http "127.0.0.1:$((base + 10 + $1))" \
    --memory $((256 << 20))
}
kill_cells() { for n; do kill -9 "$(pid "cell$n")"; done; }
for n in "${cells[@]}"; do start_cell "$n"; done
for n in "${cells[@]}"; do until_true "cell $n listens" 60 readiness_is "$n" ready; done
head -c 18 /dev/urandom | base64 | tr '+/' 'xy' >"$work/password"
"$MERIDIAN" init --join "$join" --certs "$work/admin" --password-file "$work/password" >/dev/null || fail "init"
# It stands in a region that stays.
launch router "$MERIDIAN" router --join "$join" --certs "$work/router" --listen-sql "127.0.0.1:$base" --listen-http "127.0.0.1:$((base + 10))" \
  --region us-east
until_true "the router is ready" 60 readiness_is 0 "^ready"
app="postgresql://root:$(cat "$work/password")@127.0.0.1:$base/app?sslmode=require"
live() { [ "$(sql "$app" "select count(*) from meridian_catalog.cells where state = 'live'")" = "$1" ]; }
until_true "nine cells are live" 60 live 9
ok "three regions of three cells are a cluster"

# leads DATABASE REGION: all leases of the tables in its primary region lie there.
leads() { [ "$(sql "$app" "select string_agg(distinct leaseholder_region, ' ') from meridian_catalog.ranges where domicile = '$1/primary'")" = "$2" ]; }
# leader DATABASE: the number of a cell that holds such a lease.
leader() {
  local address
  address=$(sql "$app" "select c.address from meridian_catalog.cells c, meridian_catalog.ranges r where r.domicile = '$1/primary' and r.leaseholder = 's' || c.store_id limit 1")
  echo $((${address##*:} - base))
}
rests() { [ "$(sql "$app" "select count(*) from meridian_catalog.ranges where domicile like '$1/%' and placement <> 'it lies where it should'")" = 0 ]; }

# lose NAME DATABASE CELL...: kills cells 5 s into a run of pgbench on the database, and judges what clients saw.
lose() {
  local name=$1 database=$2 url=${app/\/app\?//$2?}
  shift 2
  pgbench -i -q -s 1 "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -i"
  until_true "the replicas of $database lie where they should" 90 rests "$database"
  under_load "$name" "$gap_max" 5 30 kill_cells "$@"
  is "balances equal the history" "t" "$(sql "$url" "$sums")"
  local told
  told=$(sed -n 's/^number of transactions actually processed: \([0-9]*\).*/\1/p' "$work/pgbench.log")
  is "each of $told acknowledged transactions is there" "t" "$(sql "$url" "select count(*) >= $told from pgbench_history")"
}

sql "$app" 'create database d primary region "eu-west" regions "eu-west", "us-east", "ap-south" survive region failure'
sql "$app" 'create database z primary region "us-east" regions "eu-west", "us-east", "ap-south" survive zone failure'
d=${app/\/app\?//d?} z=${app/\/app\?//z?}
for url in "$d" "$z"; do
  sql "$url" "create table people (id int primary key, n int default 0) locality regional by row"
  sql "$url" "insert into people (id, meridian_region)
    select i, (array['eu-west', 'us-east', 'ap-south'])[i % 3 + 1]::meridian_internal_region from generate_series(1, 300) i"
done
filled=$(sql "$z" "select now()")

lose "kill -9 of a whole region" d 1 2 3
for n in 1 2 3; do start_cell "$n"; done
until_true "the region is back" 60 live 9
at=$(now)
until_true "the leases go home" 60 leads d eu-west
ok "the leases are home $(seconds_since "$at") s after the region is back"
holder=$(leader z)
lose "kill -9 of a leaseholder in the home region" z "$holder"
start_cell "$holder"

tool() { timeout 180 "$MERIDIAN" cell "$@" --join "$join" --certs "$work/admin"; }
placement() {
  local said
  said=$(sql "$app" "select placement from meridian_catalog.ranges where domicile = '$1'")
  echo "$said"
  grep -q "$2" <<<"$said"
}
all_may_stop() { tool list >"$work/list" && grep -q "0 under-replicated" "$work/list" && ! grep -q "may not stop\|ap-south" "$work/list"; }
missing='no cell of region "ap-south" answers'

until_true "all cells are back" 60 live 9
for database in d z; do until_true "the replicas of $database rest" 90 rests $database; done
mapfile -t dead < <(sql "$app" "select store_id from meridian_catalog.cells where region = 'ap-south'")
kill_cells 7 8 9
# The registry takes the cells for live still.
sql "$d" "alter database d survive zone failure"

refuses "a read names the missing region" "$missing" sql "$z" "select count(*) from people"
refuses "so does a check of uniqueness" "$missing" sql "$z" "insert into people values (1000)"
refuses "so does a job" "$missing" sql "$z" 'alter database z drop region "ap-south"'
refuses "rows are not restricted to it" "none of its cells answers" sql "$d" "alter database d placement restricted"
is "non-voters serve the past" 300 "$(sql "$z" "select count(*) from people as of system time '$filled'")"
is "LIMIT needs only the near region" 0 "$(sql "$z" "select n from people limit 1")"
is "so does EXISTS" t "$(sql "$z" "select exists (select from people where n = 0)")"
is "so does an upsert of a near row" 1 "$(sql "$z" "insert into people values (1) on conflict (id) do update set n = 1 returning n")"
until_true "placement names the dead voters" 60 placement z/ap-south "no majority: .* in ap-south do not answer"
until_true "placement keeps the living voters" 60 placement d/ap-south "belong in ap-south, but"
refuses "the last voters of rows in use are kept" "of z/ap-south could not leave" tool decommission "${dead[0]}"

sql "$d" "update people set meridian_region = 'eu-west' where meridian_region = 'ap-south'"
sql "$d" 'alter database d drop region "ap-south"'
is "a range with a majority has kept its rows" 300 "$(sql "$d" "select count(*) from people")"

sql "$z" "copy (select id, n, meridian_region from people where meridian_region in ('eu-west', 'us-east')) to stdout" >"$work/living"
psql "$z" -X -q -c "begin as of system time '$filled'" \
  -c "copy (select id, n, 'eu-west' from people where meridian_region = 'ap-south') to stdout" >"$work/lost"
sql "$z" "drop table people"
sql "$z" 'alter database z drop region "ap-south"'
sql "$z" "create table people (id int primary key, n int default 0) locality regional by row"
for part in living lost; do sql "$z" "\\copy people (id, n, meridian_region) from '$work/$part'"; done
is "the rows without a majority are rescued" "300|1" "$(sql "$z" "select count(*), sum(n) from people")"

emptying=()
for store in "${dead[@]}"; do tool decommission "$store" >>"$work/gone" 2>&1 & emptying+=($!); done
for job in "${emptying[@]}"; do wait "$job" || fail "a dead cell is decommissioned: $(cat "$work/gone")"; done
until_true "every other cell may stop again" 90 all_may_stop
ok "the dead cells are decommissioned"
replicas_agree reachable tool compare
echo "regions: $passed passed, 0 failed"
