# Policies by manifest: a PolicyModule from a ConfigMap says where the rows of a table live. A bad one changes nothing and says why; a right
# replacement moves rows; what somebody changes in SQL is put back. No edit widens a border without an approval.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

# The selector adds to the label of each region.
cells='cells: 3, nodeSelector: {kubernetes.io/os: linux}, resources: {requests: {cpu: 20m, memory: 128Mi}}'
people='{name: people, locality: RegionalByRow, residency: {module: by_country, columns: [country]}}'
# shop PRIMARY PLACEMENT TABLE
shop() {
  database shop "{regions: [{name: eu-west, $cells}, {name: us-east, $cells}], schema: [{configMapName: shop-schema}], databases: [
    {name: app, owner: app, primaryRegion: $1, placement: $2, tables: [$3]}]}"
}
shop eu-west Restricted "$people"
kubectl create configmap shop-schema --from-literal=001.sql="
  create table people (id uuid primary key default gen_random_uuid(), n int, country text not null, iban text);
  insert into people (n, country) values (1, 'DE'), (2, 'US')" >/dev/null
# by_country SETTINGS [MORE]
by_country() {
  printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: PolicyModule\nmetadata: {name: by-country}\nspec: %s\n' \
    "{databaseRef: shop, kind: Residency, configMapRef: {name: policy, key: policy.wasm}, settings: $1${2:-}}" | kubectl apply -f - >/dev/null
}
code() { kubectl create configmap policy --from-file=policy.wasm="$1" -o yaml --dry-run=client | kubectl apply --server-side --force-conflicts -f - >/dev/null; }
of_module() { kubectl get policymodule by-country -o "jsonpath={.status$1}"; }
# is_module STATUS TEXT: its condition has this value and this text, and is about the spec as it is.
is_module() {
  [ "$(of_module .observedGeneration)" = "$(kubectl get policymodule by-country -o jsonpath='{.metadata.generation}')" ] &&
    [ "$(of_module '.conditions[?(@.type=="Ready")].status')" = "$1" ] &&
    of_module '.conditions[?(@.type=="Ready")].message' | grep -qF -- "$2"
}
told() { status shop '.conditions[?(@.type=="Degraded")].message' | grep -qF -- "$1"; }
ready shop 300
client
url=$(secret shop-app uri)
sql() { in_pod "$url" "$1"; }
until_true "a module that does not exist is a condition" 180 told "policy module by_country of database app does not exist"
ok "a module that does not exist is a condition"

built=wasm-policies/policies/built/by-country.wasm
code $built
by_country '{eu-west: DE FR, us-east: US}' ', mode: Monitor'
until_true "the module of the ConfigMap is loaded" 60 is_module True "policy module by_country"
is "its status has the digest of the file" "$(sha256sum <$built | cut -d' ' -f1)" "$(of_module .sha256)"
is "and its kind" Residency "$(of_module .kind)"
# in_force POLICY, watched POLICY: of the table, as SQL has it.
call='"by_country"("country")'
policy() { sql "select $1 from meridian_catalog.tables where table_name = 'people'"; }
in_force() { [ "$(policy residency)" = "$1" ]; }
watched() { [ "$(policy watched_residency)" = "$1" ]; }
until_true "a monitored policy is noted" 90 watched "$call"
is "and not in force" "" "$(policy residency)"
by_country '{eu-west: DE FR, us-east: US}'
until_true "the table follows it" 120 in_force "$call"
settled shop 90
sql "insert into people (n, country) values (3, 'FR')"
where() { sql "select string_agg(n || ' ' || meridian_region::text, ', ' order by n) from people"; }
is "rows live where the policy says, old and new" "1 eu-west, 2 us-east, 3 eu-west" "$(where)"
until_true "SHOW RANGES: every copy lies in the region of its row" 120 at_home "$url" people 2
ok "SHOW RANGES: every copy lies in the region of its row"

# What cannot be loaded changes nothing.
digest=$(of_module .sha256)
garbage=$(mktemp)
head -c 2000 /dev/urandom >"$garbage"
code "$garbage"
rm "$garbage"
until_true "garbage is a condition" 60 is_module False "stays in force"
ok "garbage: $(of_module '.conditions[0].message' | cut -c1-160)"
is "the module of before is in force" "$digest" "$(of_module .sha256)"
sql "insert into people (n, country) values (4, 'US')"
code $built
until_true "the right code is a module again" 60 is_module True "policy module by_country"
by_country '{eu-west: DE FR, us-east: US FR}'
until_true "settings that the module refuses are a condition" 60 is_module False "stays in force"
ok "refused settings: $(of_module '.conditions[0].message' | cut -c1-160)"
sql "insert into people (n, country) values (5, 'FR')"
is "rows go by the settings of before" "1 eu-west, 2 us-east, 3 eu-west, 4 us-east, 5 eu-west" "$(where)"

# A right replacement is taken over, for rows that are there too.
by_country '{eu-west: DE, us-east: US FR JP}'
until_true "settings that move a country abroad wait" 60 is_module False "rows of eu-west may move to us-east"
is "and no row moves meanwhile" "1 eu-west, 2 us-east, 3 eu-west, 4 us-east, 5 eu-west" "$(where)"
approve shop "$(of_module '.conditions[?(@.type=="Ready")].message' | cut -d' ' -f2)"
until_true "new settings are taken over" 150 is_module True "policy module by_country"
sql "insert into people (n, country) values (6, 'JP')"
moved() { [ "$(where)" = "1 eu-west, 2 us-east, 3 us-east, 4 us-east, 5 us-east, 6 us-east" ]; }
until_true "stored rows move to where the new settings say" 120 moved
ok "a right replacement is taken over, and stored rows move"

by_country '{eu-west: DE, us-east: US FR JP, ap-suth: IN}'
until_true "a region that is not there is refused" 60 is_module False "ap-suth"
ok "a slip: $(of_module '.conditions[0].message' | cut -c1-160)"

# Stricter settings need no approval. Looser ones wait, and taking them back ends the wait.
strict='{eu-west: DE, otherwise: us-east, stay: iban}'
by_country "$strict"
until_true "a longer stay is taken over at once" 90 is_module True "policy module by_country"
by_country '{eu-west: AT, otherwise: us-east, stay: iban}'
until_true "a country that falls to otherwise waits" 60 is_module False "rows of eu-west may move to us-east"
by_country '{eu-west: DE, otherwise: us-east}'
until_true "a shorter stay waits" 60 is_module False "every region may read iban"
by_country "$strict" ', mode: Monitor'
until_true "monitoring an enforced policy waits" 120 widening shop "MODE MONITOR"
is "the policy stays in force" "$call" "$(policy residency)"
moved || fail "no row has moved"
by_country "$strict"
has_no_plan() { [ -z "$(status shop '.plans[*].hash')" ]; }
until_true "the plan goes with the edit" 120 has_no_plan
ok "looser settings and mode: Monitor wait for approval"

# The table's policy belongs to the manifest.
sql "alter table people drop residency"
until_true "a policy that somebody has dropped in SQL is put back" 120 in_force "$call"
ok "a policy that somebody has dropped in SQL is put back"
kubectl delete policymodule by-country --timeout=10s >/dev/null || fail "a PolicyModule goes at once"
is "without its PolicyModule the policy stays in force, and is the database owner's" "by_country {people} app" \
  "$(sql "select concat_ws(' ', name, used_by, owner) from meridian_catalog.policy_modules")"

# Each of these edits of the Database waits, and runs once it is approved.
gives() { [ "$("${@:2}")" = "$1" ]; }
layout() { sql "select primary_region || ' ' || placement from meridian_catalog.databases where name = 'app'"; }
global='{name: people, locality: Global}'
shop eu-west Restricted "$global"
until_true "locality: Global waits" 120 widening shop "DROP RESIDENCY"
is "and leaves the policy in force" "$call" "$(policy residency)"
approve_widening shop "DROP RESIDENCY"
approve_widening shop "SET LOCALITY GLOBAL"
until_true "the table becomes GLOBAL" 120 gives GLOBAL policy locality

shop us-east Restricted "$global"
until_true "another primary region waits" 120 widening shop "SET PRIMARY REGION"
is "and changes nothing" "eu-west restricted" "$(layout)"
approve_widening shop "SET PRIMARY REGION"
until_true "the primary region moves" 120 gives "us-east restricted" layout

shop us-east Default "$global"
until_true "placement: Default waits" 120 widening shop "PLACEMENT DEFAULT"
is "and leaves the restriction" "us-east restricted" "$(layout)"
approve_widening shop "PLACEMENT DEFAULT"
until_true "the restriction ends" 120 gives "us-east default" layout
ok "Global, another primary region and Default each run only after an approval"
