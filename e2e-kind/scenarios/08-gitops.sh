# A GitOps engine syncs operator and Database from a repository, and does not fight the operator over any field.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

own_cluster || { echo "     skipped: the engine is built for a cluster of our own"; exit 0; }
command -v gitops >/dev/null || fail "there is no GitOps engine: run this scenario without E2E_PREBUILT"
repo=$(mktemp -d)
write() { printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: Database\nmetadata: {name: shop, annotations: {argocd.argoproj.io/sync-options: Prune=true}}\nspec: %s\n' "$1" >"$repo/apps/shop.yaml"; }
commit() { git -C "$repo" add -A && git -C "$repo" -c user.name=e2e -c user.email=e2e@example.com commit -qm "$1"; }
mkdir "$repo/apps"
git -C "$repo" init -q
# From here on the operator comes from the repository too.
helm uninstall meridian --namespace $system --wait >/dev/null
helm template meridian helm/meridian --namespace $system --kube-version 1.34 --skip-tests \
  --set image.repository="${E2E_IMAGE%:*}" --set-string image.tag="${E2E_IMAGE##*:}" >"$repo/apps/operator.yaml"
commit "the operator"
gitops "$repo" --path apps --default-namespace "$ns" --resync-seconds 5 >"$E2E_LOGS/engine.log" 2>&1 &
until_true "the engine installs the operator" 60 has_operator
write "$small"
commit "a database"
until_true "the engine makes the Database" 60 kubectl get database shop
ready shop
settled shop 120
ok "commits install the operator and make a database"
# The object includes its resourceVersion, so every write shows as a difference.
before=$(kubectl get database shop -o yaml)
sleep 20
diff <(echo "$before") <(kubectl get database shop -o yaml) || fail "the engine and the operator agree: nothing is written"
ok "the engine and the operator agree: nothing is written"

write "${small%\}}, routers: {replicas: 3}}"
commit "three routers"
routers() { [ "$(status shop .routers)" = "$1" ]; }
until_true "a commit changes it" 90 routers 3
git -C "$repo" -c user.name=e2e -c user.email=e2e@example.com revert --no-edit HEAD >/dev/null
until_true "a revert brings it back" 90 routers 2
ok "a commit changes it, and a revert brings it back"
client
url=$(secret shop-app uri)
in_pod "$url" "create table prices (id int primary key); create table people (id int primary key, country text)"
tables() { write "${small%\}}, databases: [{name: app, owner: app, primaryRegion: local, placement: ${2:-Restricted}, tables: [$1]}]}"; }
tables '{name: prices, locality: Global}' Default
commit "prices are read everywhere"
places() {
  [ "$(in_pod "$url" "select string_agg(concat_ws(' ', table_name, locality, residency), ', ' order by table_name)
    from meridian_catalog.tables where table_name in ('people', 'prices')")" = "$1" ]
}
until_true "a commit says where rows live" 120 places 'people REGIONAL BY TABLE IN PRIMARY REGION, prices GLOBAL'
ok "a commit says where rows live"
printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: PolicyModule\nmetadata: {name: by-country}\nspec: %s\n' \
  '{databaseRef: shop, builtin: by-country, settings: {local: DE FR}}' >"$repo/apps/policy.yaml"
tables '{name: prices, locality: RegionalByTable}, {name: people, locality: RegionalByRow, residency: {module: by_country, columns: [country]}}'
commit "people live where their country says"
until_true "a commit changes locality and policy" 120 \
  places 'people REGIONAL BY ROW "by_country"("country"), prices REGIONAL BY TABLE IN PRIMARY REGION'
ok "a commit changes locality and policy"
tables '{name: people, locality: RegionalByTable}'
commit "people live in one place"
until_true "a policy goes with the locality that it needs" 120 \
  places 'people REGIONAL BY TABLE IN PRIMARY REGION, prices REGIONAL BY TABLE IN PRIMARY REGION'
ok "a policy goes with the locality that it needs"
rm "$repo/apps/shop.yaml"
commit "no database"
pruned() { ! kubectl get database shop >/dev/null 2>&1; }
until_true "pruning deletes the Database" 60 pruned
is "and keeps its volumes" 3 "$(kubectl get pvc --no-headers | wc -l)"
rm -rf "$repo"
kill %1 2>/dev/null
# The next scenario installs the chart again.
kubectl delete -f <(helm template meridian helm/meridian --namespace $system --kube-version 1.34 --skip-tests --set crds.install=false) >/dev/null
