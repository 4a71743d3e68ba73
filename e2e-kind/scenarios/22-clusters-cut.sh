# The founder's cluster is cut off from the others, names included, while another one writes. Then the network heals.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
. "$(dirname "$0")/../lib-clusters.sh"

use_shared
id=$(status shop .clusterId)
on 2 start_ledger cut
pods() { kubectl get pods -l app.kubernetes.io/component=cell -o jsonpath='{.items[*].metadata.uid}'; }
before=$(everywhere pods)

clusters cut 1
everywhere sees_peers False
on 2 eventually "the condition names the cluster" 60 says "cluster eu" condition PeersReachable message
ok "PeersReachable: $(on 2 condition PeersReachable message | cut -c1-200)"
on 1 eventually "the status says that a majority is missing" 120 says "majority" condition Degraded message
ok "Degraded: $(on 1 condition Degraded message | cut -c1-200)"

# Of two clusters, either may have the majority of the catalog.
if [ "$count" -ge 3 ]; then
  on 2 eventually "the others write" 90 query geo "insert into people (name) values ('during')"
  has_other_steward() { [[ $(status shop .steward) =~ ^(us|ap)$ ]]; }
  on 2 eventually "one of the others is the steward" 150 has_other_steward
  ok "the clusters that have the majority go on"
fi

at=$SECONDS
clusters heal 1
everywhere sees_peers True
everywhere serves 240
everywhere settles 240
ok "all clusters serve again $((SECONDS - at)) s after the network has healed"
everywhere has_id "$id"
is "no operator has restarted a cell" "$before" "$(everywhere pods)"
on 2 stop_ledger cut
