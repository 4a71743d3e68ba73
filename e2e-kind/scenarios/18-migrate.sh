# A database is filled from a running PostgreSQL over verified TLS, reports its lag and its failures, and is cut over.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"
own_cluster || { skip "PostgreSQL needs the network of our own cluster" && exit 0; }

# The source runs beside the API server, on the bridge that joins the nodes.
host=10.200.0.1 source_home=$(mktemp -d)
stop_source() {
  local code=$?
  scripts/postgres.sh stop "$source_home"
  rm -rf "$source_home"
  return $code
}
trap 'set +e; stop_source; finish' EXIT
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=old -addext "subjectAltName=IP:$host" \
  -keyout "$source_home/tls.key" -out "$source_home/tls.crt" 2>/dev/null
start_source() {
  BASE_PORT=5401 POSTGRES_BIN=$(scripts/postgres-programs.sh 15) scripts/postgres.sh test "$source_home" wal_level=logical \
    "listen_addresses='127.0.0.1,$host'" ssl=on "ssl_cert_file='../tls.crt'" "ssl_key_file='../tls.key'"
}
old=$(start_source)
password=$(cat "$source_home/password")
echo 'hostssl all all 10.0.0.0/8 scram-sha-256' >>"$source_home/test/pg_hba.conf"
run_psql "$old" -c 'select pg_reload_conf()' -c 'create user app' -c 'create database app owner app' >/dev/null
old=${old%/*}/app
sql "$old" "set role app; create table orders (id serial primary key, item text); create index on orders (item);
  create table notes (note text); insert into orders (item) select 'item ' || i from generate_series(1, 1000) i"

# shop DATABASE_FIELDS
shop() {
  database shop "${small%\}}, routers: {replicas: 1, requireSuperuserCertificate: true}, schema: [{configMapName: later}],
    databases: [{name: app, owner: app, $1}]}"
}
from="secretName: old, pgDumpImage: $client_image, sslMode: VerifyFull, accept: [case-mapping]"
migration() { status shop ".migrations[0].$1"; }
told() { status shop '.conditions[?(@.type=="Degraded")].message' | grep -qF -- "$1"; }
gives() { [ "$("${@:2}")" = "$1" ]; }
lag() { test "$(migration lagSeconds)" "$@"; }

kubectl create configmap later --from-literal=1.sql='create table later (id int primary key)' >/dev/null
shop "migrateFrom: {$from}"
until_true "a missing Secret is a condition" 300 told "Secret old does not exist"
kubectl create secret generic old --from-literal=host=$host --from-literal=dbname=app --from-literal=user=root \
  --from-literal=password="$password" --from-file=ca.crt="$source_home/tls.crt" >/dev/null
until_true "a table without a key is a condition" 120 told "replica-identity-full"
ok "a failed Job says why: $(migration error)"
is "the Database is not ready without its rows" False "$(status shop '.conditions[?(@.type=="Ready")].status')"

shop "migrateFrom: {$from, replicaIdentityFull: true}"
ready shop 300
is "the Database is ready once it streams" Streaming "$(migration stage)"
is "no object or log shows the password" 0 "$({ kubectl get database,jobs,pods,events -o yaml
  kubectl logs --all-containers --tail=-1 -l meridiandb.dev/database=shop; } | grep -cF -- "$password")"
client
new=$(secret shop-app uri)
is "the application reads the copied rows" 1000 "$(in_pod "$new" "select count(*) from orders")"

scripts/postgres.sh stop "$source_home"
kubectl -n $system delete pod --all --wait=false >/dev/null
until_true "a lost source is a condition" 120 told "$host"
until_true "the lag grows" 60 lag -ge 10
ok "without its source the lag is $(migration lagSeconds) s: $(migration error)"
start_source >/dev/null
sql "$old" "insert into orders (item) values ('late')"
until_true "a later row arrives" 120 gives 1001 in_pod "$new" "select count(*) from orders"
until_true "the lag falls" 60 lag -lt 10
settled shop 60
ok "the migration goes on after restarts of source and operator"

kubectl port-forward service/shop 15432:5432 >/dev/null 2>&1 &
until_true "the port is forwarded" 30 has_listener 15432 15432
(umask 077 && for file in crt key; do secret shop-operator-tls "node\.$file" >"$source_home/node.$file"; done)
MERIDIAN_TO_PASSWORD=$(secret shop-operator password)
export MERIDIAN_TO_PASSWORD MERIDIAN_FROM=$old
export MERIDIAN_TO="postgresql://meridian@127.0.0.1:15432/app?sslcert=$source_home/node.crt&sslkey=$source_home/node.key"
"$MERIDIAN" migrate cutover --verify >"$E2E_LOGS/cutover" || fail "the cut-over"
until_true "the status shows the cut-over" 60 gives CutOver migration stage
is "the application writes after the cut-over" 1002 \
  "$(in_pod "$new" "insert into orders (item) values ('new'); select count(*) from orders")"

"$MERIDIAN" migrate cleanup >"$E2E_LOGS/cleanup" || fail "the clean-up"
shop "migrateFrom: {$from}"
settled shop 60
is "a finished migration does not start again" CutOver "$(migration stage)"
until_true "no Job is left" 60 gives "" kubectl get jobs -o name
is "scripts wait" "" "$(in_pod "$new" "select to_regclass('later')")"
shop ""
until_true "scripts run without migrateFrom" 60 gives later in_pod "$new" "select to_regclass('later')"
is "the status forgets the migration" "" "$(status shop .migrations)"
