# While nothing happens nothing is written; the console serves; what somebody edits or deletes comes back.
# shellcheck shell=bash source=e2e-kind/lib.sh
. "$(dirname "$0")/../lib.sh"

spec="${small%\}}, routers: {console: true}}"
database shop "$spec"
ready shop
settled shop 120
owned="serviceaccounts,secrets,services,statefulsets,deployments,poddisruptionbudgets,networkpolicies"
versions() {
  kubectl get "$owned" -l meridiandb.dev/database=shop -o jsonpath='{range .items[*]}{.kind}/{.metadata.name} {.metadata.resourceVersion}{"\n"}{end}'
  kubectl get database shop -o jsonpath='{.kind} {.metadata.resourceVersion}'
}
sleep 5
before=$(versions)
kubectl get database shop -o yaml | kubectl apply --server-side --force-conflicts --field-manager=again -f - --dry-run=server >/dev/null
database shop "$spec"
sleep 60
after=$(versions)
[ "$before" = "$after" ] || { diff <(echo "$before") <(echo "$after"); fail "nothing is written in a quiet minute"; }
ok "$(wc -l <<<"$before") objects keep their versions for a minute"

# Each request has a connection of its own from the client pod, so the Service must keep it with the router that has the log-in.
client
visit_console() {
  ADDRESS=$(kubectl get service shop-console-local -o jsonpath='{.spec.clusterIP}') CA=$(secret shop-app 'ca\.crt') \
    PASSWORD=$(secret shop-app password) python3 - <<'T'
import http.client, json, os, socket, ssl, subprocess

tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.load_verify_locations(cadata=os.environ["CA"])
headers = {"Origin": "https://shop-console-local:8443"}

def ask(path: str, body: object = None) -> bytes:
    near, far = socket.socketpair()
    with far:
        tunnel = subprocess.Popen(["kubectl", "exec", "-i", "client", "--", "nc", os.environ["ADDRESS"], "8443"], stdin=far, stdout=far)
    near.settimeout(30)
    console = http.client.HTTPConnection("shop-console-local", 8443)
    console.sock = tls.wrap_socket(near, server_hostname="shop-router-local")
    console.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
    answer = console.getresponse()
    text = answer.read()
    tunnel.kill()
    tunnel.wait()
    assert answer.status == 200, (path, answer.status, text)
    if cookie := answer.getheader("Set-Cookie"):
        headers["Cookie"] = cookie.split(";")[0]
    return text

assert b"main.js" in ask("/")
log_in = ask("/api/log-in", {"user": "app", "password": os.environ["PASSWORD"], "database": "app"})
headers["X-Console-Token"] = json.loads(log_in)["token"]
print(*(json.loads(ask("/api/query", {"sql": "select current_user"}))["rows"][0][0] for _ in range(4)))
T
}
is "the console gives its page and keeps a log-in, through its Service" "app app app app" "$(visit_console)"

uid() { kubectl get "$1" -o jsonpath='{.metadata.uid}' 2>/dev/null; }
comes_back() { local new; new=$(uid "$1"); [ -n "$new" ] && [ "$new" != "$2" ]; }
# The operator does not watch Secrets: without this, each would wait up to 15 s for its next look.
hurry() { [[ $1 != secret/* ]] || kubectl annotate database shop "looked=$RANDOM" --overwrite >/dev/null; }
count=0
for object in $(kubectl get "$owned" -l meridiandb.dev/database=shop -o name); do
  kubectl label "$object" app.kubernetes.io/managed-by=somebody --overwrite >/dev/null
  hurry "$object"
  restored() { [ "$(kubectl get "$object" -o jsonpath='{.metadata.labels.app\.kubernetes\.io/managed-by}')" = meridian-operator ]; }
  until_true "$object is put back" 30 restored
  old=$(uid "$object")
  kubectl delete "$object" --cascade=orphan --wait=false >/dev/null
  hurry "$object"
  until_true "$object comes back" 60 comes_back "$object" "$old"
  count=$((count + 1))
done
ok "$count objects were edited and deleted, and came back"
kubectl scale statefulset/shop-local --replicas=1 >/dev/null
scaled() { [ "$(kubectl get statefulset shop-local -o jsonpath='{.spec.replicas}')" = 3 ]; }
until_true "the number of cells is put back" 30 scaled
settled shop 240
# Passwords were made anew with their Secrets.
until_true "applications log in with the new password" 60 in_pod "$(secret shop-app uri)" "select 1"
ok "and the database serves"
