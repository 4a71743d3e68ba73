# For scenarios on several clusters, to be sourced: `on INDEX COMMAND` runs kubectl, helm or a helper in one of them.
# Scenarios share one Database, which the first of them installs, unless they set OWN_DATABASE=1.
# shellcheck shell=bash
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/lib.sh
. e2e-kind/helpers.sh

[ -d "${E2E_CLUSTERS:-}" ] || fail "this scenario needs clusters of its own: run make e2e-clusters, without KUBECONFIG"
count=$(cat "$E2E_CLUSTERS/count")
mapfile -t all < <(seq "$count")
# By index. The first is the founder.
cluster_names=(- eu us ap)
region_names=(- eu-west us-east ap-south)
shared_namespace=e2e-clusters
ns=$shared_namespace
pki=$E2E_LOGS/pki
current=1

kubectl() { e2e-kind/cluster exec "$E2E_CLUSTERS/$current" kubectl --namespace "$ns" "$@"; }
helm() { e2e-kind/cluster exec "$E2E_CLUSTERS/$current" helm "$@"; }
clusters() { e2e-kind/clusters "$1" "$E2E_CLUSTERS" "$2"; }
on() {
  local current=$1
  "${@:2}"
}
everywhere() {
  local index
  for index in "${all[@]}"; do on "$index" "$@"; done
}
# eventually NAME SECONDS COMMAND...: as until_true, with pauses that leave the processor to the clusters.
slowly() { "$@" || { sleep 1; return 1; }; }
eventually() { until_true "$1 (cluster ${cluster_names[current]})" "$2" slowly "${@:3}"; }
# gives EXPECTED COMMAND..., says PART COMMAND...: conditions that show what they got.
gives() {
  local got
  got=$("${@:2}") && echo "got '$got'" && [ "$got" = "$1" ]
}
says() {
  local got
  got=$("${@:2}") && echo "got '$got'" && [[ $got = *"$1"* ]]
}

keep_logs() {
  local logs=$E2E_LOGS/${cluster_names[current]} pod
  mkdir -p "$logs"
  kubectl get meridian,statefulsets,pods,pvc,pdb,events -o wide >"$logs/objects" 2>&1
  kubectl get meridian -o yaml >"$logs/databases.yaml" 2>&1
  for pod in $(kubectl get pods -o name); do kubectl logs --tail=2000 "$pod" >"$logs/$(basename "$pod").log" 2>&1; done
  kubectl -n "$system" logs --tail=3000 -l app.kubernetes.io/name=meridian-operator >"$logs/operator.log" 2>&1
  echo "     cluster ${cluster_names[current]}:"
  kubectl get database -o jsonpath='{range .items[*].status.conditions[*]}{.type}={.status} {.reason}: {.message}{"\n"}{end}'
}
tidy_up() { # CODE
  [ -f "$E2E_CLUSTERS/$current/ready" ] || return 0
  if [ "$1" -ne 0 ]; then
    keep_logs
    clusters heal "$current" 2>/dev/null
    kubectl uncordon node1 >/dev/null 2>&1
    kubectl delete pods,hpa -l '!meridiandb.dev/database,!run' --wait=false >/dev/null 2>&1
  fi
  [ "$ns" = "$shared_namespace" ] || kubectl delete namespace "$ns" --wait=false >/dev/null 2>&1
}
finish() {
  local code=$?
  set +e
  everywhere tidy_up $code
  jobs -p | xargs -r kill 2>/dev/null
  exit $code
}
trap finish EXIT

if [ "${OWN_DATABASE:-}" = 1 ]; then
  everywhere kubectl delete namespace "$shared_namespace" --ignore-not-found --wait=false >/dev/null
  ns=e2e-own-$RANDOM
fi

# condition TYPE FIELD: of the Database.
condition() { status shop ".conditions[?(@.type==\"$1\")].$2"; }
settles() { eventually "the Database settles" "$1" is_settled shop; }
serves() { eventually "the Database is ready" "$1" gives True condition Ready status; }
sees_peers() { eventually "PeersReachable is $1" 120 gives "$1" condition PeersReachable status; }
stateful_sets() { kubectl get statefulsets -o jsonpath='{.items[*].metadata.name}'; }
# query DATABASE SQL: from this cluster's client pod, by the Secret that its operator has made.
query() { in_pod "$(secret "shop-$1" uri)" "$2"; }
has_id() { is "cluster ${cluster_names[current]} has the one database" "$1" "$(status shop .clusterId)"; }

# An operator that knows its name, and the namespace.
prepare() {
  has_operator || operator --set "clusterName=${cluster_names[current]}"
  kubectl create namespace "$ns" >/dev/null
}
# passwords [OF_APP]
# shellcheck disable=SC2120 # It is optional.
passwords() {
  kubectl create secret generic shop-operator-password --from-literal=password=only-for-tests >/dev/null
  kubectl create secret generic shop-app-password --from-literal=password="${1:-also-for-tests}" >/dev/null
}
give_ca() { kubectl create secret generic shop-ca --from-file=tls.crt="$pki/ca.crt" --from-file=tls.key="$pki/ca.key" >/dev/null; }
give_certificate() { # HOLDER OPTION...
  local files=$pki/$current-$1
  "$MERIDIAN" certs node --ca "$pki" --dir "$files" --cluster "shop.$ns" "${@:2}"
  kubectl create secret generic "shop-cert.$1" --from-file=tls.crt="$files/node.crt" --from-file=tls.key="$files/node.key" \
    --from-file=ca.crt="$files/ca.crt" >/dev/null
}

# Pieces of manifests. cluster_entry INDEX [FIELDS], region_entry INDEX CELLS, spec REVISION CLUSTERS REGIONS FIELDS.
resources='resources: {requests: {cpu: 20m, memory: 128Mi}}'
app='{name: app, owner: app, secretName: shop-app-password}'
cluster_entry() { echo "{name: ${cluster_names[$1]}, domain: ${cluster_names[$1]}.test, cidrs: [10.$((244 + $1)).0.0/16]${2:+, $2}}"; }
region_entry() { echo "{name: ${region_names[$1]}, cluster: ${cluster_names[$1]}, cells: $2, $resources}"; }
spec() { echo "{revision: $1, clusters: [$2], regions: [$3], operatorSecretName: shop-operator-password, $4}"; }

# The shared Database has ready-made certificates. The rows of its database `geo` stay in their regions, and those of `app` lie anywhere.
shared_spec() {
  local index listed regions geo
  listed=$(cluster_entry 1 'founder: true') regions=$(region_entry 1 3)
  for index in "${all[@]:1}"; do
    listed="$listed, $(cluster_entry "$index")" regions="$regions, $(region_entry "$index" 3)"
  done
  geo='{name: geo, owner: app, secretName: shop-app-password, primaryRegion: eu-west, placement: Restricted'
  geo="$geo, tables: [{name: people, locality: RegionalByRow}]}"
  spec 1 "$listed" "$regions" "tls: {readyMade: true}, routers: {replicas: 1, lingerSeconds: 600}, databases: [$app, $geo],
    schema: [{configMapName: shop-schema, database: geo}]"
}
prepare_shared() {
  local region=${region_names[current]}
  prepare
  passwords
  [ -d "$pki" ] || "$MERIDIAN" certs ca --dir "$pki"
  give_certificate operator --role admin
  give_certificate "cell.$region" --role cell --region "$region"
  give_certificate "router.$region" --role router --region "$region" --names "shop.$ns.svc"
  kubectl create configmap shop-schema \
    --from-literal=001.sql='create table people (id uuid primary key default gen_random_uuid(), name text)' >/dev/null
}
install_shared() {
  everywhere database shop "$(shared_spec)"
  everywhere serves 400
  everywhere client
}
use_shared() {
  if ! kubectl get database shop >/dev/null 2>&1; then
    everywhere prepare_shared
    install_shared
  fi
  everywhere settles 240
}
revision() { kubectl get database shop -o jsonpath='{.spec.revision}'; }
# revise REVISION [FIELDS]: FIELDS are members of a JSON object.
revise() { kubectl patch database shop --type=merge -p "{\"spec\": {\"revision\": $1${2:+, $2}}}" >/dev/null; }

# start_ledger NAME: it writes until stop_ledger NAME, which checks that every acknowledged row is there.
start_ledger() {
  local before
  before=$(query app "select count(*) from ledger" 2>/dev/null) || before=0
  ledger "$1" 3600 shop-app
  kubectl logs --follow "$1" >"$E2E_LOGS/$1" 2>&1 &
  eventually "the ledger writes" 90 gives t query app "select count(*) > $before from ledger"
}
stop_ledger() {
  kubectl delete pod "$1" --timeout=150s >/dev/null
  eventually "ledger $1 reports" 20 says "longest gap" cat "$E2E_LOGS/$1"
  grep -E '^(acknowledged|retried|missing|longest)|^meridian:' "$E2E_LOGS/$1" | sed 's/^/     /'
  is "ledger $1 lost nothing, and was not refused" "missing 0" "$(grep -E '^(missing|meridian:)' "$E2E_LOGS/$1")"
}
