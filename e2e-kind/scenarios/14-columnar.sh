# A columnar cell and a table's copy, by manifest: queries read it, its loss fails nothing, and both go when the manifest says so.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

# shop REGION_FIELDS COPIES
shop() {
  database shop "{regions: [{name: local, cells: 3, nodeSelector: {kubernetes.io/os: linux} $1}], schema: [{configMapName: shop-schema}],
    databases: [{name: app, owner: app, tables: [{name: sales, columnarReplicas: $2}]}]}"
}
kubectl create configmap shop-schema --from-literal=001.sql="
  create table sales (id int primary key, amount numeric(10, 2));
  insert into sales select i, i % 100 from generate_series(1, 20000) i" >/dev/null
shop ', columnar: {cells: 1}' 1
ready shop 300
settled shop 120
is "three cells and a columnar one" 4/4 "$(status shop .cells)"

client
url=$(secret shop-app uri)
sql() { in_pod "$url" "$1"; }
copies() { [ "$(sql "select coalesce(sum(replicas) filter (where progress = 1), 0) from meridian_catalog.columnar_replicas")" = "$1" ]; }
until_true "the table has its copy" 180 copies 1
# The view of the cells is as old as their last heartbeats.
is_reported() { [ "$(sql "select replicas > 0 from meridian_catalog.cells where class = 'columnar'")" = t ]; }
until_true "the columnar cell reports its replica" 30 is_reported
is "the columnar cell has a replica and no lease" "t|0" \
  "$(sql "select replicas > 0, leases from meridian_catalog.cells where class = 'columnar'")"
sql "explain select sum(amount) from sales" | grep -q "Columnar Scan" || fail "a sum reads the copy"
is "the copy has every row" 990000.00 "$(sql "select sum(amount) from sales")"

kubectl delete pod shop-local-columnar-0 --grace-period=0 --force --wait=false >/dev/null 2>&1
sql "update sales set amount = amount + 1 where id = 1"
is "without its cell the answer is the same" 990001.00 "$(sql "select sum(amount) from sales")"
settled shop 180

sql "alter table sales set columnar replica 0"
until_true "a copy that is removed in SQL is put back" 180 copies 1
ok "a copy that is removed in SQL is put back"

shop '' 0
until_true "the copy goes" 120 copies 0
settled shop 240
is "the columnar cell goes" 3/3 "$(status shop .cells)"
is "and its volume" 3 "$(kubectl get pvc --no-headers | grep -vc Terminating)"
