# DatabaseRoles in several clusters: the steward creates them, all report them, and routers accept only their own cluster's tokens.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
. "$(dirname "$0")/../lib-clusters.sh"

declare_roles() {
  kubectl create serviceaccount web >/dev/null
  resource DatabaseRole web '{databaseRef: shop, serviceAccounts: [{name: web}], grants: [{database: geo, allTables: true, privileges: [SELECT]}]}'
  resource DatabaseRole reporter '{databaseRef: shop, password: {secretName: shop-app-password}}'
  resource DatabaseRole generated '{databaseRef: shop, password: {}}'
  revise "$1"
}
remove_roles() {
  kubectl delete databaserole/{web,reporter,generated} serviceaccount/web >/dev/null
  revise "$1"
}
are_judged() {
  eventually "the role for pods is ready" 240 says Created said databaserole/web Ready
  eventually "the role with a password is ready" 60 says Created said databaserole/reporter Ready
  eventually "a generated password is refused" 60 says "set spec.password.secretName" said databaserole/generated Ready
}
token() { kubectl create token web --audience "shop.$ns.svc"; }
as_web() { in_pod "host=shop dbname=geo user=web sslmode=require password=$1" "select current_user from (select count(*) from people) p"; }
as_reporter() { in_pod "host=shop dbname=geo user=reporter sslmode=require password=$(secret shop-app-password password)" "select current_user"; }

use_shared
everywhere declare_roles $(($(revision) + 1))
everywhere are_judged
for index in 1 2; do
  is "cluster $index accepts its own token" web "$(on $index as_web "$(on $index token)")"
  refuses "and not that of the other cluster, whose issuer has the same name" "FATAL.*token" on $index as_web "$(on $((3 - index)) token)"
  is "it accepts the given password" reporter "$(on $index as_reporter)"
done

before=$(token)
everywhere remove_roles $(($(revision) + 1))
is_refused() { ! as_web "$before"; }
eventually "a deleted role loses its log-in" 120 is_refused
everywhere settles 120
ok "a deleted role loses its log-in"
