# Two regions and a witness form a super region, each in its own cluster. The cluster of the primary region is lost.
# Writes go on, and the region outside the border gets no row until its joining is approved.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
OWN_DATABASE=1 . "$(dirname "$0")/../lib-clusters.sh"

if [ "$count" -lt 3 ]; then
  echo "     skipped: it needs three clusters"
  exit 0
fi

"$MERIDIAN" certs ca --dir "$pki"
everywhere prepare
everywhere passwords
everywhere give_ca

region() { echo "{name: $1, cluster: ${cluster_names[$2]}, nodeSelector: {topology.kubernetes.io/region: ${region_names[$2]}}, $resources, $3}"; }
regions="$(region frankfurt 1 'cells: 2'), $(region paris 2 'cells: 2'), $(region dublin 3 'cells: 1, witness: true')"
regions="$regions, $(region virginia 3 'cells: 3')"
members="dublin frankfurt paris"
manifest() { # REVISION MEMBERS [HASH]
  local placed="${app%\}}, primaryRegion: frankfurt, superRegions: [{name: eu, regions: [${2// /, }], survive: Region}]}"
  spec "$1" "$(cluster_entry 1 'founder: true'), $(cluster_entry 2), $(cluster_entry 3)" "$regions" \
    "tls: {secretName: shop-ca}, routers: {replicas: 1}, databases: [$placed], approvedPlans: [${3:+\"$3\"}]"
}
has_members() { eventually "the members are $1" 240 gives "$1" status shop '.superRegions[0].regions[*]'; }
awaits_approval() { eventually "the wider border waits" 240 gives WidenBorder status shop '.plans[*].kind'; }

everywhere database shop "$(manifest 1 "$members")"
everywhere serves 400
everywhere settles 300
everywhere has_members "$members"
on 2 client
marker=$(openssl rand -hex 12)
on 2 query app "create table people (name text); insert into people values ('$marker')"

on 2 start_ledger lost
clusters lose 1
current=2
eventually "paris writes the rows of frankfurt" 120 query app "insert into people values ('$marker')"
stop_ledger lost

# Only cluster 2 gets this revision, so it becomes the steward.
database shop "$(manifest 2 "$members virginia")"
awaits_approval
has_members "$members"
ok "a wider border waits: $(status shop '.plans[0].effects[0]')"

holds_marker() { grep -rqaF -- "$marker" "$E2E_CLUSTERS/$1"/volumes/*"shop-$2"* && echo yes || echo "no ($?)"; }
is "paris has the rows" yes "$(holds_marker 2 paris)"
is "virginia does not, although a region is missing" "no (1)" "$(holds_marker 3 virginia)"

database shop "$(manifest 3 "$members virginia" "$(status shop '.plans[0].hash')")"
has_members "$members virginia"
ok "virginia joins once that is approved"

# Later scenarios expect all clusters.
clusters build 1
clusters link 1
