# A ResidencyReport shows that rows are at home, in ConfigMaps that can be checked offline. Files of one region that are put on a volume
# of the other turn the Database's condition, until they are gone. The manifest schedules and requests purges.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

cells='cells: 3, resources: {requests: {cpu: 20m, memory: 128Mi}}'
kubectl create configmap shop-schema --from-literal=001.sql="
  create table people (id uuid primary key default gen_random_uuid(), name text);
  insert into people (name) select 'Ada Lovelace' from generate_series(1, 20)" >/dev/null
database shop "{regions: [{name: eu-west, $cells}, {name: us-east, $cells}], schema: [{configMapName: shop-schema}],
  databases: [{name: app, owner: app, primaryRegion: eu-west, placement: Restricted}]}"
ready shop 300
settled shop 180

holds() { status shop ".conditions[?(@.type==\"ResidencyHolds\")].$1"; }
says() { holds message && [ "$(holds status) $(holds reason)" = "$1" ]; }
last() { kubectl get residencyreport daily -o "jsonpath={.status.last.$1}"; }
# It prints the condition Ready, which says why there is no report.
is_made() {
  kubectl get residencyreport daily -o 'jsonpath={.status.conditions[*].message}' &&
    [ "$(last generation)" = "$(kubectl get residencyreport daily -o 'jsonpath={.metadata.generation}')" ]
}
stored() { kubectl get configmap "$(last configMap)" -o "jsonpath={.data.report\\.$1}"; }
kept() { kubectl get configmaps -l meridiandb.dev/residency-report=daily -o name | wc -l; }
# report: has one made now, by a change of the spec.
days=0
report() {
  days=$((days + 1))
  printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: ResidencyReport\nmetadata: {name: daily}\nspec: %s\n' \
    "{databaseRef: shop, every: ${days}d, keep: 2}" | kubectl apply -f - >/dev/null
  until_true "a report is made" 120 is_made
}

is "without a report, nothing is known" "Unknown NotScheduled" "$(holds status) $(holds reason)"
report
until_true "residency holds" 60 says "True Clean"
ok "residency holds: $(holds message)"
[[ $(stored html) == *"does not prove"* ]] || fail "the page says what it does not prove"
json=$(stored json)
[[ $json == *'"public.people"'* && $json != *Lovelace* ]] || fail "the report has the table, and no value of a row"

if own_cluster; then
  echo "$json" >"$E2E_LOGS/report.json"
  secret shop-app 'ca\.crt' >"$E2E_LOGS/ca.crt"
  verify() { "$MERIDIAN" residency verify "$E2E_LOGS/$1" --ca "$E2E_LOGS/ca.crt" --region "${2:-eu-west,us-east}" 2>&1; }
  said=$(verify report.json) || fail "the report holds offline: $said"
  [[ $said == *"6 of 6 cells"* && $said != *caution* ]] || fail "each cell signs for its own region: $said"
  [[ $(verify report.json eu-west,ap-south) == *"certificate of region ap-south"* ]] || fail "a report without a required region is refused"
  sed 's/"public\.people"/"public.others"/' "$E2E_LOGS/report.json" >"$E2E_LOGS/forged.json"
  [[ $(verify forged.json) == *"not genuine"* ]] || fail "a forged report is refused"
  ok "the report holds offline, and a forged one does not"

  stores_of() { # REGION: the directories of its cells
    local pod volume
    for pod in $(kubectl get pods -l "app.kubernetes.io/component=cell,meridiandb.dev/region=$1" -o name); do
      volume=$(kubectl get pvc "data-${pod#pod/}" -o 'jsonpath={.spec.volumeName}')
      echo "$(kubectl get pv "$volume" -o 'jsonpath={.spec.hostPath.path}{.spec.local.path}')/store"
    done
  }
  mapfile -t home < <(stores_of eu-west)
  mapfile -t abroad < <(stores_of us-east)
  stray=${abroad[0]}/old
  # The logs of all three, since a replica that was filled by a snapshot has no rows in its log.
  for cell in 0 1 2; do
    install -d -m 755 "$stray" "$stray/$cell"
    install -m 644 "${home[cell]}"/log/data/*.raftlog "$stray/$cell"
  done
  report
  until_true "stray files are found" 60 says "False Violated"
  [[ $(holds message) == *"in us-east"*"left-over file"* ]] || fail "the condition says where: $(holds message)"
  ok "stray files are found: $(holds message)"

  rm -r "$stray"
  report
  until_true "residency holds again" 60 says "True Clean"
  is "the oldest report has gone" 2 "$(kept)"
fi

before=$(kept)
kubectl delete residencyreport daily >/dev/null
until_true "the condition follows" 60 says "Unknown NotScheduled"
is "reports outlive their resource" "$before" "$(kept)"

# Cells keep old versions for four hours, so the purge does not end here. scripts/test-purge.sh runs whole purges.
requested=$(date -u +%FT%TZ)
kubectl patch database shop --type=json -p "[
  {\"op\": \"add\", \"path\": \"/spec/databases/0/purge\", \"value\": {\"deletedBefore\": \"$requested\"}},
  {\"op\": \"add\", \"path\": \"/spec/routers/spillVolumeSize\", \"value\": \"1Gi\"}]" >/dev/null
is_held_back() { [ -n "$(status shop '.purges[0].heldBackBy')" ]; }
until_true "the purge waits for old versions to expire" 240 is_held_back
is "the status shows the purge" "app running" "$(status shop '.purges[0].database') $(status shop '.purges[0].state')"
settled shop 240
for pod in $(kubectl get pods -l app.kubernetes.io/component=router -o name); do
  is "$pod spills to a volume" Bound "$(kubectl get pvc "${pod#pod/}-tmp" -o 'jsonpath={.status.phase}')"
done

client
answers() { [ "$(in_pod "$(secret shop-app uri)" "$1")" = "$2" ]; }
set_every() {
  kubectl patch database shop --type=json -p "[{\"op\": \"add\", \"path\": \"/spec/databases/0/purge/every\", \"value\": \"$1\"}]" >/dev/null
}
set_every 7d
until_true "SQL has the schedule" 60 answers "select every_seconds from meridian_catalog.purge_schedules" 604800
settled shop 120

version() { kubectl get database shop -o 'jsonpath={.metadata.resourceVersion}'; }
before=$(version)
# The operator reads the purges every 30 seconds.
sleep 70
is "further passes write nothing" "$before" "$(version)"
answers "select count(*) from meridian_catalog.purges" 1 || fail "further passes start no purge"

set_every never
until_true "the schedule is removed" 60 answers "select count(every_seconds) from meridian_catalog.purge_schedules" 0
ok "the manifest sets and removes the schedule"
