# For scenarios, to be sourced: a namespace of their own, an operator, databases, a client pod, and logs when something fails.
# shellcheck shell=bash
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/lib.sh
. e2e-kind/helpers.sh

ns=$(basename "$0" .sh)
ns=e2e-${ns%%-*}-$RANDOM
# A copy, so that the namespace is this scenario's alone.
config=$(mktemp)
kubectl config view --raw --flatten >"$config"
export KUBECONFIG=$config

finish() {
  local code=$?
  set +e
  if [ $code -ne 0 ]; then
    kubectl get meridian,statefulsets,pods,pvc,services,events -o wide >"$E2E_LOGS/objects" 2>&1
    kubectl get meridian -o yaml >"$E2E_LOGS/databases.yaml" 2>&1
    for pod in $(kubectl get pods -o name); do
      kubectl logs --tail=2000 "$pod" >"$E2E_LOGS/$(basename "$pod").log" 2>&1
      kubectl logs --tail=200 --previous "$pod" >"$E2E_LOGS/$(basename "$pod").previous.log" 2>/dev/null
    done
    kubectl -n $system logs --tail=3000 -l app.kubernetes.io/name=meridian-operator >"$E2E_LOGS/operator.log" 2>&1
    kubectl get meridian -o jsonpath='{range .items[*].status.conditions[*]}{.type}={.status} {.reason}: {.message}{"\n"}{end}'
  fi
  jobs -p | xargs -r kill 2>/dev/null
  # Nodes that the scenario has killed come back for the others.
  for node in ${victim:-}; do e2e-kind/cluster revive "$E2E_CLUSTER" "$node"; done
  for node in ${cordoned:-}; do kubectl uncordon "$node" >/dev/null; done
  [ -z "${relabelled:-}" ] || kubectl label node --overwrite "${relabelled% *}" "${relabelled#* }" >/dev/null
  kubectl delete database --all --wait=true --timeout=30s >/dev/null 2>&1
  kubectl delete namespace "$ns" --wait=false >/dev/null 2>&1
  rm -f "$config"
  exit $code
}
trap finish EXIT
kubectl create namespace "$ns" >/dev/null
kubectl config set-context --current --namespace="$ns" >/dev/null

has_operator || [ "${NO_OPERATOR:-}" = 1 ] || operator
