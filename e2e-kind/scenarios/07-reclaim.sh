# A deleted Database keeps its data unless it says otherwise.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

database shop "$small"
ready shop
client
url=$(secret shop-app uri)
in_pod "$url" "create table kept (id int primary key); insert into kept select generate_series(1, 1000)"
kubectl delete database shop --timeout=30s >/dev/null || fail "a Database is deleted"
gone() { [ -z "$(kubectl get pods -l meridiandb.dev/database=shop -o name)" ]; }
until_true "its pods go" 90 gone
is "its volumes stay" 3 "$(kubectl get pvc --no-headers | wc -l)"
database shop "$small"
ready shop
is "applied again, all data is there, by the same password" 1000 "$(in_pod "$url" "select count(*) from kept")"

kubectl patch database shop --type=merge -p '{"spec": {"reclaimPolicy": "Delete"}}' >/dev/null
until_true "the policy is seen" 30 sh -c "kubectl get database shop -o jsonpath='{.metadata.finalizers}' | grep -q delete-data"
kubectl delete database shop --timeout=30s >/dev/null || fail "a Database is deleted with its data"
left() { kubectl get statefulsets,deployments,pods,pvc,services,secrets,serviceaccounts,poddisruptionbudgets,networkpolicies -l meridiandb.dev/database=shop -o name; }
empty() { [ -z "$(left)" ]; }
until_true "with Delete nothing is left" 120 empty || left
ok "with Delete nothing is left"

# Pods that are gone hold nobody up.
database shop "${small%\}}, reclaimPolicy: Delete}"
until_true "the policy is seen" 30 sh -c "kubectl get database shop -o jsonpath='{.metadata.finalizers}' | grep -q delete-data"
kubectl delete database shop --timeout=30s >/dev/null || fail "a Database that never ran is deleted"
ok "one that never ran is deleted at once"
