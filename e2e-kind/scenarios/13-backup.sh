# A Database is deleted with its volumes, and `kubectl apply` gets it back from its backups, once. Before that: a location that lacks its
# Secret, a schedule that proves its backups, a single backup, and a dropped table that a Restore brings back.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

# covers MOMENT: the status has a restorable moment at or after it.
covers() { answers "select '$(status shop '.backups[0].lastRestorable')'::timestamptz >= '$1'" t; }
next_second() { admin "select to_char(date_trunc('second', now() + interval '1 s') at time zone 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"')"; }

# The script would fail if it ran again in the restored database.
kubectl create configmap schema --from-literal=1.sql='create table books (id serial primary key, title text);
  create table notes (id int primary key); insert into notes values (1), (2)' >/dev/null
# One router, because the volume of this cluster's storage class serves one node.
shop="${small%\}}, routers: {replicas: 1}, reclaimPolicy: Delete, schema: [{configMapName: schema}]"
kubectl apply -f - >/dev/null <<'T'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
T
database shop "$shop}"
resource BackupLocation main '{databaseRef: shop, sites: [{region: local, volume: {claimName: backups}, encryptionKey: {name: backup, key: key}}]}'
resource BackupSchedule often '{databaseRef: shop, database: app, location: main, logEvery: 2s, verify: "@every 30 s"}'
ready shop
client
until_true "a missing Secret is a condition" 60 says backuplocation/main Ready "Secret backup does not exist"
until_true "and so is the schedule that waits for it" 60 says database/shop BackupCurrent ScheduleMissing
ok "a location without its Secret says so, and the database serves"

kubectl create secret generic backup --from-literal=key="$(head -c 32 /dev/urandom | base64)" >/dev/null
in_pod "$(secret shop-app uri)" "insert into books (title) select 'book ' || g from generate_series(1, 1000) g"
becomes database/shop BackupCurrent
becomes database/shop RestoreProven
ok "a schedule keeps up: $(said database/shop RestoreProven)"

resource Backup once '{databaseRef: shop, database: app, location: main, incremental: true}'
restart_operator
becomes backup/once Ready
is "a Backup is one job, although the operator has restarted" 1 "$(admin "select count(*) from meridian_catalog.backup_jobs where label like 'kubernetes/%'")"

before=$(next_second)
until_true "that second passes" 10 answers "select now() > '$before'" t
in_pod "$(secret shop-app uri)" "drop table notes; insert into books (title) values ('the last')"
last=$(next_second)
until_true "the log covers the last row" 120 covers "$last"
resource Restore notes "{databaseRef: shop, from: {location: main, database: app, asOf: \"$before\"}, tables: [notes], newName: before}"
resource Restore over '{databaseRef: shop, from: {location: main, database: app}}'
becomes restore/notes Ready
is "a Restore brings a dropped table back" 2 "$(admin "select count(*) from notes" before)"
until_true "a Restore does not overwrite" 60 says restore/over Ready "Failed: "
ok "a Restore does not overwrite: $(said restore/over Ready)"

cluster=$(status shop .clusterId)
kubectl delete database shop --timeout=60s >/dev/null || fail "the Database is deleted"
gone() { [ -z "$(kubectl get pods,pvc,secrets -l meridiandb.dev/database=shop -o name)" ]; }
until_true "its pods, volumes and passwords are gone" 180 gone

database shop "$shop, databases: [{name: app, owner: app, restoreFrom: {location: main}}]}"
restart_operator
ready shop 360
[ "$(status shop .clusterId)" != "$cluster" ] || fail "the cluster is a new one"
url=$(secret shop-app uri)
is "once Ready, it has every row, for its owner" "1001|the last" "$(in_pod "$url" "select count(*), max(title) from books")"
is "its sequence goes on" t "$(in_pod "$url" "insert into books (title) values ('new') returning id > 1001")"
settled shop 120
ok "its script has not run again"
becomes database/shop BackupCurrent
is "finished resources have not run again" 1 "$(admin "select count(*) from meridian_catalog.backup_jobs where label like 'kubernetes/%'")"

kubectl delete backupschedule often --timeout=10s >/dev/null || fail "a BackupSchedule goes at once"
until_true "its schedule is dropped" 60 answers "select count(*) from meridian_catalog.backup_schedules" 0
until_true "and the Database says so" 60 says database/shop BackupCurrent NoSchedule
ok "a schedule goes with its resource"

admin "drop database app with (force)"
restart_operator
until_true "a dropped database is a condition" 120 says database/shop Degraded DatabaseDropped
is "it is neither restored again nor made empty" 0 "$(admin "select count(*) from pg_database where datname = 'app'")"
