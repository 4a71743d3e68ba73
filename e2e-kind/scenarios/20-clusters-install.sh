# The same manifest in each cluster makes one database. Rows stay in their regions, and the newest manifest is in charge of SQL.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
. "$(dirname "$0")/../lib-clusters.sh"

everywhere prepare_shared
on 2 database shop "$(shared_spec)"
on 2 eventually "a cluster that is alone says whom it misses" 60 says "cluster eu" condition PeersReachable message
is "it is not the founder, so it starts no cell yet" "" "$(on 2 stateful_sets)"

at=$SECONDS
install_shared
everywhere settles 300
everywhere sees_peers True
ok "$count clusters serve $((SECONDS - at)) s after the manifest was applied in all"

id=$(status shop .clusterId)
[ -n "$id" ] || fail "the status has the database's id"
everywhere has_id "$id"
has_own_part() {
  is "cluster ${cluster_names[current]} runs its own region" "shop-${region_names[current]}" "$(stateful_sets)"
  is "and has no key that signs" "" "$(kubectl get secret shop-ca --ignore-not-found -o name)"
}
everywhere has_own_part

locality="select locality from meridian_catalog.tables where database = 'geo' and table_name = 'people' and state = 'public'"
eventually "people is REGIONAL BY ROW" 180 gives "REGIONAL BY ROW" query geo "$locality"
marker=$(openssl rand -hex 12)
insert() { query geo "insert into people (name) select '$marker-$current' from generate_series(1, 20)"; }
everywhere insert
is "each cluster reads the rows of all" "$count|$((20 * count))" \
  "$(on 2 query geo "select count(distinct meridian_region::text), count(*) from people")"
eventually "every copy of a region's rows lies there" 120 at_home "$(secret shop-geo uri)" people "$count"
for home in "${all[@]}"; do
  found=
  for index in "${all[@]}"; do
    if grep -rqaF -- "$marker-$home" "$E2E_CLUSTERS/$index/volumes"; then found="$found$index"; fi
  done
  is "the rows of ${region_names[home]} are on the volumes of its cluster alone" "$home" "$found"
done

# The next revision reaches only a cluster that is not the steward.
old=1 new=2
[ "$(status shop .steward)" = eu ] || { old=2 new=1; }
on $new revise 2 '"users": [{"name": "late", "secretName": "shop-app-password"}]'
on $old eventually "the newer manifest takes over" 120 gives "${cluster_names[new]}" status shop .steward
is "the older one knows that it is behind" Behind "$(on $old condition ManifestCurrent reason)"
eventually "the role of the newer manifest is made" 90 gives 1 query app "select count(*) from pg_roles where rolname = 'late'"
everywhere revise 2 '"users": [{"name": "late", "secretName": "shop-app-password"}]'
everywhere eventually "the manifest is current" 60 gives True condition ManifestCurrent status
ok "the cluster with the newest manifest converges SQL"

refusal=$(revise 1 2>&1) && fail "an older revision is refused"
[[ $refusal = *"revision cannot fall"* ]] || fail "refused in other words: $refusal"
ok "an older revision is refused"
