# PolicyModules come from a real OCI registry, by a password and by a token. What cannot be pulled is a condition, and the module stays.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

own_cluster || { echo "     skipped: the registry runs beside a cluster of our own"; exit 0; }
database shop "${small%\}}, routers: {replicas: 1}}"

# The address of this network namespace, which only the cluster can reach.
host=$(kubectl get endpointslice kubernetes -n default -o jsonpath='{.endpoints[0].addresses[0]}')
basic=${host:?}:5001 bearer=$host:5002 services=$host:5003 dir=$E2E_LOGS
openssl req -x509 -newkey rsa:2048 -nodes -keyout "$dir/ca.key" -subj /CN=ca -out "$dir/ca.crt" 2>/dev/null
openssl req -x509 -newkey rsa:2048 -nodes -keyout "$dir/tls.key" -subj /CN=registry -out "$dir/tls.crt" -CA "$dir/ca.crt" -CAkey "$dir/ca.key" \
  -addext "subjectAltName=IP:$host" -addext basicConstraints=CA:FALSE 2>/dev/null
htpasswd -Bbc "$dir/users" ci secret 2>/dev/null
# registry ADDRESS CONFIGURATION
registry() {
  echo "{version: 0.1, storage: {filesystem: {rootdirectory: $dir/storage}}, $2,
    http: {addr: '$1', tls: {certificate: $dir/tls.crt, key: $dir/tls.key}}}" >"$dir/$1.yaml"
  docker-registry serve "$dir/$1.yaml" >"$dir/$1.log" 2>&1 &
  until_true "the registry starts" 20 curl -s --noproxy '*' --cacert "$dir/ca.crt" "https://$1/v2/"
}
python3 e2e-kind/registry_services.py "$dir" "$host" "${services#*:}" 2>"$dir/services.log" &
registry "$basic" "auth: {htpasswd: {realm: test, path: $dir/users}}"
registry "$bearer" "auth: {token: {realm: 'https://$services/token', service: registry, issuer: test, rootcertbundle: $dir/ca.crt}},
  middleware: {storage: [{name: redirect, options: {baseurl: 'https://$services'}}]}"
bearer_pid=$!

call() { curl -sSf --noproxy '*' --cacert "$dir/ca.crt" -u ci:secret "$@"; }
digest() { echo "sha256:$(sha256sum <"$1" | cut -d' ' -f1)"; }
# upload FILE MEDIA_TYPE: prints the blob's descriptor.
upload() {
  local location
  location=$(call -X POST -o /dev/null -w '%header{location}' "https://$basic/v2/team/policy/blobs/uploads/")
  call -X PUT -H 'Content-Type: application/octet-stream' --data-binary "@$1" "${location:?}&digest=$(digest "$1")"
  echo "{\"mediaType\": \"$2\", \"digest\": \"$(digest "$1")\", \"size\": $(stat -c %s "$1")}"
}
# push FILE: in the layout of Kubewarden's policies. Prints the manifest's digest.
push() {
  local type=application/vnd.oci.image.manifest.v1+json
  printf '{}' >"$dir/config"
  echo "{\"schemaVersion\": 2, \"mediaType\": \"$type\", \"config\": $(upload "$dir/config" application/vnd.wasm.config.v1+json),
    \"layers\": [$(upload "$1" application/vnd.wasm.content.layer.v1+wasm)]}" >"$dir/manifest"
  call -X PUT -H "Content-Type: $type" --data-binary "@$dir/manifest" "https://$basic/v2/team/policy/manifests/$(basename "$1" .wasm)"
  digest "$dir/manifest"
}
first=wasm-policies/policies/built/hash.wasm second=wasm-policies/policies/built/by-column.wasm
first_digest=$(push $first) second_digest=$(push $second)

kubectl create secret generic registry-ca --from-file="$dir/ca.crt" >/dev/null
login() { kubectl create secret docker-registry "$1" --docker-server="$2" --docker-username=ci --docker-password="$3" >/dev/null; }
login basic "$basic" secret
login bearer "$bearer" secret
login wrong "$bearer" guess

# pulls NAME REASON FILE REGISTRY DIGEST OPTIONS: the module gets this reason, and the file's code is in force.
pulls() {
  resource PolicyModule mine "{databaseRef: shop, oci: {reference: '$4/team/policy@$5', $6}}"
  kubectl wait policymodule/mine --timeout=90s \
    --for="jsonpath={.status.observedGeneration}=$(kubectl get policymodule mine -o jsonpath='{.metadata.generation}')" >/dev/null
  until_true "$1" 90 says policymodule/mine Ready "$2: "
  is "$1: $(said policymodule/mine Ready | sed 's/sha256:[0-9a-f]*/.../' | cut -c1-230)" "$(digest "$3")" "sha256:$(in_force)"
}
in_force() { admin "select sha256 from meridian_catalog.policy_modules where name = 'mine'" app; }
ca='caSecretName: registry-ca'
client
ready shop
pulls "by a password" Loaded $first "$basic" "$first_digest" "pullSecretName: basic, $ca"
pulls "an unknown CA" RegistryUnavailable $first "$basic" "$second_digest" "pullSecretName: basic"
pulls "no credentials" PullDenied $first "$basic" "$second_digest" "$ca"
pulls "those of another registry" PullDenied $first "$basic" "$second_digest" "pullSecretName: bearer, $ca"
pulls "a wrong digest" ArtifactMissing $first "$basic" "$(digest "$dir/users")" "pullSecretName: basic, $ca"
pulls "a Secret that is yet to come" SecretMissing $first "$basic" "$second_digest" "pullSecretName: later, $ca"
pulls "a wrong password" PullDenied $first "$bearer" "$second_digest" "pullSecretName: wrong, $ca"
pulls "by a token" Loaded $second "$bearer" "$second_digest" "pullSecretName: bearer, $ca"
grep -q 'GET /docker/.* 200 ' "$dir/services.log" || fail "the blob came from the storage, without credentials"
ok "the blob came from the storage, without credentials"

# An operator that starts while the registry is down has no reason to pull. It restores the message, which shows that it has looked.
kill "$bearer_pid"
kubectl patch policymodule mine --subresource=status --type=json -p '[{"op": "replace", "path": "/status/conditions/0/message", "value": ""}]' >/dev/null
restart_operator
until_true "a loaded module needs no registry" 90 says policymodule/mine Ready "Loaded: policy module mine"
ok "a loaded module needs no registry"
pulls "an absent registry" RegistryUnavailable $second "$bearer" "$first_digest" "pullSecretName: bearer, $ca"

hex=$(digest $first | cut -d: -f2)
printf damage | dd of="$dir/storage/docker/registry/v2/blobs/sha256/${hex:0:2}/$hex/data" conv=notrunc status=none
pulls "a damaged blob" ArtifactInvalid $second "$basic" "$first_digest" "pullSecretName: basic, $ca"
