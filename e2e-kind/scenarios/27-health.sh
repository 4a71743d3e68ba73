# Flux's own apply-and-wait code, and the manual's rule for Argo CD, judge every kind of resource as progressing, healthy or failed.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

own_cluster || { echo "     skipped: flux-wait is built for a cluster of our own"; exit 0; }
# judged FLUX ARGO KIND NAME SPEC: Flux applies it and waits. A resource that is to stay in progress gets two seconds.
judged() {
  local verdict timeout=180s
  [ "$1" != InProgress ] || timeout=2s
  verdict=$(document "${@:3}" | flux-wait -timeout $timeout)
  [ "${verdict%%$'\n'*}" = "$1" ] || fail "Flux calls $3 $4 $1: $verdict"
  is "$3 $4: $1 for Flux, and for Argo CD $2" "$2" "$(argo "$3/$4")"
}
# waits CONDITION REASON KIND NAME SPEC: it is in progress after the operator has found this reason.
waits() {
  document "${@:3}" | flux-wait -timeout 1s >/dev/null
  until_true "$3 $4 has the reason $2" 60 says "$3/$4" "$1" "$2: "
  judged InProgress Progressing "${@:3}"
}
shop="${small%\}}, routers: {replicas: 1}, databases: [{name: app, owner: app, primaryRegion: local}]"
# each COMMAND...: runs it with one sound resource of every kind.
each() {
  "$@" Database shop "$shop}"
  "$@" DatabaseRole web '{databaseRef: shop, password: {}, grants: [{database: app}]}'
  "$@" PolicyModule spread '{databaseRef: shop, builtin: hash}'
  "$@" BackupLocation main "{databaseRef: shop, sites: [{region: local, volume: {claimName: backups}, encryptionKey: {name: backup, key: key}}]}"
  "$@" BackupSchedule daily '{databaseRef: shop, database: app, location: main, paused: true}'
  "$@" Backup once '{databaseRef: shop, database: app, location: main}'
  "$@" ResidencyReport daily '{databaseRef: shop}'
}

claim backups
kubectl create secret generic backup --from-literal=key="$(head -c 32 /dev/urandom | base64)" >/dev/null
kubectl create configmap scripts --from-literal=bad.sql='create tabel t (id int)' --from-literal=good.sql='create table t (id int)' >/dev/null

# Before the operator has seen them, they have no conditions at all.
operators 0
(
  until_true "the operator stops" 60 has_no_operator
  each judged InProgress Progressing
  judged InProgress Progressing Restore early '{databaseRef: nothing, from: {location: main}}'
) || { operators 1 && exit 1; }
operators 1

# Resources arrive in any order, and none may fail on its way.
verdict=$(each document | flux-wait -timeout 300s)
is "Flux waits for all of them together" Current "$verdict"
each judged Current Healthy
judged Current Healthy Restore copy '{databaseRef: shop, from: {location: main, database: app}, newName: copy}'
waits Ready DatabaseMissing Restore early '{databaseRef: nothing, from: {location: main}}'
waits Ready TableMissing DatabaseRole early '{databaseRef: shop, grants: [{database: app, tables: [later], privileges: [SELECT]}]}'

judged Current Healthy Database shop "${shop/replicas: 1/replicas: 1, maxConnections: 77}}"
client
is "Flux has waited for the change, although the Database was ready throughout" 77 "$(admin "show max_connections")"
shop=${shop/replicas: 1/replicas: 1, maxConnections: 77}

judged Failed Degraded Database shop "$shop, schema: [{configMapName: scripts, key: bad.sql}]}"
judged Current Healthy Database shop "$shop, schema: [{configMapName: scripts, key: good.sql}]}"
judged Failed Degraded Database shop "$shop, access: {rules: host all all all trust}}"
waits Reconciling SecretMissing Database shop "$shop, users: [{name: etl, secretName: later}]}"
judged Current Suspended Database shop "$shop, paused: true}"
judged Current Healthy Database shop "$shop}"

judged Failed Degraded DatabaseRole web '{databaseRef: shop, password: {}, inRoles: [meridian]}'
judged Current Healthy DatabaseRole web '{databaseRef: shop, password: {}}'
judged Failed Degraded PolicyModule spread '{databaseRef: shop, builtin: nothing}'
judged Failed Degraded BackupSchedule daily '{databaseRef: shop, database: app, location: main, full: sometimes}'
judged Failed Degraded Restore over '{databaseRef: shop, from: {location: main, database: app}}'
judged Failed Degraded ResidencyReport daily '{databaseRef: shop, database: nothing}'

# A backup fails on a volume that it cannot write.
chmod -R a-w "$(kubectl get pv "$(kubectl get pvc backups -o jsonpath='{.spec.volumeName}')" -o jsonpath='{.spec.hostPath.path}')"
judged Failed Degraded Backup stuck '{databaseRef: shop, database: app, location: main}'
# Only Azure has accounts, so SQL rejects this without connecting anywhere.
judged Failed Degraded BackupLocation wrong \
  '{databaseRef: shop, sites: [{url: "s3://bucket", endpoint: "https://127.0.0.1:1", account: a, credentials: {name: backup, key: key}}]}'

judged Current Suspended Database shop "$shop, hibernate: true}"
is "Flux has waited for the sleep" "" "$(kubectl get pods -l meridiandb.dev/database=shop -o name)"
judged Current Healthy DatabaseRole web '{databaseRef: shop, password: {}}'
judged Current Healthy Database shop "$shop}"
is "and for the waking" 1 "$(admin "select 1")"
