# An autoscaler takes one cluster's routers from 1 to 4 to 1, under clients that never try anything twice.
# These clusters have no metrics, so the autoscaler is moved by its bounds.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
. "$(dirname "$0")/../lib-clusters.sh"

use_shared
current=2
url=$(secret shop-app uri)
in_pod "$url" "drop table if exists moves; create table moves (id uuid primary key default gen_random_uuid())"

autoscale() { # ROUTERS
  kubectl apply -f - >/dev/null <<T
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: shop-routers}
spec:
  scaleTargetRef: {apiVersion: meridiandb.dev/v1alpha1, kind: Database, name: shop}
  minReplicas: $1
  maxReplicas: $1
T
  eventually "the Database has $1 routers" 120 gives "$1" status shop .routers
}
load() { # NAME SECONDS
  kubectl exec -i client -- pgbench --no-vacuum --file=- --client=12 --rate=10 --time="$2" "$url" >"$E2E_LOGS/$1" 2>&1 <<T
begin;
insert into moves default values;
commit;
T
}

# An autoscaler looks every 15 s, and the first time only after that.
load out 45 &
loading=$!
autoscale 4
wait $loading || true
clean_run "no transaction fails while routers come" "$E2E_LOGS/out"
is "the other cluster keeps its own number, and its manifest is current" "1 True" \
  "$(on 1 status shop .routers) $(on 1 condition ManifestCurrent status)"

sessions="select count(*) from pg_stat_activity where application_name = 'pgbench'"
load in 75 &
loading=$!
eventually "the clients have connected" 30 gives 12 in_pod "$url" "$sessions"
autoscale 1
eventually "routers wait for their clients" 30 says "waiting for the clients" kubectl logs -l app.kubernetes.io/component=router --tail=200
kill -0 $loading 2>/dev/null || fail "the load lasts until the routers are asked to stop"
wait $loading || true
clean_run "no transaction fails while routers go" "$E2E_LOGS/in"

processed=$(cat "$E2E_LOGS/out" "$E2E_LOGS/in" | awk '/^number of transactions actually processed/ { sum += $NF } END { print sum }')
is "each has left its row" "$processed" "$(in_pod "$url" "select count(*) from moves")"
routers() { kubectl get pods -l app.kubernetes.io/component=router -o name | wc -l; }
eventually "routers end when their clients have gone" 60 gives 1 routers
ok "routers end when their clients have gone"
kubectl delete hpa shop-routers >/dev/null
