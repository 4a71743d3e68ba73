# Three cells become five and three again, with data, while somebody writes and the operator is killed; what cannot be done says why.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

database shop "$small"
ready shop
settled shop 120
client
url=$(secret shop-app uri)
in_pod "$url" "create table wide (id int primary key, v text); insert into wide select i, repeat('x', 1000) from generate_series(1, 5000) i"
kill_operator() { kubectl -n $system delete pod -l app.kubernetes.io/name=meridian-operator --grace-period=0 --force --wait=false >/dev/null 2>&1; }
cells() { kubectl patch database shop --type=json -p "[{\"op\": \"replace\", \"path\": \"/spec/regions/0/cells\", \"value\": $1}]" >/dev/null; }

ledger scaled 100 shop-app
cells 5
sleep 3
kill_operator
settled shop 120
is "five cells" 5/5 "$(status shop .cells)"
spread() { [ "$(in_pod "$url" "select count(*) from meridian_catalog.cells where replicas > 0")" = 5 ]; }
until_true "new cells get replicas" 60 spread
ok "each of the five has replicas"
cells 3
until_true "cells are being removed" 30 sh -c "kubectl get database shop -o jsonpath='{.status.operation.kind}' | grep -q RemoveCells"
kill_operator
settled shop 240
is "three cells" 3/3 "$(status shop .cells)"
is "their volumes are gone" 3 "$(kubectl get pvc --no-headers | grep -vc Terminating)"
is "no range lacks a copy" 0 "$(in_pod "$url" "select count(*) from meridian_catalog.ranges where state <> 'ok'")"
is "every row is there" 5000 "$(in_pod "$url" "select count(*) from wide where length(v) = 1000")"
ledger_ends scaled 200

# A lost volume: the cell comes back as a new one.
pod=$(kubectl get pods -l app.kubernetes.io/component=cell -o name | tail -1)
kubectl delete pvc "data-${pod#pod/}" --wait=false >/dev/null
kubectl delete "$pod" --grace-period=0 --force --wait=false >/dev/null 2>&1
renewed() { is_settled shop && [ "$(in_pod "$url" "select count(*) from meridian_catalog.ranges where state <> 'ok'")" = 0 ]; }
until_true "a lost volume is replaced" 180 renewed
is "every row has its copies again" 5000 "$(in_pod "$url" "select count(*) from wide where length(v) = 1000")"

# What cannot be: five copies need five cells, which the schema knows; a region without nodes is known to the cluster alone.
refused=$(kubectl patch database shop --type=merge -p '{"spec": {"replicas": 5}}' 2>&1) && fail "more replicas than cells are refused"
grep -q "add cells" <<<"$refused" || fail "refused in other words: $refused"
ok "more replicas than cells are refused"
kubectl patch database shop --type=json -p '[{"op": "add", "path": "/spec/regions/-", "value": {"name": "nowhere", "cells": 1}}]' >/dev/null
told() { status shop '.conditions[?(@.type=="Degraded")].message' | grep -q "shop-nowhere-0"; }
until_true "a cell without a node is named" 60 told
ok "a cell without a node: $(status shop '.conditions[?(@.type=="Degraded")].message' | cut -c1-120)"
kubectl patch database shop --type=json -p '[{"op": "remove", "path": "/spec/regions/1"}]' >/dev/null
settled shop 120
ok "it is taken back"
