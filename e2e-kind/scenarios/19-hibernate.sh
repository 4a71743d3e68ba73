# A Database sleeps once its backups are current, and wakes with all rows: also with one cell late, and a new image that has to wait.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

patch() { kubectl patch database shop --type=merge -p "{\"spec\": {$1}}" >/dev/null; }
pods() { kubectl get pods -l "meridiandb.dev/database=shop${1:+,app.kubernetes.io/component=$1}" -o "jsonpath={range .items[*]}{$2}{\"\\n\"}{end}"; }
images() { pods "" '.spec.containers[0].image' | sort -u; }
volumes() { kubectl get pvc -l meridiandb.dev/database=shop -o jsonpath='{.items[*].metadata.uid}'; }
rows() { in_pod "$url" "select count(*), sum(id) from kept"; }

claim backups
kubectl create secret generic backup --from-literal=key="$(head -c 32 /dev/urandom | base64)" >/dev/null
resource BackupLocation main '{databaseRef: shop, sites: [{region: local, volume: {claimName: backups}, encryptionKey: {name: backup, key: key}}]}'
resource BackupSchedule often '{databaseRef: shop, database: app, location: main, logEvery: 5s}'
database shop "${small%\}}, routers: {replicas: 1, lingerSeconds: 3600}}"
client
becomes database/shop BackupCurrent
settled shop 120
url=$(secret shop-app uri) before="$(status shop .clusterId) $(volumes)"
# The router's volume ties it to its node, so the cell that comes late must be on another.
late=$(pods cell .spec.nodeName | sort | uniq -u | grep -vx -m 1 "$(pods router .spec.nodeName)") || fail "a cell has a node of its own"

in_pod "$url" "create table kept (id int primary key); insert into kept select generate_series(1, 1000)"
written=$(in_pod "$url" "select now()")
in_pod "$url" "select pg_sleep(3600)" >/dev/null 2>&1 &
at=$SECONDS
patch '"hibernate": true'
becomes database/shop Hibernated
is "it sleeps after $((SECONDS - at)) s, although a client lingers" "" "$(pods "" .metadata.name)"
restorable=$(status shop '.backups[0].lastRestorable')
is "it has no Ready condition, which GitOps tools would wait for" "" "$(said database/shop Ready)"
is "Argo CD calls it suspended" Suspended "$(argo database/shop)"
[[ $(kubectl get events --field-selector reason=Hibernating -o jsonpath='{.items[*].message}') = *"after 24h of sleep, schedule k8s_often"* ]] ||
  fail "an event warns of the schedule's hold"
ok "an event warns of the schedule's hold"

kubectl delete secret shop-cell-tls.local >/dev/null
restart_operator
until_true "certificates are issued during the sleep" 60 kubectl get secret shop-cell-tls.local
patch '"hibernate": false'
ready shop
settled shop 120
is "it wakes with all rows" "1000|500500" "$(rows)"
is "the log had covered them before the sleep" t "$(in_pod "$url" "select '$restorable'::timestamptz > '$written'")"

patch '"hibernate": true'
becomes database/shop Hibernated
newer=docker.io/local/meridian:2
# A given cluster has only one image.
[ "${E2E_CLUSTER:-}" != given ] || newer=$E2E_IMAGE
kubectl cordon "$late" >/dev/null
cordoned=$late
patch "\"hibernate\": false, \"image\": \"$newer\""
ready shop
in_pod "$url" "insert into kept values (1001)"
# A cell serves a moment before its pod's probe says so.
has_two_cells() { [ "$(status shop .cells)" = 2/3 ]; }
until_true "two cells are ready" 30 has_two_cells
is "with one cell late it serves all rows" "2/3 1001|501501" "$(status shop .cells) $(rows)"
is "the new image waits" "$E2E_IMAGE" "$(images)"
[[ $(said database/shop Degraded) =~ ^CellsMissing:\ waiting\ for\ shop-local-[0-2]$ ]] || fail "the late cell is only waited for: $(said database/shop Degraded)"
ok "the late cell is only waited for"

kubectl uncordon "$late" >/dev/null
is_new() { [ "$(pods cell '.spec.containers[0].image' | sort -u)" = "$newer" ]; }
until_true "then the new image follows" 300 is_new
settled shop 180
is "it is the same cluster, on the same volumes" "$before" "$(status shop .clusterId) $(volumes)"
is "with the same cells and rows" "3 1001|501501" "$(admin "select count(*) from meridian_catalog.cells") $(rows)"
becomes database/shop BackupCurrent
ok "its backups continue"
