# An empty cluster: the chart, a database by one manifest, and psql from where applications are.
# shellcheck shell=bash source=e2e-kind/lib.sh
NO_OPERATOR=1 . "$(dirname "$0")/../lib.sh"

helm lint helm/meridian --quiet >/dev/null || fail "the chart is well-formed"
helm template meridian helm/meridian --namespace $system --kube-version 1.34 --skip-tests | diff -q - helm/kustomize/operator.yaml >/dev/null ||
  fail "helm/kustomize/operator.yaml is what the chart makes: run e2e-kind/generate"
at=$SECONDS
operator --set "namespaces={$ns}"
ok "helm install: the operator works after $((SECONDS - at)) s"
helm test meridian --namespace $system >/dev/null || fail "helm test"
ok "helm test"
may() { kubectl auth can-i --as "system:serviceaccount:$system:meridian-operator" "$@" || true; }
is "the operator gets Secrets by name, and only in its namespaces" "yes no no" "$(may get secrets) $(may list secrets) $(may get secrets -n default)"

at=$SECONDS
if [ "${E2E_SMALL:-}" = 1 ]; then
  kubectl create configmap shop-schema --from-literal=001.sql='create table books (id int primary key); insert into books values (1), (2)' >/dev/null
  database shop "${small%\}}, databases: [{name: app, owner: app, postgresVersion: 18}],
    schema: [{configMapName: shop-schema}], routers: {requireTls: true, requireSuperuserCertificate: true}}"
else
  kubectl apply -f helm/samples/regions.yaml >/dev/null
fi
ready shop
ok "from apply to Ready: $((SECONDS - at)) s"
settled shop 120
ok "all cells are there after $((SECONDS - at)) s: $(status shop .cells)"

client
url=$(secret shop-app uri)
until_true "the schema is there" 60 in_pod "$url" "select 1 from books"
is "psql in another pod, by the Secret's uri" 2 "$(in_pod "$url" "select count(*) from books")"
is "the database has the manifest's version of PostgreSQL" 180006 "$(in_pod "$url" "show server_version_num")"
is "no range lacks a copy" 0 "$(in_pod "$url" "select count(*) from meridian_catalog.ranges where state <> 'ok'")"

# forward PORT: for one session, because kubectl may end when a connection is reset.
forward() {
  kubectl port-forward service/shop "$1:5432" >"$E2E_LOGS/forward-$1" 2>&1 &
  until_true "kubectl port-forward" 20 grep -q Forwarding "$E2E_LOGS/forward-$1"
}
forward 15432
PGPASSWORD=$(secret shop-app password)
export PGPASSWORD
is "psql through kubectl port-forward" "app" "$(psql -h localhost -p 15432 -U app -X -A -t -c 'select current_user' app)"

# A new password in the Secret makes the operator look at the role.
mkdir "$E2E_LOGS/admin"
(umask 077 && for file in crt key; do secret shop-operator-tls "node\\.$file" >"$E2E_LOGS/admin/$file"; done)
as_admin() {
  PGPASSWORD=$(secret shop-operator password) sql \
    "host=localhost port=15433 user=meridian dbname=app sslcert=$E2E_LOGS/admin/crt sslkey=$E2E_LOGS/admin/key" "$1"
}
forward 15433
as_admin "alter role app nologin; revoke connect on database postgres from public"
kubectl patch secret shop-app -p '{"stringData": {"password": "changed"}}' >/dev/null
is_locked() { [[ $(in_pod "${url/$PGPASSWORD/changed}" "select 1" 2>&1) = *"not permitted to log in"* ]]; }
until_true "a locked role gets its new password" 60 is_locked
settled shop 60
ok "the operator leaves NOLOGIN alone"

kubectl get databases | sed 's/^/     /'
[[ $(kubectl explain database.spec.regions) = *"Where rows may live"* ]] || fail "kubectl explain"
ok "kubectl explain"

# The other scenarios have namespaces of their own.
operator
