# A Database of one cluster grows into a second one under load. That cluster is then drained and removed, by the manifest alone.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
OWN_DATABASE=1 . "$(dirname "$0")/../lib-clusters.sh"

all=(1 2)
everywhere prepare
database shop "{regions: [{name: eu-west, cells: 3, $resources}], routers: {replicas: 1}}"
serves 300
settles 120
id=$(status shop .clusterId)
client
start_ledger grow

# The CA and the application's password stay what they are.
mkdir -p "$pki"
for file in crt key; do secret shop-ca "tls\\.$file" >"$pki/ca.$file"; done
on 2 give_ca
everywhere passwords "$(secret shop-app password)"

eu=$(cluster_entry 1) both="$(cluster_entry 1), $(cluster_entry 2)" home=$(region_entry 1 3)
rest="tls: {secretName: shop-ca}, routers: {replicas: 1}, databases: [$app]"
grown=$(spec 1 "$both" "$home, $(region_entry 2 1)" "$rest")
on 2 database shop "$grown"
on 2 eventually "the new cluster waits for the first" 60 says "has restarted with the domain" status shop .operation.message
is "it starts no cell that could not reach the others" "" "$(on 2 stateful_sets)"

on 1 database shop "$grown"
on 2 serves 500
everywhere settles 180
everywhere has_id "$id"
eventually "the status counts the cells of both" 60 gives "3 1" status shop '.clusters[*].live'
on 2 client
is "the new cluster reads the rows" t "$(on 2 query app "select count(*) > 0 from ledger")"

everywhere database shop "$(spec 2 "$both" "$home" "$rest")"
on 2 eventually "a cluster without regions is drained" 400 gives Drained condition Ready reason
on 2 eventually "its volumes are deleted" 90 gives "" kubectl get pvc -o name
settles 120
ok "a cluster is drained by the manifest"
stop_ledger grow
at_most "clients waited meanwhile" 30 "$(sed -n 's/^longest gap \(.*\) s$/\1/p' "$E2E_LOGS/grow")" s

everywhere database shop "$(spec 3 "$eu" "$home" "$rest")"
on 2 eventually "the removed cluster says that it is free" 60 says "can be deleted here" condition Degraded message
eventually "the other one forgets it" 90 gives eu status shop '.clusters[*].name'
ok "and removed"
