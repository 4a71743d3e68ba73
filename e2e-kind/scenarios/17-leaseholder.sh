# With routers in the cells, a Service leads to the leaseholder. It serves on when that cell dies and when all cells restart.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

# shop ROUTER_FIELDS
shop() { database shop "{regions: [{name: local, cells: 3, nodeSelector: {kubernetes.io/os: linux}}], routers: {replicas: 1, $1}}"; }
shop 'inCells: true, requireTls: true'
ready shop 300
settled shop 120
client

service=shop-leaseholder-local
routers=$(secret shop-app uri)
direct="postgresql://app:$(secret shop-app password)@$service.$ns.svc:5432/app"
selected() { kubectl get service $service -o jsonpath='{.spec.selector.statefulset\.kubernetes\.io/pod-name}'; }
serves() { [ -n "$(selected)" ] && in_pod "$direct?sslmode=require&connect_timeout=5" "select 1"; }
until_true "the Service leads to a cell" 60 serves

# The certificate is an argument, because containerd may drop the input of a command that has redirected its output.
# shellcheck disable=SC2016 # The pod's shell expands it.
kubectl exec client -- sh -c 'echo "$1" >/dev/shm/ca.crt' sh "$(secret shop-router-tls.local 'ca\.crt')"
is "the cell's certificate has the Service's name" 1 "$(in_pod "$direct?sslmode=verify-full&sslrootcert=/dev/shm/ca.crt" "select 1")"
in_pod "$direct?sslmode=disable" "select 1" >/dev/null 2>&1 && fail "requireTls holds in the cells"
ok "requireTls holds in the cells"

kubectl create secret generic direct --from-literal=uri="$direct?sslmode=require" >/dev/null
ledger direct 200 direct
leaseholder() {
  in_pod "$routers" "select distinct split_part(c.address, '.', 1) from meridian_catalog.table_ranges r
    join meridian_catalog.cells c on r.leaseholder = 's' || c.store_id where r.database = 'app'"
}
is_at_lease() { serves && leaseholder | grep -qx "$(selected)"; }
until_true "the Service leads to the leaseholder" 120 is_at_lease
lost=$(selected)
ok "the Service leads to the leaseholder, $lost"

at=$(now)
kubectl delete pod "$lost" --grace-period=0 --force --wait=false >/dev/null 2>&1
until_true "the Service serves without its cell" 60 serves
ok "the Service serves again after $(seconds_since "$at") s"
settled shop 180
until_true "the Service and the lease meet again" 120 is_at_lease

shop 'inCells: true, requireTls: true, maxConnections: 100'
until_true "cells restart" 60 sh -c "kubectl get database shop -o jsonpath='{.status.operation.kind}' | grep -q RollCells"
settled shop 300
until_true "the Service leads to a restarted cell" 60 serves
ledger_ends direct 300
at_most "clients of the Service waited" 30 "$(gap_of direct)" s

shop 'inCells: false'
is_gone() { [ -z "$(kubectl get service $service --ignore-not-found -o name)" ]; }
until_true "the Service is deleted with the field" 60 is_gone
ok "the Service is deleted with the field"
