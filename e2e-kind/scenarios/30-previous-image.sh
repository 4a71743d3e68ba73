# Today's operator runs a Database of release 0.9, which can hibernate. A DatabaseRole waits until the upgrade is finished.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

own_cluster || { echo "     skipped: it loads an image into the nodes of its own cluster"; exit 0; }
old=docker.io/local/meridian:0.9
scripts/image-root.sh "${MERIDIAN_PREVIOUS:-$(scripts/previous-release.sh 459148ed)}" "$E2E_LOGS/root"
scripts/image.sh "$E2E_LOGS/image.tar" $old "$E2E_LOGS/root" /meridian
e2e-kind/cluster load "$E2E_CLUSTER" "$E2E_LOGS/image.tar"
rm -r "${E2E_LOGS:?}"/{root,image.tar}

shop="${small%\}}, routers: {replicas: 1}"
database shop "$shop, image: '$old'}"
client
ready shop
settled shop 120
url=$(secret shop-app uri)
in_pod "$url" "create table kept (id int primary key); insert into kept values (7)"
is "a Database of the previous release is healthy" "0.9 Healthy" "$(status shop .version) $(argo database/shop)"

resource DatabaseRole reporter '{databaseRef: shop, password: {}, grants: [{database: app, tables: [kept], privileges: [SELECT]}]}'
until_true "a role waits for the new release" 60 says databaserole/reporter Ready "upgrade the Database's image"
database shop "$shop, image: '$old', hibernate: true}"
becomes database/shop Hibernated

# The old image comes up first, and then the new one follows.
database shop "$shop, holdUpgrade: true}"
until_true "the upgrade is held" 400 says database/shop Progressing UpgradeHeld
until_true "the role waits at the version gate" 60 says databaserole/reporter Ready "AccessWaits: 55000"
ok "a role waits: $(said databaserole/reporter Ready | cut -c1-160)"

database shop "$shop}"
becomes databaserole/reporter Ready
is "and works once the upgrade is finished" 7 "$(in_pod "$(secret shop-role.reporter uri)" "select id from kept")"
