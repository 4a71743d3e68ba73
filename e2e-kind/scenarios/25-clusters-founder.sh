# The founder's cluster is lost with all that it has, built again, and given the same manifest: no second database appears.
# With three clusters the others give it up meanwhile, and take it back in the end.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
OWN_DATABASE=1 . "$(dirname "$0")/../lib-clusters.sh"

"$MERIDIAN" certs ca --dir "$pki"
set_up() {
  prepare
  passwords
  give_ca
}
rest="tls: {secretName: shop-ca}, routers: {replicas: 1}, databases: [$app]"
# Of two clusters the founder has the majority of every range, and of three that of none.
if [ "$count" -eq 2 ]; then
  other_clusters=$(cluster_entry 2) other_regions=$(region_entry 2 1) founder_region=$(region_entry 1 3)
else
  other_clusters="$(cluster_entry 2), $(cluster_entry 3)"
  other_regions="$(region_entry 2 2), $(region_entry 3 2)" founder_region=$(region_entry 1 1)
fi
whole() { spec "$1" "$(cluster_entry 1 'founder: true'), $other_clusters" "$founder_region, $other_regions" "$rest"; }

everywhere set_up
everywhere database shop "$(whole 1)"
everywhere serves 400
everywhere settles 180
id=$(status shop .clusterId)
on 2 client
on 2 query app "create table kept (id int primary key); insert into kept values (1)"
has_not_founded() {
  is "the founder has not begun another database" "" "$(kubectl get secret shop-operator -o jsonpath='{.data.founding}')"
}

without_a_majority() {
  on 2 eventually "the survivor names the repair" 180 says "meridian cell repair" condition Degraded message
  ok "the survivor names the repair"

  clusters build 1
  set_up
  database shop "$(whole 1)"
  eventually "three empty cells wait for the cluster that they cannot reach" 240 \
    says "of cluster us, which may have a database" status shop .operation.message
  has_not_founded

  clusters link 1
  eventually "the new founder finds the database, and names the repair" 180 says "meridian cell repair" condition Degraded message
  has_not_founded
  is "none of its cells belongs to any database" 0 \
    "$(kubectl logs -l app.kubernetes.io/component=cell --tail=-1 | grep -c 'the cell runs' || true)"
}

with_a_majority() {
  on 2 eventually "the others write" 120 query app "insert into kept values (2) on conflict do nothing"
  local given_up index left="select count(*) from meridian_catalog.cells where region = 'eu-west' and state <> 'decommissioned'"
  given_up=$(spec 2 "$(cluster_entry 1 'lost: true'), $other_clusters" "$other_regions" "$rest")
  for index in 2 3; do on $index database shop "$given_up"; done
  on 2 eventually "the lost cell is given up" 400 gives 0 query app "$left"
  for index in 2 3; do on $index settles 180; done
  is "every range has its copies again" 0 "$(on 2 status shop .underReplicatedRanges)"

  clusters build 1
  clusters link 1
  set_up
  database shop "$(whole 1)"
  eventually "the old manifest is known to be behind" 120 gives Behind condition ManifestCurrent reason
  is "it starts no cell" "" "$(stateful_sets)"
  has_not_founded

  everywhere database shop "$(whole 3)"
  serves 400
  everywhere has_id "$id"
  client
  is "the cluster is back, and reads all rows" 2 "$(query app "select count(*) from kept")"
}

clusters lose 1
if [ "$count" -eq 2 ]; then without_a_majority; else with_a_majority; fi
