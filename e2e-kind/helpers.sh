# What scenarios do in the namespace that kubectl speaks to. lib.sh and lib-clusters.sh source it.
# shellcheck shell=bash
system=meridian-system
client_image=${E2E_CLIENT_IMAGE:-docker.io/local/client:1}

# operator [VALUES]: installs or upgrades the chart.
# shellcheck disable=SC2120 # Scenarios pass the values.
operator() {
  helm upgrade --install meridian helm/meridian --namespace $system --create-namespace --wait --timeout 2m \
    --set image.repository="${E2E_IMAGE%:*}" --set-string image.tag="${E2E_IMAGE##*:}" "$@" >/dev/null
}
has_operator() { kubectl -n $system get deployment -l app.kubernetes.io/name=meridian-operator -o name 2>/dev/null | grep -q .; }

# database NAME SPEC: applies one; SPEC is YAML in one line or more. small: three cells on any nodes.
# shellcheck disable=SC2034 # Scenarios read it.
small='{regions: [{name: local, cells: 3, nodeSelector: {kubernetes.io/os: linux}}]}'
database() { printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: Database\nmetadata: {name: %s}\nspec: %s\n' "$1" "$2" | kubectl apply -f - >/dev/null; }
ready() { kubectl wait --for=condition=Ready "database/$1" --timeout="${2:-180}s" >/dev/null || fail "database $1 becomes ready"; }
status() { kubectl get database "$1" -o "jsonpath={.status$2}"; }
# settled NAME SECONDS: nothing is under way, and nothing is missing.
# One request reads all fields. Separate requests could combine versions of which none was settled.
is_settled() {
  local generation observed progressing degraded
  IFS=, read -r generation observed progressing degraded < <(kubectl get database "$1" -o "jsonpath={.metadata.generation},\
{.status.observedGeneration},{.status.conditions[?(@.type=='Progressing')].status},{.status.conditions[?(@.type=='Degraded')].status}{'\n'}")
  [ "$generation" = "$observed" ] && [ "$progressing" = False ] && [ "$degraded" = False ]
}
settled() { until_true "database $1 settles" "$2" is_settled "$1"; }
# widening NAME TEXT: prints the hash of the waiting plan that widens a border, and whose change contains the text.
widening() {
  local plans='{range .status.plans[?(@.kind=="WidenBorder")]}{.hash} {.change}{"\n"}{end}'
  kubectl get database "$1" -o "jsonpath=$plans" | grep -F -- "$2" | grep -o '^[0-9a-f]\{16\}'
}
approve() { kubectl patch database "$1" --type=merge -p "{\"spec\": {\"approvedPlans\": [\"$2\"]}}" >/dev/null; }
# approve_widening NAME TEXT: waits for such a plan, and approves it.
approve_widening() {
  until_true "$2 waits for approval" 180 widening "$1" "$2"
  approve "$1" "$(widening "$1" "$2")"
}
secret() { kubectl get secret "$1" -o "jsonpath={.data.$2}" | base64 -d; }
# client [REGION]: a pod with psql, on any node or one of that region. in_pod URL SQL: through it.
# shellcheck disable=SC2120 # The region is optional.
client() {
  local place="{\"spec\": {\"nodeSelector\": {${1:+\"topology.kubernetes.io/region\": \"$1\"}}}}"
  kubectl run client --image="$client_image" --restart=Never --overrides="$place" --command -- /bin/sleep 100000 >/dev/null
  kubectl wait --for=condition=Ready pod/client --timeout=60s >/dev/null || fail "a client pod starts"
}
in_pod() { kubectl exec client -- psql "$1" -X -A -t -q -v ON_ERROR_STOP=1 -c "$2"; }
# at_home URL TABLE PARTS: SHOW RANGES has at least so many parts of a table, and each copy of a region's rows in that region.
at_home() {
  # region, then the regions of its copies, for each range
  in_pod "$1" "show ranges from table $2" | awk -F'|' -v parts="$3" '
    { n = split($8, at, /[{},]+/); for (i = 1; i <= n; i++) if (at[i] != "" && at[i] != $3) abroad = 1 }
    END { exit !(NR >= parts && !abroad) }'
}
# ledger NAME SECONDS SECRET: a pod that writes rows and looks whether all are there. gap_of NAME: its longest wait, in seconds.
ledger() {
  kubectl apply -f - >/dev/null <<T
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 120
  tolerations: [{operator: Exists}]
  ${LEDGER_NODE:+nodeName: $LEDGER_NODE}
  containers:
    - name: ledger
      image: $E2E_IMAGE
      args: [workload, ledger, --clients=4, --seconds=$2]
      env: [{name: DATABASE_URL, valueFrom: {secretKeyRef: {name: $3, key: uri}}}]
T
  kubectl wait --for=condition=Ready "pod/$1" --timeout=60s >/dev/null || fail "the ledger starts"
}
ledger_ends() {
  until_true "ledger $1 ends" "$2" sh -c "kubectl get pod $1 -o jsonpath='{.status.phase}' | grep -qE 'Succeeded|Failed'"
  kubectl logs "$1" | grep -E '^(acknowledged|retried|missing|longest)|^meridian:' | sed 's/^/     /'
  is "ledger $1 lost nothing" Succeeded "$(kubectl get pod "$1" -o jsonpath='{.status.phase}')"
}
gap_of() { kubectl logs "$1" | sed -n 's/^longest gap \(.*\) s$/\1/p'; }
own_cluster() { [ -d "${E2E_CLUSTER:-}" ]; }

# document KIND NAME SPEC: prints a manifest. resource KIND NAME SPEC: applies it.
document() { printf -- '---\napiVersion: meridiandb.dev/v1alpha1\nkind: %s\nmetadata: {name: %s}\nspec: %s\n' "$@"; }
resource() { document "$@" | kubectl apply -f - >/dev/null; }
# said RESOURCE CONDITION: its reason and message. says RESOURCE CONDITION TEXT: they contain the text.
said() { kubectl get "$1" -o "jsonpath={range .status.conditions[?(@.type==\"$2\")]}{.reason}: {.message}{end}"; }
says() {
  local text
  text=$(said "$1" "$2")
  echo "$text"
  [[ $text == *"$3"* ]]
}
becomes() { kubectl wait --for="condition=$2" "$1" --timeout=240s >/dev/null || fail "$1 becomes $2: $(said "$1" "$2")"; }
# admin SQL [DATABASE]: as the operator's role in the Database shop, from the client pod.
admin() { in_pod "postgresql://meridian:$(secret shop-operator password)@shop/${2:-postgres}?sslmode=require" "$1"; }
answers() { [ "$(admin "$1")" = "$2" ]; }
restart_operator() { kubectl -n "$system" delete pod -l app.kubernetes.io/name=meridian-operator --wait=false >/dev/null; }
operators() { kubectl -n "$system" scale deployment meridian-operator --replicas="$1" >/dev/null; }
has_no_operator() { [ -z "$(kubectl -n "$system" get pods -l app.kubernetes.io/name=meridian-operator -o name)" ]; }
# argo RESOURCE: its health by the manual's rule for Argo CD.
argo() {
  kubectl get "$1" -o json | python3 e2e-kind/argo_health.py docs/operations/kubernetes.md | lua5.1 -
}
# claim NAME: a volume for backups. It serves one node, so the Database needs a single router.
claim() {
  printf 'apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: %s}\nspec: %s\n' "$1" \
    '{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}' | kubectl apply -f - >/dev/null
}
