# Cells, a node and the operator are killed while applications write: what was acknowledged stays, and they wait a stated time at most.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

if [ "${E2E_SMALL:-}" = 1 ] || [ "$(kubectl get nodes --no-headers | wc -l)" -lt 9 ]; then
  database shop "${small%\}}, routers: {replicas: 3}}"
else
  kubectl apply -f helm/samples/regions.yaml >/dev/null
fi
ready shop
settled shop 180

ledger pod-deleted 40 shop-app
sleep 5
cell=$(kubectl get pods -l app.kubernetes.io/component=cell -o name | sed -n 2p)
kubectl delete "$cell" --wait=false >/dev/null
sleep 12
kubectl delete "$(kubectl get pods -l app.kubernetes.io/component=cell -o name | head -1)" --grace-period=0 --force --wait=false >/dev/null 2>&1
ledger_ends pod-deleted 150
at_most "clients waited while cells were deleted" 10 "$(gap_of pod-deleted)" s
settled shop 180

if own_cluster; then
  # The node that hurts most: its cell holds the lease of the rows that are written.
  client
  store=$(in_pod "$(secret shop-app uri)" "select max(leaseholder) from meridian_catalog.ranges where domicile = 'app/primary'")
  address=$(in_pod "$(secret shop-app uri)" "select address from meridian_catalog.cells where 's' || store_id = '$store'")
  victim=$(kubectl get pod "${address%%.*}" -o jsonpath='{.spec.nodeName}')
  # The client and the operator stay: the test needs them.
  kubectl cordon "$victim" >/dev/null
  for pod in $(kubectl -n $system get pods --field-selector "spec.nodeName=$victim" -o name); do kubectl -n $system delete "$pod" >/dev/null; done
  LEDGER_NODE=$(kubectl get nodes -o name | sed 's#node/##' | grep -vx "$victim" | head -1) ledger node-killed 90 shop-app
  kubectl uncordon "$victim" >/dev/null
  sleep 5
  e2e-kind/cluster kill "$E2E_CLUSTER" "$victim"
  ledger_ends node-killed 250
  at_most "clients waited while a node was lost" 60 "$(gap_of node-killed)" s
  until_true "the Database says that a cell is missing" 90 sh -c "kubectl get database shop -o jsonpath='{.status.conditions[?(@.type==\"Degraded\")].status}' | grep -q True"
  ok "Degraded: $(status shop '.conditions[?(@.type=="Degraded")].message' | cut -c1-160)"
  e2e-kind/cluster revive "$E2E_CLUSTER" "$victim"
  victim=
  settled shop 240
  ok "the node comes back, and the database is whole"
else
  echo "     skipped: only a cluster of our own has nodes that can be killed"
fi
