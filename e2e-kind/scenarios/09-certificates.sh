# Cells talk only to who shows a certificate; certificates change under load; two databases do not touch each other.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

database shop "$small"
kubectl create namespace "$ns-b" >/dev/null
printf 'apiVersion: meridiandb.dev/v1alpha1\nkind: Database\nmetadata: {name: shop}\nspec: %s\n' "$small" | kubectl -n "$ns-b" apply -f - >/dev/null
ready shop
kubectl -n "$ns-b" wait --for=condition=Ready database/shop --timeout=180s >/dev/null || fail "a second database of the same name"
settled shop 120
client
url=$(secret shop-app uri)
other=$(kubectl -n "$ns-b" get secret shop-app -o jsonpath='{.data.uri}' | base64 -d)
in_pod "$url" "create table mine (id int)"
is "two databases of one name in two namespaces know nothing of each other" "f" \
  "$(in_pod "$other" "select exists (select from pg_tables where tablename = 'mine')")"
[ "$(secret shop-app password)" != "$(kubectl -n "$ns-b" get secret shop-app -o jsonpath='{.data.password}' | base64 -d)" ] || fail "passwords differ"

# Without a certificate, and with one of the other database's CA.
kubectl apply -f - >/dev/null <<T
apiVersion: v1
kind: Secret
metadata: {name: foreign}
data: $(kubectl -n "$ns-b" get secret shop-cell-tls.local -o jsonpath='{.data}')
---
apiVersion: v1
kind: Pod
metadata: {name: foreign}
spec:
  restartPolicy: Never
  containers:
    - name: foreign
      image: $E2E_IMAGE
      args: [cell, list, "--join=shop-cells.$ns.svc:26300", --certs=/certs]
      volumeMounts: [{name: certs, mountPath: /certs}]
  volumes: [{name: certs, secret: {secretName: foreign}}]
T
until_true "the foreign client ends" 60 sh -c "kubectl get pod foreign -o jsonpath='{.status.phase}' | grep -q Failed"
grep -qi "answers\|certificate" <<<"$(kubectl logs foreign)" || fail "refused in other words: $(kubectl logs foreign)"
ok "a client with another CA's certificate is refused"
refused=$(kubectl exec client -- sh -c "echo GET / | nc -w 3 shop-cells.$ns.svc 26300 | grep -c HTTP" || true)
is "a client without a certificate gets no answer" 0 "$refused"

ledger renewed 110 shop-app
old=$(kubectl get secret shop-router-tls.local -o jsonpath='{.data.node\.crt}')
kubectl delete secret shop-router-tls.local shop-cell-tls.local >/dev/null
renewed() { new=$(kubectl get secret shop-router-tls.local -o jsonpath='{.data.node\.crt}' 2>/dev/null) && [ -n "$new" ] && [ "$new" != "$old" ]; }
until_true "certificates are made anew" 30 renewed
shown() { kubectl exec client -- sh -c "psql '$url' -X -c 'select 1'" >/dev/null 2>&1 && served; }
served() { [ "$(openssl s_client -starttls postgres -connect "$(kubectl get service shop -o jsonpath='{.spec.clusterIP}'):5432" </dev/null 2>/dev/null | openssl x509 -outform pem | base64 -w0)" = "$(openssl x509 -outform pem <<<"$(base64 -d <<<"$new")" | base64 -w0)" ]; }
if own_cluster; then
  until_true "routers show the new certificate without a restart" 120 shown
  is "no pod restarted for it" 0 "$(kubectl get pods -l meridiandb.dev/database=shop -o jsonpath='{range .items[*]}{.status.containerStatuses[0].restartCount}{"\n"}{end}' | awk '{ n += $1 } END { print n }')"
fi
ledger_ends renewed 200
at_most "clients waited while certificates changed" 5 "$(gap_of renewed)" s
kubectl delete namespace "$ns-b" --wait=false >/dev/null
