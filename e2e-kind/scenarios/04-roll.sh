# A change of resources and of the image reaches one cell after the other, and clients that retry notice nothing.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

database shop "$small"
ready shop
settled shop 120
before=$(kubectl get pods -l app.kubernetes.io/component=cell -o jsonpath='{.items[*].metadata.uid}')
ledger rolled 150 shop-app
kubectl patch database shop --type=json -p '[{"op": "add", "path": "/spec/regions/0/resources", "value": {"requests": {"cpu": "50m", "memory": "200Mi"}}}]' >/dev/null
until_true "cells restart" 30 sh -c "kubectl get database shop -o jsonpath='{.status.operation.kind}' | grep -q RollCells"
# The operator is killed in the middle.
kubectl -n $system delete pod -l app.kubernetes.io/name=meridian-operator --grace-period=0 --force --wait=false >/dev/null 2>&1
settled shop 240
after=$(kubectl get pods -l app.kubernetes.io/component=cell -o jsonpath='{.items[*].metadata.uid}')
for uid in $before; do grep -q "$uid" <<<"$after" && fail "every cell has restarted"; done
ok "new resources reach every cell"
if [ "${E2E_CLUSTER:-}" != given ]; then
  kubectl patch database shop --type=merge -p '{"spec": {"image": "docker.io/local/meridian:2"}}' >/dev/null
  until_true "cells restart" 30 sh -c "kubectl get database shop -o jsonpath='{.status.operation.kind}' | grep -q RollCells"
  settled shop 240
  images() { kubectl get "$1" -l "meridiandb.dev/database=shop,app.kubernetes.io/component=$2" -o jsonpath="$3" | sort -u; }
  is "a new image reaches every cell" docker.io/local/meridian:2 \
    "$(images pods cell '{range .items[*]}{.spec.containers[0].image}{"\n"}{end}')"
  is "and then the routers" docker.io/local/meridian:2 \
    "$(images deployments router '{.items[0].spec.template.spec.containers[0].image}')"
  # One that does not exist stops at the first cell, and says so.
  kubectl patch database shop --type=merge -p '{"spec": {"image": "docker.io/local/meridian:none"}}' >/dev/null
  told() { status shop '.conditions[?(@.type=="Degraded")].message' | grep -q "Image"; }
  until_true "a wrong image is named" 90 told
  is "SQL is served all the same" True "$(status shop '.conditions[?(@.type=="Ready")].status')"
  kubectl patch database shop --type=merge -p '{"spec": {"image": "docker.io/local/meridian:2"}}' >/dev/null
  settled shop 180
  ok "a wrong image stops at the first cell and can be taken back"
fi
ledger_ends rolled 300
at_most "clients waited while cells restarted" 10 "$(gap_of rolled)" s
