# A table gets another shard key from a repository while it is written: commit, plan, approval, switch, `git revert`, and the end.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

repo=$(mktemp -d)
mkdir "$repo/apps"
in_repo() { git -C "$repo" -c user.name=e2e -c user.email=e2e@example.com "$@"; }
has_engine() { own_cluster && command -v gitops >/dev/null; }
commit() {
  in_repo add -A
  in_repo commit -qm "$1"
  has_engine || kubectl apply -f "$repo/apps" >/dev/null
}
# write COLUMN WINDOW [HASH]: the Database; without a column, it does not name the table. The engine never reads half a file.
write() {
  local approved=
  [ -z "${3:-}" ] || approved="approvedPlans: ['$3']"
  cat >"$repo/next" <<T
apiVersion: meridiandb.dev/v1alpha1
kind: Database
metadata: {name: shop}
spec:
  regions: [{name: local, cells: 3, nodeSelector: {kubernetes.io/os: linux}}]
  routers: {replicas: 1}
  schema: [{configMapName: shop-schema}]
  approval: Manual
  $approved
  databases:
    - name: app
      owner: app
      ${1:+tables: [{name: ledger, shardBy: $(key "$1" "$2")\}]}
T
  mv "$repo/next" "$repo/apps/shop.yaml"
}
key() { printf '{module: spread, columns: [%s], reversibleFor: %s}' "$1" "$2"; }

in_repo init -q
cat >"$repo/apps/schema.yaml" <<'T'
apiVersion: v1
kind: ConfigMap
metadata: {name: shop-schema}
data:
  001.sql: |
    create table ledger (client bigint, number bigint, primary key (client, number));
    insert into ledger select -1 - i % 10, i from generate_series(1, 2000) i
---
apiVersion: meridiandb.dev/v1alpha1
kind: PolicyModule
metadata: {name: spread}
spec: {databaseRef: shop, builtin: hash}
T
write '' ''
commit "a database"
first=$(in_repo rev-parse HEAD)
if has_engine; then
  gitops "$repo" --path apps --default-namespace "$ns" --resync-seconds 2 >"$E2E_LOGS/engine.log" 2>&1 &
  engine=$!
else
  echo "     there is no GitOps engine here, so kubectl applies each commit"
fi
client
until_true "the Database is made" 60 kubectl get database shop
ready shop
kubectl wait --for=condition=Ready policymodule/spread --timeout=120s >/dev/null || fail "the module is loaded"

url=$(secret shop-app uri)
sql() { in_pod "$url" "$1"; }
key_in_force() { sql "select coalesce(shard_by, 'none') from meridian_catalog.tables where table_name = 'ledger'"; }
rows() { sql "select count(*) from ledger"; }
has_more_than() { [ "$(rows)" -gt "$1" ]; }
is_written() { until_true "the ledger writes $1" 60 has_more_than "$(rows)"; }
stage_is() { [ "$(status shop '.reshards[*].stage')" = "$1" ]; }
has_window() { [ -n "$(status shop '.reshards[*].reversibleUntil')" ]; }
plans() { status shop '.plans[*].change' | grep -qF "(\"$1\")"; }
ledger load 3600 shop-app
kubectl logs --follow load >"$E2E_LOGS/ledger" 2>&1 &
is_written "before the change"

write number 1h
commit "a shard key"
until_true "the status has a plan" 90 plans number
outdated=$(status shop '.plans[0].hash')
ok "plan $outdated: $(status shop '.plans[0].effects[*]' | cut -c1-200)"

write client 1h "$outdated"
commit "another column, with the approval of the first"
until_true "the status has the new plan" 90 plans client
hash=$(status shop '.plans[0].hash')
[ "$hash" != "$outdated" ] || fail "a changed plan has another hash"
is "nothing runs without the approval of the present plan" 0 "$(sql "select count(*) from meridian_catalog.reshards")"

write client 1h "$hash"
commit "approved"
until_true "the approved reshard switches" 180 stage_is Reversible
is "the new key is in force" '"spread"("client")' "$(key_in_force)"
is "both shapes had equal checksums" t "$(sql "select old_checksum = new_checksum from meridian_catalog.reshards")"
until_true "the status says when the window ends" 30 has_window
is_written "under the new key"

in_repo revert --no-commit "$first..HEAD"
commit "revert the shard key"
until_true "the revert reverses the reshard" 120 stage_is ''
is "the old key is in force again" none "$(key_in_force)"
is "and the new shape is given up" "abandoned" "$(sql "select stage from meridian_catalog.reshards")"
is_written "under the old key"

write client 0s "$hash"
commit "the same plan, without a window"
until_true "the reshard is completed when its window is over" 180 stage_is Complete
is "the new key stays" '"spread"("client")' "$(key_in_force)"
settled shop 60

kubectl delete pod load --timeout=150s >/dev/null
until_true "the ledger reports" 20 grep -q "^longest gap" "$E2E_LOGS/ledger"
grep -E '^(acknowledged|retried|missing|longest)|^meridian:' "$E2E_LOGS/ledger" | sed 's/^/     /'
is "no acknowledged row is missing, and none was refused" "missing 0" "$(grep -E '^(missing|meridian:)' "$E2E_LOGS/ledger")"
is "nor is an earlier row" 2000 "$(sql "select count(*) from ledger where client < 0")"
[ -z "${engine:-}" ] || kill "$engine"
rm -rf "$repo"
