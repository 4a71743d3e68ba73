# What is wrong is refused at apply, with a message that names the remedy; what only the cluster can know is a condition.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

# manifest [KIND/]NAME SPEC
manifest() {
  local kind=Database
  [ "$1" = "${1#*/}" ] || kind=${1%%/*}
  printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: %s\nmetadata: {name: "%s"}\nspec: %s\n' "$kind" "${1#*/}" "$2"
}
three='{name: eu, cells: 3}'
count=0
# [KIND/]NAME | spec | what the message must say
while IFS='|' read -r name spec wanted; do
  [ -n "$name" ] || continue
  spec=$(sed "s/@3/$three/g; s/^ *//; s/ *\$//" <<<"$spec") wanted=$(sed 's/^ *//; s/ *$//' <<<"$wanted")
  answer=$(manifest "$(tr -d ' ' <<<"$name")" "$spec" | kubectl apply --dry-run=server -f - 2>&1) && fail "accepted: $spec"
  grep -qF -- "$wanted" <<<"$answer" || fail "$spec is refused without '$wanted': $answer"
  count=$((count + 1))
done <e2e-kind/invalid.txt
ok "$count invalid manifests are refused with their remedies"
kubectl apply --dry-run=server -f helm/samples >/dev/null || fail "the samples are valid"
ok "the samples are valid"
printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: Database\nmetadata: {name: empty}\nspec: %s\n' "${small%\}}, clockSource: null}" |
  kubectl apply --server-side --dry-run=server -f - >/dev/null || fail "an optional choice may be null"
ok "an optional choice may be null"

# Changes that running data cannot follow.
database shop "{regions: [{name: local, cells: 3, nodeSelector: {kubernetes.io/os: linux}, storage: {size: 2Gi}}], paused: true}"
while IFS='|' read -r patch wanted; do
  answer=$(kubectl patch database shop --type=json -p "$patch" 2>&1) && fail "accepted: $patch"
  grep -qF -- "$wanted" <<<"$answer" || fail "$patch is refused without '$wanted': $answer"
  count=$((count + 1))
done <<'T'
[{"op": "replace", "path": "/spec/regions/0/storage/size", "value": "1Gi"}]|cannot shrink
[{"op": "add", "path": "/spec/regions/0/storage/storageClassName", "value": "other"}]|storageClassName cannot change
[{"op": "replace", "path": "/spec/regions/0", "value": {"name": "other", "cells": 3, "zones": ["local", "b"]}}]|a zone cannot move to another region
[{"op": "add", "path": "/spec/tls", "value": {"secretName": "other"}}]|tls.secretName cannot change
T
ok "changes that data cannot follow are refused; $count cases in all"

# Only the cluster knows.
database missing "${small%\}}, tls: {secretName: nothing}}"
told() { status "$1" '.conditions[?(@.type=="Degraded")].message' | grep -qF -- "$2"; }
until_true "a missing Secret is a condition" 30 told missing "Secret nothing does not exist"
database script "${small%\}}, schema: [{configMapName: nothing}]}"
until_true "a missing ConfigMap is a condition" 60 told script "ConfigMap nothing does not exist"
ok "missing Secrets and ConfigMaps are conditions"
kubectl create configmap nothing --from-literal=1.sql='create table a (b int); create tabel c (d int)' >/dev/null
until_true "a script that fails is a condition" 180 told script "nothing/1.sql"
ok "a script that fails: $(status script '.conditions[?(@.type=="Degraded")].message' | cut -c1-160)"
kubectl create configmap nothing --from-literal=1.sql='create table a (b int); create table c (d int)' -o yaml --dry-run=client | kubectl apply -f - >/dev/null 2>&1
settled script 90
ok "and it runs once it is mended"
