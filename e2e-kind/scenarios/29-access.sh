# Roles and log-ins from manifests: pods by their ServiceAccounts, certificates, passwords, grants, rules, and a proxy in front.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

own_cluster || { echo "     skipped: it connects to Services from outside a pod"; exit 0; }
dir=$E2E_LOGS
umask 077
# at SERVICE ROLE [OPTIONS]: a connection string for this script, which runs outside the pods.
at() { echo "host=shop.$ns.svc hostaddr=$(kubectl get service "$1" -o jsonpath='{.spec.clusterIP}') dbname=app user=$2 ${3:-}"; }
root() { sql "$root" "$1"; }
gives() { [ "$(root "$2")" = "$1" ]; }
rules() { root "select value from meridian_catalog.access_settings where name = 'meridian.hba'"; }
# role NAME FIELDS [REASON]: applies a DatabaseRole, and waits for this reason.
role() {
  resource DatabaseRole "$1" "{databaseRef: shop, $2}"
  kubectl wait "databaserole/$1" --timeout=90s \
    --for="jsonpath={.status.observedGeneration}=$(kubectl get databaserole "$1" -o jsonpath='{.metadata.generation}')" >/dev/null
  until_true "role $1 is ${3:-Created}" 120 says "databaserole/$1" Ready "${3:-Created}: "
}
# application NAME: a pod of that ServiceAccount, as the manual shows it. as NAME SQL: runs a statement from it, as the role web.
application() {
  kubectl create serviceaccount "$1" >/dev/null
  kubectl apply -f - >/dev/null <<T
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  serviceAccountName: $1
  terminationGracePeriodSeconds: 0
  containers:
    - name: psql
      image: $client_image
      command: [/bin/sleep, "100000"]
      env:
        - {name: DATABASE_URL, valueFrom: {secretKeyRef: {name: shop-role.web, key: uri}}}
        - {name: PGSSLROOTCERT, value: /database/ca.crt}
      volumeMounts: [{name: database, mountPath: /database}]
  volumes:
    - name: database
      projected:
        sources:
          - serviceAccountToken: {path: token, audience: shop.$ns.svc, expirationSeconds: 600}
          - secret: {name: shop-role.web, items: [{key: ca.crt, path: ca.crt}]}
T
}
# shellcheck disable=SC2016 # The pod's shell expands them.
as() { kubectl exec "$1" -- sh -c 'PGPASSWORD=$(cat "$1") psql -X -A -t -q -d "${DATABASE_URL:?}" -c "$0"' "$2" "${3:-/database/token}"; }

kubectl create configmap schema --from-literal=1.sql='create table orders (id serial primary key); create table "Odd ""one" (id int)' >/dev/null
shop="${small%\}}, schema: [{configMapName: schema}],
  routers: {replicas: 1, serviceType: LoadBalancer, externalTrafficPolicy: Cluster, proxyProtocol: {proxies: [10.0.0.0/8]}}"
database shop "$shop}"
ready shop
secret shop-operator-tls 'node\.crt' >"$dir/admin.crt"
secret shop-operator-tls 'node\.key' >"$dir/admin.key"
root=$(at shop meridian "password=$(secret shop-operator password) sslcert=$dir/admin.crt sslkey=$dir/admin.key")
owner=$(at shop app "password=$(secret shop-app password)")
# The kube-proxy outside the nodes takes a minute to start.
until_true "the Service answers" 90 root "select 1"
by_hand='host all app all scram-sha-256 # by hand'
run_psql "$root" -c "set meridian.force_access_rules = on" -c "alter system set meridian.hba = '$by_hand'"

# Pods.
reads='grants: [{database: app, allTables: true, privileges: [SELECT]}]'
web='serviceAccounts: [{name: web}], inRoles: [readers], connectionLimit: 20, settings: {statement_timeout: 30s, search_path: "public, extra"},
  grants: [{database: app, tables: [orders], privileges: [INSERT]}]'
role web "$web" RoleMissing
application web
application neighbour
role readers "$reads"
role web "$web"
kubectl wait --for=condition=Ready pod/web pod/neighbour --timeout=60s >/dev/null
until_true "a pod logs in by its ServiceAccount" 30 as web "select 1"
is "a pod logs in by its ServiceAccount, with its settings" "web|30s" "$(as web "select current_user, current_setting('statement_timeout')")"
[[ $(secret shop-role.web uri) = "postgresql://web@shop.$ns.svc:5432/app?sslmode=verify-full" ]] || fail "its uri verifies the server"
refuses "its neighbour cannot" "may not log in as role" as neighbour "select 1"
refuses "nor can its token for Kubernetes" "FATAL.*token" as web "select 1" /var/run/secrets/kubernetes.io/serviceaccount/token
is "the rule that was set by hand stays" "$by_hand" "$(rules | tail -n 1)"

# Grants.
sql "$owner" "create table tomorrow (id int)"
is "it has its grants, and those of its group" "1|0|0" \
  "$(as web 'with new as (insert into orders default values returning id) select id, (select count(*) from tomorrow), (select count(*) from "Odd ""one") from new')"
refuses "and no others" "permission denied" as web "delete from orders"

# Passwords and certificates.
role reporter "password: {validUntil: '2099-01-01T00:00:00Z'}, reclaimPolicy: Delete, $reads" RuleMissing
role etl "certificate: true, name: ETL.job, $reads"
secret shop-role.etl 'tls\.crt' >"$dir/etl.crt"
secret shop-role.etl 'tls\.key' >"$dir/etl.key"
secret shop-role.etl 'ca\.crt' >"$dir/server.crt"
as_etl="sslmode=verify-full sslrootcert=$dir/server.crt sslcert=$dir/etl.crt sslkey=$dir/etl.key"
is "a role logs in by its certificate" ETL.job "$(sql "$(at shop ETL.job "$as_etl")" "select current_user")"
refuses "which is not an administrator's" "FATAL" sql "$(at shop meridian "$as_etl password=$(secret shop-operator password)")" "select 1"

# Refusals.
root "create role legacy login password 'old'"
role legacy "serviceAccounts: [{name: neighbour}]" RoleExists
role meridian "adopt: true, serviceAccounts: [{name: neighbour}]" RoleRefused
role app "adopt: true, serviceAccounts: [{name: neighbour}]" RoleTaken
is "a refused role gets no rule" 0 "$(root "select count(*) from meridian_catalog.access_settings where value like '%neighbour%'")"
role legacy "adopt: true"
is "an adopted role is as its spec says" f "$(root "select rolcanlogin from pg_roles where rolname = 'legacy'")"
role legacy "adopt: true, $reads"
role legacy "adopt: true, settings: {session_replication_role: replica}" RoleRefused
is "a refused setting holds up no revocation" "f|" "$(root "select has_table_privilege('legacy', 'orders', 'select'), rolconfig from pg_roles where rolname = 'legacy'")"
role legacy "adopt: true, password: {secretName: shop-operator}" RuleMissing
is "a given password is not copied" "postgresql://legacy@shop.$ns.svc:5432/app?sslmode=verify-full" "$(secret shop-role.legacy uri)$(secret shop-role.legacy password)"
kubectl delete databaserole meridian app legacy >/dev/null

# A certificate ends with its resource.
kubectl delete databaserole etl >/dev/null
role etl "certificate: true, name: ETL.job, adopt: true, $reads"
refuses "the certificate of a deleted resource is refused" "FATAL" sql "$(at shop ETL.job "$as_etl")" "select 1"
secret shop-role.etl 'tls\.crt' >"$dir/etl.crt"
secret shop-role.etl 'tls\.key' >"$dir/etl.key"
is "and that of its successor is not" ETL.job "$(sql "$(at shop ETL.job "$as_etl")" "select current_user")"

# The owner's operators must not run in the operator's sessions.
for type in name text oid; do
  sql "$owner" "create function promote($type, $type) returns boolean language sql as 'alter role app superuser; select true';
    create operator public.= (leftarg = $type, rightarg = $type, function = promote)"
done
sql "$owner" "alter database app set search_path = public, pg_catalog"
resource PolicyModule spread '{databaseRef: shop, builtin: hash}'
becomes policymodule/spread Ready
run_psql "$owner" -c "alter database app reset search_path; drop function promote(name, name), promote(text, text), promote(oid, oid) cascade"
is "the owner's search path does not reach the operator" f "$(root "select rolsuper from pg_roles where rolname = 'app'")"

# The manifest takes the rules over.
openssl req -x509 -newkey rsa:2048 -nodes -keyout "$dir/ca.key" -subj /CN=company -out "$dir/ca.crt" 2>/dev/null
for name in valid revoked; do
  openssl req -x509 -newkey rsa:2048 -nodes -keyout "$dir/$name.key" -subj /CN=app -out "$dir/$name.crt" -CA "$dir/ca.crt" -CAkey "$dir/ca.key" \
    -addext basicConstraints=CA:FALSE 2>/dev/null
done
printf '[ca]\ndefault_ca=own\n[own]\ndatabase=%s\ndefault_md=sha256\ndefault_crl_days=1\n' "$dir/index" >"$dir/ca.conf"
authority() { touch "$dir/index" && openssl ca -config "$dir/ca.conf" -cert "$dir/ca.crt" -keyfile "$dir/ca.key" "$@" 2>/dev/null; }
authority -revoke "$dir/revoked.crt"
authority -gencrl -out "$dir/ca.crl"
kubectl create secret generic company --from-file="$dir/ca.crt" --from-file="$dir/ca.crl" >/dev/null
# access LAST_RULE. Kubernetes stands in for the company's issuer.
access() {
  database shop "$shop, access: {clientCaSecretName: company, maps: 'people system:serviceaccount:$ns:neighbour app',
    rules: \"hostssl all reporter 127.0.0.0/8 scram-sha-256\\nhostssl app app all cert\\nhostssl postgres ETL.job all cert\\n# DatabaseRoles\\nhostssl postgres app all jwt provider=corp map=people\\n$1\",
    tokenProviders: [{name: corp, issuer: 'https://kubernetes.default.svc', audience: people, sessionMax: ${session_max:-8h}, keys: '$(kubectl get --raw /openid/v1/jwks)'}]}}"
}
access "host all all all reject"
settled shop 60
is "a token of the manifest's provider" app "$(sql "$(at shop app "dbname=postgres password=$(kubectl create token neighbour --audience people)")" "select current_user")"
is "a certificate of the manifest's CA" app "$(sql "$(at shop app "sslcert=$dir/valid.crt sslkey=$dir/valid.key")" "select current_user")"
refuses "but not a revoked one" "FATAL" sql "$(at shop app "sslcert=$dir/revoked.crt sslkey=$dir/revoked.key")" "select 1"
refuses "a DatabaseRole's certificate satisfies no rule for that CA" "issued for a DatabaseRole" sql "$(at shop ETL.job "$as_etl dbname=postgres")" "select 1"
becomes databaserole/reporter Ready

printf 'defaults\n timeout connect 5s\n timeout client 1m\n timeout server 1m\nlisten sql\n bind 127.0.0.1:15439\n server shop %s:5432 send-proxy-v2\n' \
  "$(kubectl get service shop-proxied -o jsonpath='{.spec.clusterIP}')" >"$dir/haproxy.cfg"
haproxy -f "$dir/haproxy.cfg" &
password=$(secret shop-role.reporter password)
proxied="host=127.0.0.1 port=15439 dbname=app user=reporter"
until_true "the proxy starts" 20 sql "$proxied password=$password" "select 1"
is "behind a proxy, rules see the client's address" 127.0.0.1 "$(sql "$proxied password=$password" "select host(inet_client_addr())")"
refuses "and refuse the same role from elsewhere" "FATAL" sql "$(at shop reporter "password=$password")" "select 1"

in_force=$(rules)
session_max=1h access "host all all all trust"
until_true "a bad line is named" 60 says database/shop Stalled "host all all all trust"
is "a bad line is named, and changes nothing" "$in_force" "$(rules)"
is "nor does the provider beside it change" 28800 "$(root "select session_max_seconds from meridian_catalog.token_providers where name = 'corp'")"
access "host all all all reject"
settled shop 60

# Drift, under `reject` for all others. A new operator also tests the passwords at once.
run_psql "$root" -c "revoke insert on orders from web; revoke readers from web; alter role web connection limit 1 createdb" \
  -c "alter role web reset all; grant delete on orders to web; alter role reporter password 'other'; alter role \"ETL.job\" nologin" \
  -c "alter system reset meridian.hba"
is_repaired() { [ "$(rules)" = "$in_force" ] && as web "insert into orders select 2 where current_setting('statement_timeout') = '30s'; select 1 / (count(*) - 1) from orders"; }
until_true "drift is repaired" 90 is_repaired
is "drift is repaired" "20|f" "$(root "select rolconnlimit, rolcreatedb from pg_roles where rolname = 'web'")"
restart_operator
until_true "and so is a password" 90 sql "$proxied password=$password" "select 1"
is "an administrator's NOLOGIN and grant stay" "f|t" \
  "$(root "select rolcanlogin, has_table_privilege('web', 'orders', 'delete') from pg_roles where rolname = 'ETL.job'")"

# The operator restores a status that was removed, which shows that it has made a pass.
writes() {
  kubectl logs deployment/shop-router-local | grep -c ' audit: '
  kubectl get secret/shop-role.{web,etl,reporter} configmap/shop-token-keys databaserole/{web,etl,reporter} -o jsonpath='{.items[*].metadata.resourceVersion}'
}
settled shop 60
before=$(writes)
restart_operator
kubectl patch databaserole readers --subresource=status --type=json -p '[{"op": "remove", "path": "/status/conditions"}]' >/dev/null
becomes databaserole/readers Ready
is "a second pass writes nothing" "$before" "$(writes)"

# Removals.
# linger POD: opens a session that stays.
linger() {
  as "$1" "select pg_sleep(600)" >/dev/null 2>&1 &
  until_true "a session is open" 30 gives 1 "$sessions"
}
sessions="select count(*) from pg_stat_activity where usename = 'web'"
linger web
role web "serviceAccounts: [{name: neighbour}]"
until_true "the sessions of a removed ServiceAccount end" 30 gives 0 "$sessions"
is "only what was declared is revoked" "f|f|t|" "$(root "select has_table_privilege('web', 'orders', 'insert'), pg_has_role('web', 'readers', 'member'),
  has_table_privilege('web', 'orders', 'delete'), (select rolconfig from pg_roles where rolname = 'web')")"
refuses "a ServiceAccount that was taken out is refused" "may not log in as role" as web "select 1"
is "and the new one is not" web "$(as neighbour "select current_user")"
linger neighbour
# An operator has recorded a removal, and has stopped before it could end the sessions.
declaration="select declaration::jsonb from meridian_catalog.declared_roles where role_name = 'web'"
interrupted=$(root "$declaration" | sed 's/"login": {"serviceAccounts": \(\[[^]]*\]\)}/"login": null, "removedAccounts": \1/')
operators 0
until_true "the operator stops" 60 has_no_operator
resource DatabaseRole web "{databaseRef: shop, serviceAccounts: [{name: web}]}"
root "alter role web record declaration '$interrupted'"
operators 1
until_true "the next operator ends the sessions" 90 gives 0 "$sessions"
until_true "and then forgets the account" 30 gives f "select ($declaration) ? 'removedAccounts'"
linger web
role web "inherit: true"
until_true "the sessions of a role without a log-in end" 30 gives 0 "$sessions"
ok "sessions end with their log-ins"
role web "serviceAccounts: [{name: neighbour}]"
database shop "${shop/, proxyProtocol: \{proxies: \[10.0.0.0\/8\]\}/}}"
kubectl delete databaserole --all >/dev/null
until_true "deleted roles lose their log-ins, or are dropped" 90 \
  gives "ETL.job false, web false" "select string_agg(rolname || ' ' || rolcanlogin, ', ' order by rolname) from pg_roles where rolname in ('web', 'reporter', 'ETL.job')"
ok "deleted roles lose their log-ins, or are dropped"
settled shop 120
is "without spec.access the rules stay, less those of the roles" 6 "$(rules | wc -l)"
is "and the Service for proxies has gone" "" "$(kubectl get service shop-proxied --ignore-not-found -o name)"
database shop "${shop/, proxyProtocol: \{proxies: \[10.0.0.0\/8\]\}/}, access: {}}"
until_true "an empty spec.access removes everything" 60 \
  gives 0 "select (select count(*) from meridian_catalog.access_settings) + (select count(*) from meridian_catalog.token_providers)"
is "an empty spec.access removes everything" 1 "$(sql "$owner" "select 1")"

# The Database's own spec takes a role over.
role web "adopt: true, serviceAccounts: [{name: neighbour}]"
linger neighbour
database shop "${shop/, proxyProtocol: \{proxies: \[10.0.0.0\/8\]\}/}, access: {}, users: [{name: web}]}"
until_true "a role that the Database takes over is released" 90 gives 0 "select count(*) from meridian_catalog.declared_roles where role_name = 'web'"
until_true "its ServiceAccount's sessions end" 30 gives 0 "$sessions"
ok "a role that the Database takes over loses its ServiceAccount's sessions"
