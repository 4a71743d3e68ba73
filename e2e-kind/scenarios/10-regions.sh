# Where rows live, by manifest: three regions of three cells; rows are where they say, by SHOW RANGES and on the volumes; what somebody
# changes in SQL is put back, and what the manifest changes is followed; a region is lost, and both survival goals hold.
# Pods stay on the nodes of their region, and each Service leads to one region.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

label=topology.kubernetes.io/region
# All nodes are in this pool.
cells='cells: 3, nodeSelector: {kubernetes.io/os: linux}, resources: {requests: {cpu: 20m, memory: 128Mi}}'

# No node has this region's label, so a new Database waits. With the templates of release 0.10, which lack the label, it keeps its pods.
database old "{regions: [{name: main, $cells}], routers: {replicas: 1}}"
until_true "a region without nodes waits" 60 says database/old Degraded "node affinity/selector"
ok "a nodeSelector does not replace the region's label"
kubectl patch database old --type=merge -p '{"spec": {"paused": true}}' >/dev/null
until_true "the Database is paused" 60 says database/old Progressing Paused
kubectl patch statefulset/old-main deployment/old-router-main -p "{\"spec\": {\"template\": {\"spec\": {\"nodeSelector\": {\"$label\": null}}}}}" >/dev/null
kubectl delete pod -l meridiandb.dev/database=old,app.kubernetes.io/component=cell >/dev/null
placed_pods() { kubectl get pods -l meridiandb.dev/database=old --field-selector spec.nodeName!= -o jsonpath='{.items[*].metadata.uid}'; }
are_placed() { [ "$(placed_pods | wc -w)" = 4 ]; }
until_true "the pods of the old templates get nodes" 60 are_placed
before=$(placed_pods)
kubectl patch database old --type=merge -p '{"spec": {"paused": false}}' >/dev/null
ready old 300
settled old 180
is "a running region whose label no node has keeps its pods" "$before" "$(placed_pods)"
kubectl delete database old >/dev/null

# without_routers DATABASE REGION: stops them, until with_routers.
without_routers() {
  cordoned=$(kubectl get nodes -l "$label=$2" -o jsonpath='{.items[*].metadata.name}')
  xargs kubectl cordon <<<"$cordoned" >/dev/null
  kubectl delete pod -l "meridiandb.dev/database=$1,app.kubernetes.io/component=router,meridiandb.dev/region=$2" >/dev/null
}
with_routers() { xargs kubectl uncordon <<<"$cordoned" >/dev/null && cordoned=; }

# Without a border the shared Service fails over, and back. The Secrets of a region go with it.
client eu-west
open() { database open "{regions: [{name: eu-west, $cells}$1], databases: [{name: app, owner: app, primaryRegion: eu-west, regions: [eu-west]}]}"; }
leads_to() { [ "$(in_pod "$(secret open-app uri)" "select gateway_region()")" = "$1" ]; }
open ', {name: us-east, cells: 1}'
ready open 300
settled open 180
without_routers open eu-west
until_true "the shared Service fails over" 60 leads_to us-east
with_routers
until_true "the shared Service returns" 90 leads_to eu-west
ok "without a border, the shared Service fails over and back"
kubectl get secret open-app.us-east >/dev/null
open ''
kubectl wait --for=delete secret/open-app.us-east --timeout=90s >/dev/null || fail "the Secrets of a region go with it"
ok "the Secrets of a region go with it"
kubectl delete database open >/dev/null

regions="[{name: eu-west, $cells}, {name: us-east, $cells}, {name: ap-south, $cells}]"
# shop TABLES: all that this scenario changes are the localities of tables.
shop() {
  database shop "{regions: $regions, routers: {replicas: 3}, schema: [{configMapName: shop-schema, database: app}], databases: [
    {name: app, owner: app, primaryRegion: eu-west, survive: Zone, placement: Restricted, tables: [$1]},
    {name: bank, owner: bank, primaryRegion: us-east, survive: Region}]}"
}
kubectl create configmap shop-schema --from-literal=001.sql="
  create table people (id uuid primary key default gen_random_uuid(), name text);
  create table prices (id int primary key, price int);
  insert into prices select i, i from generate_series(1, 100) i" >/dev/null
shop '{name: people, locality: RegionalByRow}, {name: prices, locality: Global}, {name: sales.orders, locality: Global}'
ready shop 300

url=$(secret shop-app uri)
sql() { in_pod "$url" "$1"; }
# Empty while the table moves.
locality() { sql "select locality from meridian_catalog.tables where database = 'app' and table_name = '$1' and state = 'public'"; }
lives() { [ "$(locality "$1" 2>/dev/null)" = "$2" ]; }
told() { status shop '.conditions[?(@.type=="Degraded")].message' | grep -qF -- "$1"; }
until_true "people is REGIONAL BY ROW" 180 lives people "REGIONAL BY ROW"
approve_widening shop '"prices" SET LOCALITY GLOBAL'
until_true "prices is GLOBAL" 90 lives prices GLOBAL
goals() { sql "select primary_region, regions, survival_goal, placement from meridian_catalog.databases where name = '$1'"; }
is "regions, goal and placement are the manifest's" "eu-west|{eu-west,us-east,ap-south}|zone|restricted" "$(goals app)"
is "and those of the other database too" "us-east|{us-east,eu-west,ap-south}|region|default" "$(goals bank)"
until_true "a table that does not exist is a condition" 60 told "table sales.orders of database app does not exist"
ok "a table that does not exist is a condition; the others have their localities"

# node_regions REGION: the labels of the nodes that run its pods.
node_regions() {
  kubectl get pods -l "meridiandb.dev/database=shop,meridiandb.dev/region=$1" -o jsonpath='{.items[*].spec.nodeName}' |
    xargs kubectl get nodes --no-headers -L $label | awk '{ print $NF }' | sort -u | xargs
}
for region in eu-west us-east ap-south; do is "the pods of $region run there" $region "$(node_regions $region)"; done
is "the shared Service leads only to the primary region" eu-west "$(for _ in $(seq 12); do sql "select gateway_region()"; done | sort -u | xargs)"

# A router of each region, by the Secret of that region: rows live where they were inserted.
declare -A markers
for region in eu-west us-east ap-south; do
  markers[$region]=$(openssl rand -hex 12)
  there=$(secret "shop-app.$region" uri)
  is "the router of $region knows its region" "$region" "$(in_pod "$there" "select gateway_region()")"
  in_pod "$there" "insert into people (name) select '${markers[$region]}' from generate_series(1, 20)"
done
is "rows say where they were inserted" "ap-south 20, eu-west 20, us-east 20" \
  "$(sql "select string_agg(r || ' ' || n, ', ' order by r) from (select meridian_region::text r, count(*) n from people group by 1) t")"
until_true "SHOW RANGES: every copy of a region's rows lies there" 120 at_home "$url" people 3
ok "SHOW RANGES: every copy of a region's rows lies there"

# On the disks: each cell's volume is read where it is mounted. What is in memory reaches the log at once, since the commit waits for it.
finds() { # REGION MARKER: cells of the region that have it
  local pod count=0
  for pod in $(kubectl get pods -l "meridiandb.dev/database=shop,app.kubernetes.io/component=cell,meridiandb.dev/region=$1" -o name); do
    volume=$(volume_of "${pod#pod/}")
    grep -rqaF -- "$2" "$volume" && count=$((count + 1))
  done
  echo $count
}
volume_of() {
  local volume
  volume=$(kubectl get pvc "data-$1" -o jsonpath='{.spec.volumeName}')
  kubectl get pv "$volume" -o jsonpath='{.spec.hostPath.path}{.spec.local.path}'
}
if own_cluster; then
  for home in eu-west us-east ap-south; do
    for region in eu-west us-east ap-south; do
      wanted=0
      [ "$home" = "$region" ] && wanted=3
      is "cells of $region with rows of $home on their disks" $wanted "$(finds "$region" "${markers[$home]}")"
    done
  done
fi

# Somebody changes in SQL what the manifest says: it is put back. What the manifest does not say is left alone.
sql "alter table prices set locality regional by table in primary region"
approve_widening shop '"prices" SET LOCALITY GLOBAL'
until_true "a locality changed in SQL is put back" 120 lives prices GLOBAL
sql "alter database app placement default"
placed() { [ "$(sql "select placement from meridian_catalog.databases where name = 'app'")" = restricted ]; }
until_true "a placement changed in SQL is put back" 90 placed
ok "what somebody changes in SQL is put back"
sql "create table free (id int primary key) locality global"

# The manifest changes: rows move while they are read, and the condition goes with its cause.
sql "create schema sales; create table sales.orders (id int primary key)"
shop '{name: people, locality: RegionalByRow}, {name: prices, locality: RegionalByTable, region: us-east}, {name: sales.orders, locality: Global}'
until_true "a locality changed in the manifest is followed" 120 lives prices 'REGIONAL BY TABLE IN "us-east"'
is "every row is there" 5050 "$(sql "select sum(price) from prices")"
approve_widening shop '"orders" SET LOCALITY GLOBAL'
until_true "a table that comes later gets its locality" 90 lives orders GLOBAL
settled shop 180
ok "a changed manifest is followed, and nothing is missing any more"
is "tables that the manifest does not name are left alone" GLOBAL "$(locality free)"

# The primary region has no router. Behind a border the shared Service does not fail over, but the operator still reaches SQL.
us=$(secret shop-app.us-east uri)
without_routers shop eu-west
kubectl patch database shop --type=merge -p '{"spec": {"users": [{"name": "late"}]}}' >/dev/null
logs_in() { kubectl get secret shop-user-late.us-east && in_pod "$(secret shop-user-late.us-east uri)" "select 1"; }
until_true "a new user logs in with the Secret of us-east" 120 logs_in
refuses "the shared Service stores no row in another region" "refused|timeout" in_pod "$url&connect_timeout=5" "insert into people (name) values ('x')"
is "the Secret of another region works meanwhile" us-east "$(in_pod "$us" "select gateway_region()")"
with_routers
settled shop 180

# An edit cannot move a region's cells to the nodes of another.
move() { kubectl patch database shop --type=json -p "[{\"op\": \"$1\", \"path\": \"/spec/regions/2/nodeSelector/${label/\//~1}\"$2}]" >/dev/null; }
move add ', "value": "us-east"'
until_true "another label is refused" 60 says database/shop Stalled RegionMoved
is "a region with cells keeps its label" "ap-south ap-south" \
  "$(kubectl get statefulset/shop-ap-south deployment/shop-router-ap-south -o "jsonpath={.items[*].spec.template.spec.nodeSelector.${label//./\\.}}")"
move remove ''
settled shop 120

# A node turns out to be in another region. Its cell stops, and waits because its volume is there.
if own_cluster; then
  node=$(kubectl get pod shop-ap-south-0 -o jsonpath='{.spec.nodeName}')
  relabelled="$node $label=ap-south"
  kubectl label node --overwrite "$node" $label=us-east >/dev/null
  until_true "the cell leaves the node" 180 says database/shop Degraded "the volume of shop-ap-south-0"
  for condition in Ready ResidencyHolds; do
    is "$condition while a volume is abroad" "False WrongRegion" \
      "$(status shop ".conditions[?(@.type=='$condition')].status") $(status shop ".conditions[?(@.type=='$condition')].reason")"
  done
  kubectl label node --overwrite "$node" $label=ap-south >/dev/null
  relabelled=
  settled shop 240
  ok "the cell returns when the label is corrected"
fi

# All nodes of a region are lost at once. A database that survives a region goes on, though it is the home of its rows; of the other one
# the rows of the other regions do, and those of the lost region come back with it.
if own_cluster; then
  eu=$(secret shop-app.eu-west uri)
  victims=$(kubectl get nodes -l $label=us-east -o jsonpath='{.items[*].metadata.name}')
  xargs kubectl cordon <<<"$victims" >/dev/null
  for node in $victims; do kubectl -n $system delete pod --field-selector "spec.nodeName=$node" >/dev/null; done
  kubectl -n $system wait --for=condition=Available deployment --all --timeout=60s >/dev/null
  xargs kubectl uncordon <<<"$victims" >/dev/null
  LEDGER_NODE=$(kubectl get pod client -o jsonpath='{.spec.nodeName}') ledger region-lost 90 shop-bank.eu-west
  bank=$(secret shop-bank uri)
  home() { in_pod "$bank" "select leaseholder_region from meridian_catalog.table_ranges where database = 'bank' and table_name = 'ledger'"; }
  led_from_home() { [ "$(home)" = us-east ]; }
  until_true "the ledger's rows are led from us-east" 60 led_from_home
  victim=$victims
  for node in $victims; do e2e-kind/cluster kill "$E2E_CLUSTER" "$node"; done
  at=$SECONDS
  until_true "rows of eu-west are written while us-east is lost" 60 in_pod "$eu" "insert into people (name) values ('during')"
  until_true "rows of eu-west are read while us-east is lost" 60 in_pod "$eu" "select count(*) from people where meridian_region = 'eu-west'"
  in_pod "$eu" "set statement_timeout = '2s'; select count(*) from people where meridian_region = 'us-east'" >/dev/null 2>&1 &&
    fail "rows of us-east are read while it is lost"
  ok "survive: Zone: rows of the other regions are written and read $((SECONDS - at)) s after a region was lost"
  ledger_ends region-lost 250
  at_most "survive: Region: clients waited while the home region of their rows was lost" 60 "$(gap_of region-lost)" s
  for node in $victims; do e2e-kind/cluster revive "$E2E_CLUSTER" "$node"; done
  victim=
  back() { [ "$(sql "select count(*) from people where meridian_region = 'us-east'")" = 20 ]; }
  until_true "rows of the lost region are back with it" 240 back
  settled shop 240
  ok "the region comes back with its rows, and the database is whole"
fi

# What SQL refuses is a condition in SQL's words; rows are never lost by it.
kubectl patch database shop --type=json -p '[{"op": "add", "path": "/spec/databases/0/regions", "value": ["eu-west", "us-east"]}]' >/dev/null
until_true "a region with rows does not go" 120 told 'rows of table "people" live there'
ok "a region with rows does not go: $(status shop '.conditions[?(@.type=="Degraded")].message' | cut -c1-160)"
is "its rows are there" 20 "$(sql "select count(*) from people where meridian_region = 'ap-south'")"
