# The operator and a database of release 0.1 are taken over under load, and get certificates with cluster and region.
# shellcheck shell=bash source=e2e-kind/lib.sh
NO_OPERATOR=1 . "$(dirname "$0")/../lib.sh"

own_cluster || { echo "     skipped: it loads an image into the nodes of its own cluster"; exit 0; }
release=e9ab9c8 old=$E2E_LOGS/old
mkdir -p "$old"
binary=${MERIDIAN_PREVIOUS:-$(scripts/previous-release.sh $release)}
scripts/image-root.sh "$binary" "$old/root"
scripts/image.sh "$old/image.tar" docker.io/local/meridian:old "$old/root" /meridian
e2e-kind/cluster load "$E2E_CLUSTER" "$old/image.tar"
git archive $release helm/meridian | tar -x -C "$old"
(cd "$old" && E2E_IMAGE=docker.io/local/meridian:old operator)

database shop "$small"
ready shop
settled shop 120
ledger upgrade 200 shop-app

operator
version=$(sed -n 's/^version: \(.*\)\.[0-9]*$/\1/p' helm/meridian/Chart.yaml)
is_upgraded() { [ "$(status shop .version)" = "$version" ]; }
until_true "the upgrade to $version is finished" 600 is_upgraded
is "the load has lasted that long" Running "$(kubectl get pod upgrade -o jsonpath='{.status.phase}')"
settled shop 120

certificates() { kubectl get secrets -l app.kubernetes.io/component=tls -o jsonpath='{.items[*].metadata.name}'; }
are_replaced() { [ "$(certificates)" = "shop-cell-tls.local shop-operator-tls shop-router-tls.local" ]; }
until_true "the old certificates are deleted" 90 are_replaced
is "cells accept only their own cluster now" "URI:meridian://shop.$ns/local" \
  "$(secret shop-cell-tls.local 'node\.crt' | openssl x509 -noout -ext subjectAltName | grep -o 'URI:.*')"

ledger_ends upgrade 300
at_most "clients waited during the upgrade" 15 "$(gap_of upgrade)" s
